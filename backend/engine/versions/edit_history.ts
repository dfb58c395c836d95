/** Changes several versions of a key in one batch, as the deletions of paired sites need. */
import { given } from '../../../base/given.ts';
import type { Batch, Operation } from '../../../s3db/database.ts';
import type { EngineContext } from '../context.ts';
import { rowUnchanged, type ReadRow } from '../read_bucket.ts';
import { compareVersions, versionKey, versionsOfKey } from '../rows/row_keys.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import { dropHead, headInstead, putHead, withoutNull } from './heads.ts';
import type { Queued } from './replication_queue.ts';
import { headOf, nullOf, readRow, unchanged, type Target } from './targets.ts';
import { dropVersion, putVersion } from './version_change.ts';
import { NULL_VERSION } from './versioning.ts';
import { coverOf, isCover } from './withdrawn.ts';

type Stored = ReadRow<VersionRow>;

/** A version with its new row, which may have another place in the history. */
export interface Replacement {
  readonly from: Stored;
  readonly to: VersionRow;
}

interface Edit {
  readonly removed?: readonly Stored[];
  readonly replaced?: readonly Replacement[];
  /** Queues what the other site must learn of the version that is the newest one afterwards. */
  readonly atHead?: ((row: VersionRow) => Queued) | undefined;
}

/** Returns the batch of an edit. It also adds and removes the marker that covers withdrawn versions. */
export async function editHistory(context: EngineContext, target: Target, edit: Edit): Promise<Batch> {
  const removed = [...(edit.removed ?? [])];
  const replaced = await withTies(context, target, edit);
  const touched = [...removed, ...replaced.map(({ from }) => from)];
  const others = await newestBeside(context, target, touched);
  const left: { from?: Stored; to: VersionRow }[] = [
    ...others.map((from) => ({ from, to: from.row })),
    ...replaced,
  ].sort((a, b) => compareVersions(b.to, a.to));
  const [newest] = left;
  if (newest?.to.withdrawn !== undefined)
    left.unshift({ to: coverOf(context, newest.to, target.bucket.row.owner) });
  else if (newest?.from !== undefined && left.length === 1 && isCover(newest.to)) {
    removed.push(newest.from);
    left.pop();
  }
  const queued = left[0] && edit.atHead?.(left[0].to);
  if (queued !== undefined) left[0] = { ...left[0], to: queued.row };
  return {
    conditions: [
      ...unchanged(target),
      ...[...touched, ...others.slice(0, 1)].map((one) => rowUnchanged('versions', one.key, one)),
    ],
    operations: [
      ...removed.flatMap((version) => dropVersion(context, target, version)),
      ...left.flatMap(({ from, to }) => (from?.row === to ? [] : moveVersion(target, { from, to }))),
      ...storeHead(target, { rows: left.map(({ to }) => to), removed }),
      ...(queued?.operations ?? []),
    ],
  };
}

/** A row key without a tie-breaker must be the only one of its millisecond. */
async function withTies(
  context: EngineContext,
  { bucket, key }: Target,
  { removed = [], replaced = [] }: Edit,
): Promise<Replacement[]> {
  const ties: Replacement[] = [];
  for (const { to } of replaced.filter(({ from, to }) => from.row.mtimeMs !== to.mtimeMs)) {
    const place = versionKey(bucket.row.name, { key, mtimeMs: to.mtimeMs });
    const from = await readRow(context, { table: 'versions', key: place });
    if (from !== undefined && !removed.some((one) => isSameRow(one, from)))
      ties.push({ from, to: { ...from.row, sequence: 0 } });
  }
  return [...replaced, ...ties];
}

/** Returns the two newest versions that the edit leaves alone. */
async function newestBeside(
  { state }: EngineContext,
  { bucket, key }: Target,
  touched: readonly Stored[],
): Promise<Stored[]> {
  const prefix = versionsOfKey(bucket.row.name, key);
  const { items } = await state.scan({ table: 'versions', prefix, limit: touched.length + 2 });
  return items
    .filter((item) => !touched.some((one) => isSameRow(one, item)))
    .slice(0, 2)
    .map(({ key, value }) => ({ key, bytes: value, row: decodeVersion(value) }));
}

function isSameRow(one: Pick<Stored, 'key'>, other: Pick<Stored, 'key'>): boolean {
  return Buffer.compare(one.key, other.key) === 0;
}

function moveVersion(
  target: Target,
  { from, to }: { from: Stored | undefined; to: VersionRow },
): Operation[] {
  const key = versionKey(target.bucket.row.name, { ...to, key: target.key });
  if (from === undefined || isSameRow(from, { key })) return putVersion(target, to);
  return [{ type: 'delete', table: 'versions', key: from.key }, ...putVersion(target, to)];
}

/** @param rows the newest version, and all that have changed */
function storeHead(
  target: Target,
  { rows, removed }: { readonly rows: readonly VersionRow[]; readonly removed: readonly Stored[] },
): Operation[] {
  const [[newest], before] = [rows, headOf(target)?.row];
  if (newest === undefined || before === undefined) return dropHead(target);
  const isNull = ({ versionId }: VersionRow): boolean => versionId === NULL_VERSION;
  const nullPlace =
    rows.find(isNull) ?? (removed.some(({ row }) => isNull(row)) ? undefined : nullOf(before));
  return putHead(
    target,
    headInstead(newest, {
      ...withoutNull(before),
      ...given({ nullMtimeMs: nullPlace?.mtimeMs, nullSequence: nullPlace?.sequence }),
      // A version that has moved counts as inserted.
      ...(rows.some(({ sequence }) => sequence !== undefined) && {
        insertions: (before.insertions ?? 0) + 1,
      }),
    }),
  );
}
