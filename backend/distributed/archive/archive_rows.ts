import type { Operation } from '../../../s3db/database.ts';
import type { ContentId, Locator, WrittenContent } from '../../data_store.ts';
import { decodeContent, encodeContent } from '../../engine/rows/content_row.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { deleteRow, scanPages } from '../../state/state_rows.ts';
import { decodeLocator, type ContentLayout } from '../locator.ts';
import { queueKeysOf } from '../transfer/repair_rows.ts';

/** The content row of a file. */
export interface FileRow extends ContentLayout {
  readonly name: string;
  readonly locator: Locator;
}

/** Returns the operations that record a file, and queue the repair of the shards that it lacks. */
export function recordFile(key: ContentId, name: string, written: WrittenContent): Operation[] {
  const { sizeBytes, locator, operations } = written;
  const value = encodeContent({ sizeBytes, locator, metadata: { user: { name }, system: {} } });
  return [{ type: 'put', table: 'objects', key, value }, ...operations];
}

/** Returns the operations that delete a file's row and its repairs. They leave its shards alone. */
export function forgetFile(file: FileRow): Operation[] {
  return [{ type: 'delete', table: 'objects', key: file.contentId }, ...queueKeysOf(file).map(deleteRow)];
}

export async function readFileRow(state: GlobalState, id: ContentId): Promise<FileRow | undefined> {
  const value = await state.get('objects', id);
  return value && fileOf(value);
}

/** Returns the files whose IDs have this prefix, in the order of the IDs. */
export async function readFileRows(state: GlobalState, prefix: Uint8Array): Promise<FileRow[]> {
  const pages = await Array.fromAsync(scanPages(state, { table: 'objects', prefix, limit: 1000 }));
  return pages.flatMap(({ items }) => items.flatMap(({ value }) => fileOf(value) ?? []));
}

function fileOf(value: Uint8Array): FileRow | undefined {
  const { locator, metadata } = decodeContent(value);
  const name = metadata?.user['name'];
  return locator === undefined || name === undefined
    ? undefined
    : { ...decodeLocator(locator), name, locator };
}
