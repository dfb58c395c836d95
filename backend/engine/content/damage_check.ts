/** Takes objects off the list of damaged ones once they are deleted, or can be read again. */
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { isAbsenceCertain } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { decodeContent, type ContentRow } from '../rows/content_row.ts';
import { deletedKey } from '../rows/row_keys.ts';
import { checksumOfPart } from './content_stream.ts';
import { listedDamage, unlistDamage, type Damage } from './damage_list.ts';
import { verified } from './verification.ts';

/** Returns the damaged objects that still exist, and takes the others off the list. */
export async function remainingDamage(context: EngineContext): Promise<Damage[]> {
  const list = await listedDamage(context);
  const areDeleted = await Promise.all(list.map(({ contentId }) => isDeleted(context, contentId)));
  const deleted = list.filter((_, at) => areDeleted[at]).map(({ partId }) => partId);
  if (deleted.length > 0) await unlistDamage(context, deleted);
  return list.filter((_, at) => !areDeleted[at]);
}

async function isDeleted({ state }: EngineContext, contentId: Uint8Array): Promise<boolean> {
  if ((await state.get('objects', deletedKey(contentId))) !== undefined) return true;
  return (await state.get('objects', contentId)) === undefined && isAbsenceCertain(state);
}

/** Reads the content again, past all caches, and takes it off the list if it is whole: repaired, or its disk is back. */
export async function readAgain(context: EngineContext, damage: Damage, signal: AbortSignal): Promise<void> {
  try {
    if (await isWhole(context, damage, signal)) await unlistDamage(context, [damage.partId]);
  } catch (error) {
    context.logger.debug({ err: error }, 'a damaged object still cannot be read');
  }
}

async function isWhole(context: EngineContext, damage: Damage, signal: AbortSignal): Promise<boolean> {
  const { data, vault, checksums } = context;
  const [object, part] = await Promise.all([rowOf(context, damage.contentId), rowOf(context, damage.partId)]);
  if (object === undefined || part === undefined) return false;
  // Only content that was read whole moves to a tier.
  if (part.locator === undefined) return part.remote !== undefined;
  const { sizeBytes, locator, sealed } = part;
  if (sealed?.key !== undefined && sealed.key.under === undefined) {
    // Without the client's key, only the CRCs of the blocks can be checked.
    if (damage.isMismatch) return false;
    for await (const _ of await data.read(locator, { signal }));
    return true;
  }
  const stream = await vault.read(
    { contentId: damage.partId, sizeBytes, locator, sealed },
    { range: { offset: 0, lengthBytes: sizeBytes }, signal },
  );
  const listed = object.parts?.find(({ contentId }) => bytesEqual(contentId, damage.partId));
  const checksum = listed === undefined ? object.checksum : checksumOfPart(object, listed);
  for await (const _ of checksum ? verified(stream, { checksums, checksum, sizeBytes }) : stream);
  return true;
}

async function rowOf({ state }: EngineContext, contentId: Uint8Array): Promise<ContentRow | undefined> {
  const bytes = await state.get('objects', contentId);
  return bytes && decodeContent(bytes);
}
