/** The list of objects that reads have found damaged. It is in the metadata, so all gateways know it, also after a restart. */
import { essential } from '../../../s3db/database.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { arrayOf, boolean, bytes, mapOf, optional, text } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';
import { isAbsenceCertain } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { deletedKey } from '../rows/row_keys.ts';

/** A further object is listed by the first read that fails once there is room. */
export const maxListedDamage = 100;
const attempts = 5;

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
      }),
    ),
  },
});

type Context = Pick<EngineContext, 'state' | 'logger'>;

export async function listedDamage({ state }: Context): Promise<readonly Damage[]> {
  return (await listRow.read(state))?.objects ?? [];
}

/** Returns whether the object has been replaced or deleted. */
export async function isDeleted({ state }: Context, { contentId }: Damage): Promise<boolean> {
  if ((await state.get('objects', deletedKey(contentId))) !== undefined) return true;
  return (await state.get('objects', contentId)) === undefined && isAbsenceCertain(state);
}

export function listDamage(context: Context, damage: Damage): Promise<void> {
  return changeList(context, async (list) => {
    const known = list.find(({ partId }) => bytesEqual(partId, damage.partId));
    if (known !== undefined)
      return damage.isMismatch && !known.isMismatch ? list.with(list.indexOf(known), damage) : undefined;
    if (list.length < maxListedDamage) return [...list, damage];
    // Only `health` prunes the list. A list of deleted objects must not hide a new one from it.
    const [oldest, ...others] = list;
    return oldest !== undefined && (await isDeleted(context, oldest)) ? [...others, damage] : undefined;
  });
}

export function unlistDamage(context: Context, partIds: readonly Uint8Array[]): Promise<void> {
  return changeList(context, async (list) => {
    const rest = list.filter(({ partId }) => !partIds.some((id) => bytesEqual(id, partId)));
    return rest.length < list.length ? rest : undefined;
  });
}

/** Logs a failure instead of throwing it, because a reader must get the error of its read. */
async function changeList(
  { state, logger }: Context,
  change: (list: readonly Damage[]) => Promise<readonly Damage[] | undefined>,
): Promise<void> {
  try {
    for (let attempt = 0; attempt < attempts; attempt++) {
      const from = await listRow.find(state);
      const objects = await change(from?.row.objects ?? []);
      if (objects === undefined) return;
      if (await listRow.replace(state, { from, to: { objects }, conditions: [essential] })) return;
    }
    throw new Error('other requests kept changing it');
  } catch (error) {
    logger.warn({ err: error }, 'could not update the list of damaged objects');
  }
}
