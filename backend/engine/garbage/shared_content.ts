/** Garbage collection of content that has references. docs/internals/undo.md explains why this frees no byte too early. */
import type { Batch } from '../../../s3db/database.ts';
import { isAbsenceCertain } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { decodeContent } from '../rows/content_row.ts';
import { encodeDeleted, type DeletedRow } from '../rows/deleted_row.ts';
import { isReferenced, ownerGone, readReferences, references } from '../rows/reference_rows.ts';
import { deletedKey } from '../rows/row_keys.ts';

const holdersLookedAt = 32;
const nothing: Batch = { conditions: [], operations: [] };

/**
 * Returns whether any content is shared; undefined if a damaged row could be missed. Content whose owner is gone gets a new
 * reference only while it has another one, so "no" stays true for all that was garbage before the call.
 */
export async function isAnyShared(
  { state }: EngineContext,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  const { items } = await state.scan({ table: 'state', prefix: references.key, limit: 1 });
  return (await isAbsenceCertain(state, signal)) ? items.length > 0 : undefined;
}

/**
 * Returns whether removing this garbage would free no bytes now. It only decides what the garbage counts against the limits
 * of space, and says no when in doubt. Of all garbage with the same bytes, at least one counts once no object has them.
 */
export async function isUsedByOthers({ state }: EngineContext, contentId: Uint8Array): Promise<boolean> {
  const bytes = await state.get('objects', contentId);
  if (bytes === undefined) return false;
  const { sharedFrom, parts = [] } = decodeContent(bytes);
  const { holders, isOwnerGone } = await readReferences(state, sharedFrom ?? contentId, holdersLookedAt);
  const owner = sharedFrom === undefined || isOwnerGone ? [] : [sharedFrom];
  for (const id of [...owner, ...holders.map((one) => one.contentId)])
    if (!(await state.exists('objects', deletedKey(id)))) return true;
  // The parts of an object are copied one by one.
  if (sharedFrom !== undefined || parts.length === 0) return false;
  for (const part of parts)
    if (part.holderId !== undefined || !(await isReferenced(state, part.contentId))) return false;
  return true;
}

/** Returns the rows for content whose owner is gone. If `staysShared`, its bytes and its row must stay. */
export async function disown(
  { state }: EngineContext,
  contentId: Uint8Array,
): Promise<Batch & { readonly staysShared: boolean }> {
  const {
    holders: [holder],
    isOwnerGone,
  } = await readReferences(state, contentId);
  const row = ownerGone(contentId);
  if (holder === undefined)
    return { staysShared: false, ...nothing, operations: isOwnerGone ? [row.delete()] : [] };
  // Whoever removes this reference must see that the owner is gone, or nobody would free the content.
  const key = references.at(contentId, holder.contentId).key;
  return {
    staysShared: true,
    conditions: [{ table: 'state', key, exists: true }],
    operations: [row.put({})],
  };
}

/**
 * Returns the rows that remove a reference. If the content's owner is gone too, the content becomes garbage, and goes unless
 * it has further references.
 * @param deleted when the holder was deleted. It has waited for the delay, backups and reads in the content's place.
 */
export async function release(
  { state }: EngineContext,
  { sharedFrom, holderId }: { readonly sharedFrom: Uint8Array; readonly holderId: Uint8Array },
  { deletedMs, storedMs }: Pick<DeletedRow, 'deletedMs' | 'storedMs'>,
): Promise<Batch> {
  const { key } = ownerGone(sharedFrom);
  const exists = await state.exists('state', key);
  const value = encodeDeleted({ deletedMs, storedMs: storedMs ?? deletedMs, isUrgent: true });
  return {
    conditions: [{ table: 'state', key, exists }],
    operations: [
      references.at(sharedFrom, holderId).delete(),
      ...(exists ? [{ type: 'put', table: 'objects', key: deletedKey(sharedFrom), value } as const] : []),
    ],
  };
}
