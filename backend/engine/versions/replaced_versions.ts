/**
 * Records which versions were overwritten or deleted knowingly, in buckets that only a pair has versioned. The order of
 * versions can't tell this: one that has lost against a concurrent write at the other site is noncurrent too.
 */
import { given } from '../../../base/given.ts';
import type { Batch, Operation } from '../../../s3db/database.ts';
import type { Original } from '../../requests/foreign.ts';
import type { EngineContext } from '../context.ts';
import { rowUnchanged } from '../read_bucket.ts';
import { versionKey } from '../rows/row_keys.ts';
import { encodeVersion, type VersionRow } from '../rows/version_row.ts';
import { withoutNull } from './heads.ts';
import { headOf, readNamed, readNull, type Target } from './targets.ts';
import { NULL_VERSION } from './versioning.ts';

/** Row fields and operations for a new version. The batch must require the target to be unchanged. */
interface Replacement extends Batch {
  readonly fields: Pick<VersionRow, 'replaces' | 'isReplaced'>;
}

export const noReplacement: Replacement = { fields: {}, conditions: [], operations: [] };

/** Returns the record that a client or a lifecycle rule of this site puts a version on the key's newest one. */
export function replaceHead(target: Target): Replacement {
  const head = headOf(target)?.row;
  if (head === undefined || target.bucket.row.isVersionedByPair !== true) return noReplacement;
  // The other site doesn't get the markers of rules, so it is told of the object that such a marker has expired.
  if (head.isExpiry === true) return { ...noReplacement, fields: given({ replaces: head.replaces }) };
  if (head.deleteMarker === true) return noReplacement;
  return {
    fields: { replaces: { versionId: head.versionId, etag: head.etag } },
    conditions: [],
    operations: [putNoncurrent(target, { ...head, isReplaced: true })],
  };
}

/** Returns the record of what a version from the other site has replaced there. */
export async function replaceAsOriginal(
  context: EngineContext,
  target: Target,
  { original, mtimeMs }: { readonly original?: Original; readonly mtimeMs: number },
): Promise<Replacement> {
  if (original === undefined || target.bucket.row.isVersionedByPair !== true) return noReplacement;
  const { replaces, isReplaced } = original;
  const fields = { ...given({ replaces }), ...(isReplaced === true && { isReplaced }) };
  const head = headOf(target)?.row;
  if (head === undefined) return { ...noReplacement, fields };
  // Each site can have its own `null` version. A version that isn't older may stay the head, which must equal its row.
  const isNamed = (row: VersionRow): boolean =>
    row.versionId === replaces?.versionId && row.etag === replaces.etag && row.mtimeMs < mtimeMs;
  if (isNamed(head))
    return { fields, conditions: [], operations: [putNoncurrent(target, { ...head, isReplaced: true })] };
  // A head that was once replaced has been restored since, and now loses against a write that hasn't seen it.
  const { isReplaced: wasRestored, ...loser } = head;
  const operations = wasRestored === true && head.mtimeMs < mtimeMs ? [putNoncurrent(target, loser)] : [];
  if (replaces === undefined) return { fields, conditions: [], operations };
  const name = { bucket: target.bucket.row.name, key: target.key, versionId: replaces.versionId };
  const older = await (name.versionId === NULL_VERSION
    ? readNull(context, name, target)
    : readNamed(context, name));
  if (older === undefined || older.row.isReplaced === true || !isNamed(older.row))
    return { fields, conditions: [], operations };
  return {
    fields,
    conditions: [rowUnchanged('versions', older.key, older)],
    operations: [...operations, putNoncurrent(target, { ...older.row, isReplaced: true })],
  };
}

/** Returns whether the other site has got the version, and a bucket without versioning would no longer have it. */
export function isDisposable(row: VersionRow): boolean {
  const isSent = row.replication === 'COMPLETED' || row.replication === 'REPLICA' || row.isExpiry === true;
  return isSent && (row.isReplaced === true || row.deleteMarker === true || row.withdrawn !== undefined);
}

function putNoncurrent({ bucket, key }: Target, version: VersionRow): Operation {
  const { insertions: _, ...row } = withoutNull(version);
  const place = versionKey(bucket.row.name, { ...row, key });
  return { type: 'put', table: 'versions', key: place, value: encodeVersion(row) };
}
