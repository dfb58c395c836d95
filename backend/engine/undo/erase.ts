/** Deletes a key for good, with all that the undo windows keep of it. */
import { essential } from '../../../s3db/database.ts';
import { toHex } from '../../../s3db/key_bytes.ts';
import { BackendError } from '../../errors.ts';
import { scanPages, tryBatch, unchanged } from '../../state/state_rows.ts';
import { commit } from '../commit.ts';
import { refuse, type EngineContext } from '../context.ts';
import { checkKey } from '../object_keys.ts';
import { deleteObject } from '../objects/delete_object.ts';
import { decodeDeleted, encodeDeleted } from '../rows/deleted_row.ts';
import type { ObjectName } from '../rows/reference_rows.ts';
import { deletedKey, versionsOfKey } from '../rows/row_keys.ts';
import { entriesOf, keptObject, undoEntries } from '../rows/undo_rows.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import { checkRemovable } from '../versions/object_lock.ts';
import { Copies } from './copies.ts';
import { entriesPerBatch, expire } from './expiry.ts';
import { historiesNamed, type History } from './history.ts';
import { refuseWithout } from './order.ts';
import { checkTarget } from './steps.ts';

export interface Erased {
  /** Versions that were in the bucket, and that a window had kept. */
  readonly versions: number;
  readonly kept: number;
  /** Other objects that have some of the same bytes, or had them and are kept. Up to a limit. */
  readonly copies: readonly ObjectName[];
  readonly hasMoreCopies: boolean;
  readonly isReplicated: boolean;
}

/** @throws BackendError InvalidRequest if a version is locked. Nothing has been deleted then. */
export async function eraseKey(context: EngineContext, name: ObjectName): Promise<Erased> {
  checkKey(name.key);
  if (context.protection.plainBuckets.has(name.bucket)) await refuseWithout(context, name.bucket);
  const histories = await historiesNamed(context, name.bucket);
  if (histories.length === 0)
    refuse('NoSuchBucket', `There is no bucket ${name.bucket}, and none of this name is kept.`);
  const copies = new Copies(context);
  const present = histories.find(({ deleted }) => deleted === undefined);
  const deleted =
    present === undefined ? new Set<string>() : await deleteVersions(context, { present, name, copies });
  let kept = 0;
  for (const { bucket } of histories) {
    for (let isLeft = true; isLeft;) {
      const entries = await commit(context, async () => {
        const prefix = entriesOf(bucket.id, name.key).key;
        const { items } = await context.state.scan({ table: 'state', prefix, limit: entriesPerBatch });
        const found = items.map(({ key, value }) => ({ key, bytes: value, row: undoEntries.decode(value) }));
        for (const { row } of found) await copies.lookAt(keptObject(row));
        return {
          conditions: found.map(({ key, bytes }) => unchanged(key, bytes)),
          operations: found.flatMap((entry) => expire(entry, { isUrgent: true })),
          freesSpace: true,
          result: found,
        };
      });
      kept += entries
        .flatMap(({ row }) => keptObject(row) ?? [])
        .filter(({ contentId }) => !deleted.has(toHex(contentId))).length;
      isLeft = entries.length === entriesPerBatch;
    }
  }
  const isReplicated = histories.some(({ bucket }) => bucket.settings.has('replication'));
  return { versions: deleted.size, kept, ...(await copies.result()), isReplicated };
}

/** Returns the content IDs of the deleted objects. */
async function deleteVersions(
  context: EngineContext,
  {
    present: { bucket },
    name,
    copies,
  }: { readonly present: History; readonly name: ObjectName; readonly copies: Copies },
): Promise<Set<string>> {
  const { state } = context;
  const authorize = (now: Parameters<typeof checkTarget>[0]): void =>
    checkTarget(now, { target: name.bucket, targetId: bucket.id });
  authorize(bucket);
  async function* versions(): AsyncGenerator<VersionRow> {
    const prefix = versionsOfKey(name.bucket, name.key);
    for await (const { items } of scanPages(state, { table: 'versions', prefix, limit: 1000 }))
      yield* items.map(({ value }) => decodeVersion(value));
  }
  for await (const row of versions()) {
    try {
      checkRemovable(context, { key: name.key, row, bucket }, undefined);
    } catch (error) {
      // A denial would make the administrator suspect their key.
      if (!(error instanceof BackendError)) throw error;
      refuse(
        'InvalidRequest',
        `The version ${row.versionId} is protected by object lock, so nothing is erased.`,
      );
    }
  }
  const deleted = new Set<string>();
  // The delete markers go last, so that they uncover nothing.
  for (const areMarkers of [false, true]) {
    for await (const row of versions()) {
      if ((row.deleteMarker === true) !== areMarkers) continue;
      if (!areMarkers) await copies.lookAt(row);
      await deleteObject(context, { ...name, versionId: row.versionId, authorize });
      if (areMarkers) continue;
      deleted.add(toHex(row.contentId));
      await hurry(context, row.contentId);
    }
  }
  return deleted;
}

/** Shortens the delay of content that has become garbage at once, because its bucket has no window. */
async function hurry({ state }: EngineContext, contentId: Uint8Array): Promise<void> {
  const row = { table: 'objects', key: deletedKey(contentId) } as const;
  const mark = await state.get(row.table, row.key);
  if (mark === undefined) return;
  const value = encodeDeleted({ ...decodeDeleted(mark), isUrgent: true });
  await tryBatch(state, {
    conditions: [essential, { ...row, exists: true }],
    operations: [{ type: 'put', ...row, value }],
  });
}
