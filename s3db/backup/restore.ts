import { archivePrefix } from './archive/archive_store.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { createHash } from 'node:crypto';
import { markRestore, type RestoreMark } from '../state/cluster_rows.ts';
import { encodeBatch } from '../wire/command.ts';
import type { Batch } from '../database.ts';
import { InvalidRequestError, UnavailableError } from '../errors.ts';
import { asBuffer, bytesEqual } from '../key_bytes.ts';
import type { Replica } from '../replica/replica.ts';
import { mintRequestId } from '../request_id.ts';
import { checkWritable } from '../tables/reserved_tables.ts';
import type { StateMachine } from '../state/state_machine.ts';

/** The rows that gateways write for their own use. */
const gatewaysRows = [
  { table: 'state', prefix: new Uint8Array(0) },
  { table: 'objects', prefix: archivePrefix },
];
/** Maximum number of rows to delete in one batch. */
const rowsPerBatch = 1000;

/**
 * Restores a backup into an empty database, in parts. Each part is one batch of the log. A replicated row, the mark,
 * shows that a restore is under way and how many parts are done. While the mark exists, nobody else can read or write,
 * and a part that is sent twice is applied once. The mark is removed only when the digest of the contents matches that
 * of the backup. Only the leader can restore a backup.
 *
 * Gateways write rows of their own (members, leases, reports, the files of the archive) into any database they find. So a
 * database with only such rows counts as empty, and the restore replaces them.
 */
export class Restore {
  readonly #replica: Replica;
  readonly #state: StateMachine;
  #digest:
    { readonly id: string; readonly contents: Promise<{ rows: number; contents: string }> } | undefined;

  constructor(replica: Replica, state: StateMachine) {
    this.#replica = replica;
    this.#state = state;
  }

  /**
   * Begins a restore, or continues an interrupted one. Resolves with the number of parts that are already applied.
   * @throws InvalidRequestError
   */
  async begin(id: string, timeoutMs: number): Promise<{ readonly parts: number }> {
    const deadlineMs = performance.now() + timeoutMs;
    await this.#replica.readBarrier(timeoutMs);
    const { restore } = this.#state.cluster;
    if (restore?.id === id) {
      if (restore.parts === 0) await this.#clear(id, deadlineMs);
      return { parts: restore.parts };
    }
    if (restore !== undefined) {
      throw new InvalidRequestError(
        `another restore was started here and not finished (${restore.id}): continue with that backup, or start with empty directories`,
      );
    }
    await this.#assertEmpty();
    await this.#write(markRestore(undefined, { id, parts: 0 }), deadlineMs);
    try {
      // Wait for writes that were on their way into the log before the mark.
      await this.#replica.readBarrier(Math.max(1, deadlineMs - performance.now()));
      await this.#assertEmpty();
    } catch (error) {
      await this.#write(markRestore({ id, parts: 0 }, undefined), deadlineMs);
      throw error;
    }
    await this.#clear(id, deadlineMs);
    return { parts: 0 };
  }

  /**
   * Applies part `number`, counted from 0. It may contain only puts.
   * @throws InvalidRequestError
   */
  async part(
    id: string,
    part: { readonly number: number; readonly batch: Batch },
    timeoutMs: number,
  ): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs;
    const { number, batch } = part;
    checkWritable(batch);
    if (batch.conditions.length > 0 || batch.operations.some((operation) => operation.type !== 'put')) {
      throw new InvalidRequestError('a part of a restore holds rows to put, and nothing else');
    }
    await this.#replica.readBarrier(timeoutMs);
    const mark = this.#mark(id);
    if (mark.parts === number + 1) return;
    if (mark.parts !== number) throw new InvalidRequestError(`part ${mark.parts} is next, not ${number}`);
    const step = markRestore(mark, { id, parts: number + 1 });
    await this.#write({ ...step, operations: [...step.operations, ...batch.operations] }, deadlineMs);
  }

  /**
   * Ends the restore if the database has the expected contents. If reading all rows takes longer than the timeout, the
   * call fails with UnavailableError and must be repeated.
   * @throws InvalidRequestError if the contents are different; UnavailableError
   */
  async finish(
    id: string,
    expected: { readonly rows: number; readonly contents: string },
    timeoutMs: number,
  ): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs;
    await this.#replica.readBarrier(timeoutMs);
    if (this.#state.cluster.restore === undefined) {
      // The call is repeated because its answer was lost. Gateways may have written since, so do not compare the
      // contents.
      const halted = await this.#state.get(auditHalted.table, auditHalted.key);
      if (halted !== undefined && bytesEqual(halted, haltedBy(id).value)) return;
      throw new InvalidRequestError('no restore is under way');
    }
    const mark = this.#mark(id);
    const found = await this.#contents(id, deadlineMs);
    this.#digest = undefined;
    if (found.rows !== expected.rows || found.contents !== expected.contents) {
      throw new InvalidRequestError(
        `the database holds ${found.rows} rows with digest ${found.contents}, not the backup's ${expected.rows} with ${expected.contents}: ` +
          'the restore failed; start again with empty directories',
      );
    }
    const end = markRestore(mark, undefined);
    await this.#write({ ...end, operations: [...end.operations, haltedBy(id)] }, deadlineMs);
    // Writes are refused until the state shows the end.
    await this.#replica.readBarrier(Math.max(1, deadlineMs - performance.now()));
  }

  #mark(id: string): RestoreMark {
    const { restore } = this.#state.cluster;
    if (restore?.id !== id) throw new InvalidRequestError('this restore was not started here');
    return restore;
  }

  async #assertEmpty(): Promise<void> {
    const rows = await this.#state.openBackup();
    try {
      for await (const [key] of rows.rows()) {
        const table = asBuffer(key).toString('latin1', 0, key.indexOf(0));
        const name = asBuffer(key).subarray(table.length + 1);
        if (gatewaysRows.some((own) => own.table === table && name.indexOf(own.prefix) === 0)) continue;
        throw new InvalidRequestError(
          `the database is not empty (table ${table} has rows): a backup is restored into a new cluster, before clients store anything in it`,
        );
      }
    } finally {
      await rows.close();
    }
  }

  /**
   * Deletes the rows of gateways before the first part is restored. If a part was applied meanwhile, the condition of
   * the batch fails, so that no restored row is deleted.
   */
  async #clear(id: string, deadlineMs: number): Promise<void> {
    for (const { table, prefix } of gatewaysRows) {
      for (;;) {
        const { items } = await this.#state.scan({ table, prefix, limit: rowsPerBatch });
        if (items.length === 0) break;
        const { conditions, operations } = markRestore({ id, parts: 0 }, { id, parts: 0 });
        const removals = items.map(({ key }) => ({ type: 'delete' as const, table, key }));
        await this.#write({ conditions, operations: [...operations, ...removals] }, deadlineMs);
        await this.#replica.readBarrier(Math.max(1, deadlineMs - performance.now()));
      }
    }
  }

  async #contents(id: string, deadlineMs: number): Promise<{ rows: number; contents: string }> {
    if (this.#digest?.id !== id) this.#digest = { id, contents: this.#state.contentsDigest() };
    const { contents } = this.#digest;
    return withTimeout(contents, {
      ms: Math.max(1, deadlineMs - performance.now()),
      late: () => {
        throw new UnavailableError('the contents are still being read: ask again');
      },
    });
  }

  async #write(batch: Batch, deadlineMs: number): Promise<void> {
    const requestId = mintRequestId(this.#replica.timeMs());
    const write = { body: encodeBatch(batch), requestId, isEssential: false, ofRestore: true };
    const outcome = await this.#replica.writeAsLeader(write, deadlineMs);
    if (outcome.kind !== 'applied')
      throw new UnavailableError('the restore was changed meanwhile: start it again');
  }
}

/**
 * Row that stops the audit for orphans. After a restore, no metadata refers to content that was stored after the
 * backup. An operator must confirm (`s3d admin audit resume`) before any of it is deleted as orphaned.
 */
export const auditHalted = {
  type: 'put',
  table: 'state',
  key: new Uint8Array(Buffer.from('cluster:audit:halted')),
  value: new Uint8Array(Buffer.from('restored')),
} as const;

/** Returns the row that stops the audit, with the ID of the restore in its value. */
export function haltedBy(id: string): typeof auditHalted {
  return { ...auditHalted, value: new Uint8Array(Buffer.from(`restored ${id}`)) };
}

/** Returns whether a restore or a recovery has written this value of the row `auditHalted`. */
export function isHaltOfRestore(value: Uint8Array): boolean {
  return bytesEqual(value.subarray(0, auditHalted.value.length), auditHalted.value);
}

const outdatedPrefix = 'outdated: ';

/** Returns the row `auditHalted` for metadata that is known to be an older copy. Gateways serve nothing from it. */
export function haltedAsOutdated(reason: string): typeof auditHalted {
  return { ...auditHalted, value: new Uint8Array(Buffer.from(outdatedPrefix + reason)) };
}

/** Returns the reason of `haltedAsOutdated`; undefined for any other value of the row. */
export function reasonOfOutdated(value: Uint8Array): string | undefined {
  const text = asBuffer(value).toString();
  return text.startsWith(outdatedPrefix) ? text.slice(outdatedPrefix.length) : undefined;
}

/** Row with the IDs of the replicas that were away when an operator accepted outdated metadata, separated by spaces. */
export const givenUpReplicas = {
  table: 'state',
  key: new Uint8Array(Buffer.from('cluster:given-up:replicas')),
} as const;

/** Returns an ID that is the same for the same backup, so that an interrupted restore can be continued. */
export function restoreIdOf(contents: string): string {
  return createHash('sha256').update(`restore of ${contents}`).digest('hex').slice(0, 32);
}
