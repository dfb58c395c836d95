/**
 * A store that began with the filesystem backend keeps its content files until they are recoded. They lie beside the
 * shards of its first node, and count as content without parity. FORMAT.md describes their locators and the row.
 */
import { decodeRecord } from '../../base/bytes/cbor_record.ts';
import type { ContentId, DataStore, Locator } from '../data_store.ts';
import { decodeBucket } from '../engine/rows/bucket_row.ts';
import { readBackups } from '../state/backup_rows.ts';
import { number } from '../state/fields.ts';
import type { GlobalState } from '../state/global_state.ts';
import { defineRow } from '../state/row.ts';
import type { CodeShape } from './erasure/codec.ts';

export const filesCode: CodeShape = { data: 1, parity: 0 };

/** The files, on this host or another. Nothing new is written there. */
export type FormerFiles = Pick<DataStore, 'read' | 'remove'>;

/** Exists while objects may still be files. The recoder deletes it after a pass that has found none. */
export const formerFilesRow = defineRow({
  key: 'former-files',
  kind: 'former files',
  version: 1,
  fields: {},
});

/** Takes the place of that row. Backups from before `endedMs`, by the store's clock, may name files. */
export const recodedFilesRow = defineRow({
  key: 'recoded-files',
  kind: 'recoded files',
  version: 1,
  fields: { endedMs: number },
});

/** Returns why the disk with the files must stay in the store, with the remedy, or undefined if it may leave. */
export async function needForFiles(state: GlobalState): Promise<string | undefined> {
  if ((await formerFilesRow.read(state)) !== undefined)
    return "still has objects as files; run 's3d admin code recode', and wait until 's3d admin code status' says that it is done. If the disk is lost, first delete the objects that it names";
  const [recoded, backups] = await Promise.all([recodedFilesRow.read(state), readBackups(state)]);
  if ((backups.at(-1)?.createdMs ?? Infinity) >= (recoded?.endedMs ?? 0)) return undefined;
  return "has the only copy of files that the last backup needs; first make a new one with 's3d admin db backup FILE'. Earlier backups can't be restored without this disk";
}

/** Returns whether a row of table `buckets` is being migrated. Its objects may then be MinIO's files on the first disk. */
export function isMigrating(bucketRow: Uint8Array): boolean {
  return decodeBucket(bucketRow).settingPlaces.has('migration');
}

/** Returns whether the content is a file. Its locator begins with a record's version, and all others with a CBOR array. */
export function isFileLocator(locator: Locator): boolean {
  return locator[0] === 1 || locator[0] === 2;
}

/** Returns the ID and size of content that is a file, or undefined if it is elsewhere. */
export function fileOf(
  locator: Locator,
): { readonly contentId: ContentId; readonly sizeBytes: number } | undefined {
  if (!isFileLocator(locator)) return undefined;
  const fields = decodeRecord(locator, { kind: 'file locator', newest: 2 });
  return { contentId: fields.bytes('contentId'), sizeBytes: fields.integer('sizeBytes') };
}
