/** The list of objects that reads have found damaged. It is in the metadata, so all gateways know it, also after a restart. */
import { essential } from '../../../s3db/database.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { arrayOf, boolean, bytes, mapOf, optional, text } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';
import type { EngineContext } from '../context.ts';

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

export async function listedDamage({ state }: Pick<Context, 'state'>): Promise<readonly Damage[]> {
  return (await listRow.read(state))?.objects ?? [];
}

export function listDamage(context: Context, damage: Damage): Promise<void> {
  return changeList(context, (list) =>
    list.length >= maxListedDamage || list.some(({ partId }) => bytesEqual(partId, damage.partId))
      ? list
      : [...list, damage],
  );
}

export function unlistDamage(context: Context, partIds: readonly Uint8Array[]): Promise<void> {
  return changeList(context, (list) =>
    list.filter(({ partId }) => !partIds.some((id) => bytesEqual(id, partId))),
  );
}

/** Logs a failure instead of throwing it, because a reader must get the error of its read. */
async function changeList(
  { state, logger }: Context,
  change: (list: readonly Damage[]) => readonly Damage[],
): Promise<void> {
  try {
    const isDone = await listRow.update(state, {
      attempts,
      conditions: [essential],
      change: ({ objects: before } = { objects: [] }) => {
        const objects = change(before);
        return objects.length === before.length ? undefined : { objects };
      },
    });
    if (!isDone) throw new Error('other requests kept changing it');
  } catch (error) {
    logger.warn({ err: error }, 'could not update the list of damaged objects');
  }
}
