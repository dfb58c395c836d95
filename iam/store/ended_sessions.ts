import { createHash, randomUUID } from 'node:crypto';
import { z } from 'zod';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import { essential, type Operation, type ReadOptions, type ScanPage } from '../../s3db/database.ts';
import { tryBatch } from '../../backend/state/state_rows.ts';

const version = 1;
const maxLogouts = 256;
const maxAttempts = 8;
/** Time for which a logout is kept after its session expired, because the clock of another gateway may be behind. */
const marginMs = 60 * 60_000;

/** Rows of other people that a logout looks at, to delete those that have expired. */
const sweptRows = 16;
/** No access key ID has a slash, because that separates the parts of a signature's scope. */
const personMark = '/';

const logoutList = z.array(z.object({ id: z.string(), expiresMs: z.number() }));
type Logout = z.output<typeof logoutList>[number];

/** Console sessions of one access key that ended before they expired. See ../FORMAT.md. */
export interface EndedSessions {
  /** Sessions are valid only in the epoch in which they began. */
  readonly epoch: string;
  readonly logouts: readonly Logout[];
}

/**
 * Returns the text that stands in place of an access key ID for a person who signs in without a key. Each such login has
 * new temporary credentials, so their ID would make a new row at each logout.
 */
export function personId(...names: readonly string[]): string {
  return personMark + createHash('sha256').update(JSON.stringify(names)).digest('base64url').slice(0, 22);
}

/** Reads which sessions of an access key have ended. */
export async function readEndedSessions(
  state: GlobalState,
  { accessKeyId, ...options }: ReadOptions & { readonly accessKeyId: string },
): Promise<EndedSessions> {
  return decode(await state.get('users', rowKey(accessKeyId), options));
}

/** Returns the operation that ends all current sessions of an access key. */
export function endAllSessions(accessKeyId: string): Operation {
  return put(accessKeyId, { epoch: randomUUID(), logouts: [] });
}

/** Returns the operation that deletes the row of a removed key. If its ID comes back, it needs `endAllSessions`. */
export function forgetSessions(accessKeyId: string): Operation {
  return { type: 'delete', table: 'users', key: rowKey(accessKeyId) };
}

/** Ends one session. If the row is full or keeps changing, ends all sessions of the key, so a logout is never lost. */
export async function endSession(
  state: GlobalState,
  session: Logout & { readonly accessKeyId: string; readonly nowMs: number },
): Promise<void> {
  const { accessKeyId, id, expiresMs, nowMs } = session;
  const row = { table: 'users', key: rowKey(accessKeyId) };
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    const bytes = await state.get('users', row.key);
    const { epoch, logouts } = decode(bytes);
    const kept = logouts.filter((logout) => logout.expiresMs + marginMs > nowMs);
    if (kept.length >= maxLogouts) break;
    const swept =
      attempt === 0 && accessKeyId.startsWith(personMark) ? await expiredRows(state, session) : [];
    const isStored = await tryBatch(state, {
      conditions: [
        essential,
        bytes === undefined ? { ...row, exists: false } : { ...row, equals: bytes },
        ...swept.map(({ key, value }) => ({ table: 'users', key, equals: value })),
      ],
      operations: [
        put(accessKeyId, { epoch, logouts: [...kept, { id, expiresMs }] }),
        ...swept.map(({ key }) => ({ type: 'delete' as const, table: 'users', key })),
      ],
    });
    if (isStored) return;
  }
  await state.batch({ conditions: [essential], operations: [endAllSessions(accessKeyId)] });
}

/** Returns rows of the next people that mean the same as no row. Nothing else tells when a person has left for good. */
async function expiredRows(
  state: GlobalState,
  { accessKeyId, nowMs }: { readonly accessKeyId: string; readonly nowMs: number },
): Promise<ScanPage['items']> {
  const own = rowKey(accessKeyId);
  const people = { table: 'users', prefix: rowKey(personMark), limit: sweptRows } as const;
  const after = await state.scan({ ...people, startAfter: own });
  const first = after.truncated ? [] : (await state.scan(people)).items;
  return [...after.items, ...first.filter(({ key }) => Buffer.compare(key, own) < 0)].filter(({ value }) => {
    const { epoch, logouts } = decode(value);
    return epoch === '' && logouts.every((logout) => logout.expiresMs + marginMs <= nowMs);
  });
}

function rowKey(accessKeyId: string): Uint8Array {
  return Buffer.from(`sessions:${accessKeyId}`, 'utf8');
}

function put(accessKeyId: string, { epoch, logouts }: EndedSessions): Operation {
  const value = encodeRecord(version, { epoch, logouts: JSON.stringify(logouts) });
  return { type: 'put', table: 'users', key: rowKey(accessKeyId), value };
}

function decode(bytes: Uint8Array | undefined): EndedSessions {
  if (bytes === undefined) return { epoch: '', logouts: [] };
  const record = decodeRecord(bytes, { kind: 'ended sessions', newest: version });
  return { epoch: record.text('epoch'), logouts: logoutList.parse(JSON.parse(record.text('logouts'))) };
}
