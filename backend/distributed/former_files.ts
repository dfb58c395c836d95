/**
 * A store that began with the filesystem backend keeps its content files until they are recoded. They lie beside the
 * shards of its first node, and count as content without parity. FORMAT.md describes their locators and the row.
 */
import { decodeRecord } from '../../base/bytes/cbor_record.ts';
import type { ContentId, DataStore, Locator } from '../data_store.ts';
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
