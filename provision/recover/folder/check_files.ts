import type { Keyring } from '../../../backend/content/encryption/keyring.ts';
import { ContentMissingError } from '../../../backend/data_store.ts';
import { decodeContent } from '../../../backend/engine/rows/content_row.ts';
import { decodeVersion } from '../../../backend/engine/rows/version_row.ts';
import { ContentFiles } from '../../../backend/filesystem/file_data_store.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { lackOfKey, pagesOf, unreadableOf, type Rows, type Unreadable } from '../check_content.ts';
import { refuseUnlessLost } from '../host.ts';

export interface FileCounts {
  /** Files that the versions need, and those of them that were found. */
  needed: number;
  found: number;
  /** Contents in a tier or at the source of a migration, which aren't checked. */
  remote: number;
  versions: number;
  unreadable: number;
}

interface CheckOptions {
  /** The folder `fs/`. */
  readonly directory: string;
  readonly keyring: Pick<Keyring, 'has'>;
  /** Whether all of each file is read. Otherwise only its beginning is. */
  readonly readsAll: boolean;
  readonly onUnreadable: (versions: readonly Unreadable[]) => Promise<void>;
}

const versionsAtOnce = 16;

/** Names the versions that can't be read with these files and keys. */
export async function checkFiles(state: Rows, options: CheckOptions): Promise<FileCounts> {
  const counts: FileCounts = { needed: 0, found: 0, remote: 0, versions: 0, unreadable: 0 };
  const files = new ContentFiles(
    { path: options.directory, run: 0, format: 2, isLocal: false },
    options.readsAll ? {} : { runBytes: 128 * 1024 },
  );

  async function lackOf(contentId: Uint8Array): Promise<string | undefined> {
    const value = await state.get('objects', contentId);
    if (value === undefined) return 'the metadata of its content is missing';
    const row = decodeContent(value);
    let lack = lackOfKey(row, options.keyring);
    if (row.remote !== undefined) counts.remote++;
    for (const part of row.parts ?? []) lack ??= await lackOf(part.contentId);
    if (row.locator === undefined || files.isInline(row.locator)) return lack;
    counts.needed++;
    try {
      for await (const _ of await files.read(row.locator)) if (!options.readsAll) break;
      counts.found++;
      return lack;
    } catch (error) {
      refuseUnlessLost(error);
      return error instanceof ContentMissingError ? 'its file is missing' : messageOf(error);
    }
  }

  // The rows before these are second copies of delete markers, and an index.
  for await (const items of pagesOf(state, 'versions', Uint8Array.of(2))) {
    const found = await mapConcurrently(items, versionsAtOnce, async ({ key, value }) => {
      const row = decodeVersion(value);
      if (row.deleteMarker === true) return [];
      counts.versions++;
      const reason = await lackOf(row.contentId);
      return reason === undefined ? [] : [unreadableOf({ key, row }, reason)];
    });
    const unreadable = found.flat();
    counts.unreadable += unreadable.length;
    if (unreadable.length > 0) await options.onUnreadable(unreadable);
  }
  return counts;
}
