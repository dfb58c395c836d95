import { hash } from 'node:crypto';
import { byteString } from '../../base/bytes/byte_string.ts';
import { ownText } from '../../base/files/text_file.ts';
import { essential, type Batch, type Condition, type Operation } from '../database.ts';
import { InvalidRequestError } from '../errors.ts';
import type { RowName } from '../gathered_reads.ts';
import { bytesEqual } from '../key_bytes.ts';
import {
  encodeKey,
  openValue,
  prefixRange,
  toLevelOperation,
  ValueDamagedError,
  type LevelOperation,
} from '../tables/level_tables.ts';
import { encodeBatch } from '../wire/command.ts';
import { pinCommit } from './dialect.ts';
import { mayHaveCommitted, PostgresSetupError } from './failures.ts';
import { lockRows } from './locks.ts';
import type { PendingBatch, Verdict } from './pending_batch.ts';
import { deleteRows, selectOccupied, selectRows, upsertRows, valuesByKey } from './rows.ts';
import type { Connected } from './servers.ts';
import { answerMs, type Statement } from './session.ts';

/** Table with the outcomes of rounds and of requests with an ID, by UUIDv7. */
export const receiptsTable = 's3db-receipts';
/** A round above either size gets more time for each trip. */
const large = { bytes: 512 * 1024, items: 2000, tripMs: 30_000 };
/** Without locks, a restore can begin while gateways are connected. It would erase what they write. */
const selectRestore = 'select id from s3d_store where restoring';

type PrefixCondition = Extract<Condition, { prefix: Uint8Array }>;

/** Returns the conditions that only the server can judge. A batch with any must be the first of its round. */
export function prefixConditions({ conditions }: Batch): PrefixCondition[] {
  return conditions
    .filter((condition) => 'prefix' in condition)
    .filter(({ table }) => table !== essential.table);
}

/**
 * Applies batches in one transaction of two trips, and answers their callers. The first trip takes the locks and reads the
 * rows of the conditions. Then each batch is judged here, with the effects of those before it. The second trip writes the
 * effects and a receipt with the verdicts, and commits.
 *
 * After any error, it is safe to call this again with the same round: the lock on the receipt waits for the end of the
 * earlier attempt, and the receipt exists if that has committed.
 */
export async function attemptRound(
  connected: Connected,
  round: { readonly id: Uint8Array; readonly pending: readonly PendingBatch[] },
): Promise<void> {
  const { id, pending } = round;
  const total = (field: 'bytes' | 'items'): number => pending.reduce((sum, one) => sum + one[field], 0);
  const tripMs = total('bytes') > large.bytes || total('items') > large.items ? large.tripMs : answerMs;
  const rows = await begin(connected, { ...round, tripMs });
  const verdicts = (rows.receipt(id) as Verdict[] | undefined) ?? pending.map((one) => judge(one, rows));
  // A repeated attempt always writes. So it excludes an earlier one where there are no locks, and its commit waits until
  // the standbys also have what an earlier one committed.
  if (rows.isChanged || pending.some((one) => one.undecidedCommits > 0)) rows.putReceipt(id, verdicts);
  for (const one of pending) one.undecidedCommits++;
  try {
    await connected.session.run([...rows.changes(), 'commit'], tripMs);
  } catch (error) {
    if (!mayHaveCommitted(error)) for (const one of pending) one.undecidedCommits--;
    throw error;
  }
  verdicts.forEach((verdict, at) => pending[at]?.decide(verdict));
}

async function begin(
  { session, dialect }: Connected,
  {
    id,
    pending,
    tripMs,
  }: { readonly id: Uint8Array; readonly pending: readonly PendingBatch[]; readonly tripMs: number },
): Promise<RoundRows> {
  const batches = pending.map(({ batch }) => batch);
  const receipts = [
    id,
    ...pending.flatMap(({ requestId }) => (requestId === undefined ? [] : [requestId])),
  ].map((key) => ({ table: receiptsTable, key }));
  const read = [
    ...receipts,
    ...batches.flatMap(({ conditions }) => conditions.filter((one) => 'key' in one)),
  ];
  const prefixes = batches.flatMap(prefixConditions);
  const opening = [
    // With READ COMMITTED, the reads see all that was committed before the locks were granted.
    ...(dialect.hasLocks
      ? ['begin isolation level read committed', lockRows(batches, receipts)]
      : ['begin isolation level serializable', selectRestore]),
    // The session's own setting doesn't follow a reload to a stronger one.
    ...(dialect.isPostgres ? [{ name: 'pin', text: pinCommit('transaction') }] : []),
    ...(tripMs === answerMs ? [] : [`set local idle_in_transaction_session_timeout = ${tripMs}`]),
  ];
  const reads = [
    selectRows(read.map(({ table, key }) => encodeKey(table, key))),
    ...(prefixes.length === 0
      ? []
      : [selectOccupied(prefixes.map(({ table, prefix }) => prefixRange(table, prefix)))]),
  ];
  const results = await session.run([...opening, ...reads], tripMs);
  if (!dialect.hasLocks && results[1]?.length !== 0)
    throw new PostgresSetupError('a restore into the database has begun');
  const [stored = [], occupied = []] = results.slice(opening.length);
  return new RoundRows(
    valuesByKey(stored),
    new Set(occupied.flatMap(([place]) => prefixes[Number(place) - 1] ?? [])),
  );
}

/** Applies a batch to the rows if its conditions hold. The verdict means nothing if its caller has an answer already. */
function judge(pending: PendingBatch, rows: RoundRows): Verdict {
  const { batch, requestId } = pending;
  if (!pending.isWaiting) return null;
  try {
    if (requestId === undefined) return rows.apply(batch);
    const digest = hash('sha256', encodeBatch(batch), 'base64');
    const receipt = (rows.receipt(requestId) as { digest: string; verdict: Verdict } | undefined) ?? {
      digest,
      verdict: rows.apply(batch),
    };
    if (receipt.digest !== digest) throw new InvalidRequestError('the request ID was used for another batch');
    rows.putReceipt(requestId, receipt);
    return receipt.verdict;
  } catch (error) {
    if (!(error instanceof ValueDamagedError || error instanceof InvalidRequestError)) throw error;
    pending.reject(error);
    return null;
  }
}

/** The rows that a round has read, with the effects of its batches. */
class RoundRows {
  readonly #stored: Map<string, Uint8Array>;
  readonly #occupied: ReadonlySet<Condition>;
  readonly #effects = new Map<string, LevelOperation>();

  constructor(stored: Map<string, Uint8Array>, occupied: ReadonlySet<Condition>) {
    this.#stored = stored;
    this.#occupied = occupied;
  }

  get isChanged(): boolean {
    return this.#effects.size > 0;
  }

  apply({ conditions, operations }: Batch): Verdict {
    const failed = conditions.findIndex((condition) => !this.#holds(condition));
    if (failed >= 0) return failed;
    for (const operation of operations) this.#change(operation);
    return null;
  }

  receipt(id: Uint8Array): unknown {
    const value = this.#get({ table: receiptsTable, key: id });
    return value && JSON.parse(ownText(value));
  }

  putReceipt(id: Uint8Array, receipt: object): void {
    this.#change({ type: 'put', table: receiptsTable, key: id, value: Buffer.from(JSON.stringify(receipt)) });
  }

  changes(): Statement[] {
    const effects = [...this.#effects.values()];
    const deleted = effects.filter(({ type }) => type === 'del').map(({ key }) => key);
    const put = effects.filter((effect) => effect.type === 'put');
    return [
      ...(deleted.length === 0 ? [] : [deleteRows(deleted)]),
      ...(put.length === 0 ? [] : [upsertRows(put)]),
    ];
  }

  #holds(condition: Condition): boolean {
    if ('prefix' in condition) return !this.#occupied.has(condition);
    const value = this.#get(condition);
    return 'exists' in condition
      ? (value !== undefined) === condition.exists
      : value !== undefined && bytesEqual(value, condition.equals);
  }

  #get(row: RowName): Uint8Array | undefined {
    const key = encodeKey(row.table, row.key);
    const stored = this.#stored.get(byteString(key));
    return stored && openValue(key, stored);
  }

  #change(operation: Operation): void {
    const effect = toLevelOperation(operation);
    const name = byteString(effect.key);
    this.#effects.set(name, effect);
    if (effect.type === 'put') this.#stored.set(name, effect.value);
    else this.#stored.delete(name);
  }
}
