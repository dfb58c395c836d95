/** Values of condition keys that don't fit into a session token, such as a long list of groups. See ../FORMAT.md. */
import { createHash } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import { ownText } from '../../base/files/text_file.ts';
import { externalIdentity, type ExternalIdentity } from './entities.ts';
import { textOf, type Rows } from './rows.ts';

const table = 'users';
const prefix = 'login-context:';
const version = 1;
const dayMs = 86_400_000;
/** Days that a row stays after the day of its login. Sessions end much sooner. */
const keptDays = 2;
/** Expired rows that each new row deletes. */
const sweptRows = 8;
/** Sizes of an identity that leave room for the rest of a token, also in the console's cookie. */
const maxInToken = { plainBytes: 48 * 1024, packedBytes: 2400 };
/** Shorter values stay in the token, so that a claim that differs at each login doesn't make a new row each time. */
const minStoredLength = 512;

export function fitsIntoToken(identity: ExternalIdentity): boolean {
  const plain = Buffer.from(JSON.stringify(identity));
  return plain.length <= maxInToken.plainBytes && deflateRawSync(plain).length <= maxInToken.packedBytes;
}

/** Stores the long values of an identity's context, and returns an identity that refers to them. */
export async function storeContext(
  identity: ExternalIdentity,
  { state, nowMs }: { readonly state: GlobalState; readonly nowMs: number },
): Promise<ExternalIdentity> {
  const { long, short = [] } = Object.groupBy(Object.entries(identity.context), ([, values]) =>
    JSON.stringify(values).length < minStoredLength ? 'short' : 'long',
  );
  if (long === undefined) return identity;
  const text = JSON.stringify(Object.fromEntries(long.map(([name, values]) => [name, values.toSorted()])));
  const storedContext = `${dayOf(nowMs)}:${createHash('sha256').update(text).digest('base64url')}`;
  const key = Buffer.from(prefix + storedContext);
  if (!(await state.exists(table, key))) {
    const { items } = await state.scan({ table, prefix: Buffer.from(prefix), limit: sweptRows });
    const expired = items.filter((row) => textOf(row.key) < prefix + dayOf(nowMs - keptDays * dayMs));
    await state.batch({
      conditions: [],
      operations: [
        { type: 'put', table, key, value: encodeRecord(version, { context: deflateRawSync(text) }) },
        ...expired.map((row) => ({ type: 'delete' as const, table, key: row.key })),
      ],
    });
  }
  return { ...identity, context: Object.fromEntries(short), storedContext };
}

/** Reverses `storeContext`. Returns undefined if the row is gone. */
export async function loadContext(
  { storedContext, ...identity }: ExternalIdentity,
  rows: Rows,
): Promise<ExternalIdentity | undefined> {
  if (storedContext === undefined) return identity;
  const bytes = await rows.get(prefix + storedContext);
  if (bytes === undefined) return undefined;
  const packed = decodeRecord(bytes, { kind: 'login context', newest: version }).bytes('context');
  const stored = JSON.parse(ownText(inflateRawSync(packed))) as object;
  return externalIdentity.parse({ ...identity, context: { ...identity.context, ...stored } });
}

function dayOf(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10);
}
