/** The list of objects that reads or a scrub have found damaged. It is in the metadata, so all gateways know it, also after a restart. */
import { essential } from '../../../s3db/database.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { arrayOf, boolean, bytes, integer, mapOf, optional, text } from '../../state/fields.ts';
import { defineRow, type ValueOf } from '../../state/row.ts';
import { isAbsenceCertain } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { decodeContent } from '../rows/content_row.ts';
import { ownerGone, readReferences } from '../rows/reference_rows.ts';
import { deletedKey } from '../rows/row_keys.ts';
import { findKept } from '../rows/find_kept.ts';

/** A further object is listed by the first read that fails once there is room, or by the scrubber of files. */
export const maxListedDamage = 100;
const attempts = 5;
/** Copies of one content that are looked at. With more of them, an entry keeps its former name. */
const maxCopies = 100;

/** The version of an object that a read belongs to. */
export interface ReadObject {
  readonly bucket: string;
  readonly key: string;
  readonly versionId?: string | undefined;
  readonly contentId: Uint8Array;
}

export interface Damage extends ReadObject {
  /** ID of the content that failed: a part's, or else the object's own. */
  readonly partId: Uint8Array;
  /** Whether each block had the right CRC, so that only the checksum of the upload or decoding shows the damage. */
  readonly isMismatch: boolean;
  /** Present for a part of an unfinished upload. The object with that key isn't damaged. */
  readonly upload?: { readonly id: string; readonly partNumber: number } | undefined;
}

const listRow = defineRow({
  key: 'engine:damaged',
  kind: 'list of damaged objects',
  version: 1,
  fields: {
    objects: arrayOf(
      mapOf<Damage>({
        bucket: text,
        key: text,
        versionId: optional(text),
        contentId: bytes,
        partId: bytes,
        isMismatch: boolean,
        upload: optional(mapOf({ id: text, partNumber: integer })),
      }),
    ),
    hasDropped: optional(boolean),
  },
});

type Context = Pick<EngineContext, 'state' | 'logger'>;

export interface DamageReport {
  readonly objects: readonly Damage[];
  /** Whether a read has found damage for which the list had no room, since `forgetDroppedDamage`. */
  readonly hasDropped: boolean;
}

export async function readDamage({ state }: Context): Promise<DamageReport> {
  const list = await listRow.read(state);
  return { objects: list?.objects ?? [], hasDropped: list?.hasDropped === true };
}

export async function listedDamage(context: Context): Promise<readonly Damage[]> {
  return (await readDamage(context)).objects;
}

/** Returns whether the object has been replaced or deleted. */
async function isDeleted({ state }: Context, damage: ReadObject): Promise<boolean> {
  if (await state.exists('objects', deletedKey(damage.contentId))) return true;
  if (!(await state.exists('objects', damage.contentId))) return isAbsenceCertain(state);
  // Content outlives its version in an undo window, and as long as copies share it.
  return (
    (await state.exists('state', ownerGone(damage.contentId).key)) ||
    (await findKept(state, damage)) !== undefined
  );
}

/**
 * Returns the entry as it is true now: unchanged while its object exists, and then with the name of a copy that has the same
 * bytes. Undefined if no object has them any more.
 */
export async function followDamage(context: Context, damage: Damage): Promise<Damage | undefined> {
  const { state } = context;
  if (!(await isDeleted(context, damage))) return damage;
  const { contentId, partId, isMismatch } = damage;
  const row = await state.get('objects', contentId);
  const sharedFrom = row && decodeContent(row).sharedFrom;
  for (const shared of [sharedFrom ?? contentId, partId]) {
    const { holders } = await readReferences(state, shared, maxCopies);
    const [origin] = holders.flatMap((one) =>
      shared === sharedFrom && one.origin ? { holder: one.origin, contentId: shared } : [],
    );
    for (const { holder, contentId: id } of [...(origin ? [origin] : []), ...holders]) {
      const copy = holder && { ...holder, contentId: id, partId, isMismatch };
      if (copy === undefined || !(await isDeleted(context, copy))) return copy ?? damage;
    }
    if (holders.length >= maxCopies) return damage;
  }
  return undefined;
}

/** Replaces entries by what `followDamage` has returned for them. */
export function updateDamage(
  context: Context,
  changes: ReadonlyMap<Damage, Damage | undefined>,
): Promise<void> {
  return tryChangeList(context, async (list) => ({
    ...list,
    objects: list.objects.flatMap((one) => {
      const [, now = []] = [...changes].find(([old]) => isSameEntry(old, one)) ?? [one, one];
      return now;
    }),
  }));
}

function isSameEntry(a: Damage, b: Damage): boolean {
  return bytesEqual(a.partId, b.partId) && bytesEqual(a.contentId, b.contentId);
}

/** Lists what a read has found. If there is no room, the list records that it has dropped something. */
export function listDamage(context: Context, damage: Damage): Promise<void> {
  return tryChangeList(context, async (list) => {
    const objects = await withDamage(context, { objects: list.objects, damage });
    if (objects === undefined) return list.hasDropped === true ? undefined : { ...list, hasDropped: true };
    return objects === list.objects ? undefined : { ...list, objects };
  });
}

/** Lists damage for a caller that remembers it if there is no room. Returns whether it is on the list. */
export async function tryListDamage(context: Context, damage: Damage): Promise<boolean> {
  let isListed = false;
  await changeList(context, async (list) => {
    const objects = await withDamage(context, { objects: list.objects, damage });
    isListed = objects !== undefined;
    return objects === undefined || objects === list.objects ? undefined : { ...list, objects };
  });
  return isListed;
}

/** Returns the list with the damage: the same list if it has it, and undefined if there is no room. */
async function withDamage(
  context: Context,
  { objects, damage }: { readonly objects: readonly Damage[]; readonly damage: Damage },
): Promise<readonly Damage[] | undefined> {
  const known = objects.find(({ partId }) => bytesEqual(partId, damage.partId));
  if (known !== undefined) {
    const isCompleted = known.upload !== undefined && damage.upload === undefined;
    const saysMore = isCompleted || (damage.isMismatch && !known.isMismatch);
    return saysMore ? objects.with(objects.indexOf(known), damage) : objects;
  }
  if (objects.length < maxListedDamage) return [...objects, damage];
  // The list is pruned only now and then. A list of deleted objects must not hide a new one from `health`.
  const [oldest, ...others] = objects;
  return oldest !== undefined && (await followDamage(context, oldest)) === undefined
    ? [...others, damage]
    : undefined;
}

export function unlistDamage(context: Context, partIds: readonly Uint8Array[]): Promise<void> {
  return tryChangeList(context, async (list) => {
    const objects = list.objects.filter(({ partId }) => !partIds.some((id) => bytesEqual(id, partId)));
    return objects.length < list.objects.length ? { ...list, objects } : undefined;
  });
}

export async function hasDroppedDamage(context: Context): Promise<boolean> {
  return (await readDamage(context)).hasDropped;
}

export function forgetDroppedDamage(context: Context): Promise<void> {
  return changeList(context, async (list) =>
    list.hasDropped === true ? { ...list, hasDropped: undefined } : undefined,
  );
}

type List = ValueOf<typeof listRow>;
/** Returns the new list, or undefined if it stays as it is. */
type Change = (list: List) => Promise<List | undefined>;

/** Logs a failure instead of throwing it, because a reader must get the error of its read. */
function tryChangeList(context: Context, change: Change): Promise<void> {
  return changeList(context, change).catch((error: unknown) =>
    context.logger.warn({ err: error }, 'could not update the list of damaged objects'),
  );
}

async function changeList({ state }: Context, change: Change): Promise<void> {
  for (let attempt = 0; attempt < attempts; attempt++) {
    const from = await listRow.find(state);
    const to = await change(from?.row ?? { objects: [], hasDropped: undefined });
    if (to === undefined || (await listRow.replace(state, { from, to, conditions: [essential] }))) return;
  }
  throw new Error('other requests kept changing the list of damaged objects');
}
