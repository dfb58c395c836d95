import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Keyring } from '../../../backend/content/encryption/keyring.ts';
import { ContentMissingError } from '../../../backend/data_store.ts';
import { decodeContent } from '../../../backend/engine/rows/content_row.ts';
import { decodeVersion } from '../../../backend/engine/rows/version_row.ts';
import { ContentFiles } from '../../../backend/filesystem/file_data_store.ts';
import {
  findFreedSince,
  readMove,
  type FreedSince,
} from '../../../backend/migration/disks/before_freeing.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { loadClusterSecret } from '../../../server/certificates/cluster_secret.ts';
import type { Config } from '../../../server/config/config.ts';
import { UsageError } from '../../../server/errors.ts';
import type { CheckedBackup } from '../../database/backup.ts';
import { lackOfKey, pagesOf, unreadableOf, type Rows, type Unreadable } from '../check_content.ts';
import { describeCheck, maxShown, openKeyring, warningsOfKeys } from '../draft.ts';
import { isMigrating } from '../follow_up.ts';
import { refuseUnlessLost } from '../host.ts';
import type { RecoverOptions } from '../options.ts';
import { minioPaths } from '../../../server/config/minio_disks.ts';

export interface CheckedObjects {
  /** The result of the check. The lines have names that clients have chosen. */
  readonly checked: readonly string[];
  readonly warnings: readonly string[];
  readonly content: 'whole' | 'unchecked' | 'unreadable';
  readonly counts: FileCounts;
  /** The first of the versions that can't be read. */
  readonly unreadable: readonly Unreadable[];
}

interface FileCounts {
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
  readonly freed: FreedSince;
  /** Whether all of each file is read. Otherwise only its beginning is. */
  readonly readsAll: boolean;
  readonly onUnreadable: (versions: readonly Unreadable[]) => Promise<void>;
}

const versionsAtOnce = 16;

/** Checks the objects of a state, and appends those that can't be read to the file `list`. */
export async function checkObjects(
  { readsShards, reporter }: Pick<RecoverOptions, 'readsShards' | 'reporter'>,
  of: {
    readonly config: Config;
    readonly rows: Rows;
    readonly list: string;
    readonly backup: CheckedBackup | undefined;
  },
): Promise<CheckedObjects> {
  const { config, rows, list, backup } = of;
  const { secret, clusterId } = await loadClusterSecret(config.cluster.secret_file);
  const { keyring, warnings } = await openKeyring({ config, secret });
  warnings.push(...(await warningsOfKeys(rows, keyring)));
  const unreadable: Unreadable[] = [];
  reporter.progress('checking the objects');
  const move = await readMove(rows);
  const freed = await findFreedSince(move, { paths: minioPaths(config) });
  const counts = await checkFiles(rows, {
    freed,
    directory: join(config.base_path, 'fs'),
    keyring,
    readsAll: readsShards,
    onUnreadable: async (versions) => {
      unreadable.push(...versions.slice(0, maxShown - unreadable.length));
      await appendFile(list, versions.map((one) => `${JSON.stringify(one)}\n`).join(''), { mode: 0o600 });
    },
  });
  if (backup !== undefined && backup.cluster !== clusterId && counts.found === 0) {
    throw new UsageError(
      `this is a backup of another store, and none of its files is here; if ${config.cluster.secret_file} was lost, put back your copy of it`,
      { kind: 'refused' },
    );
  }
  const lacksRows = await isMigrating(rows, { move, freed });
  const hasUnchecked = counts.remote > 0 || lacksRows;
  return {
    counts,
    unreadable,
    warnings: [...warnings, ...freed.warnings],
    content: counts.unreadable > 0 ? 'unreadable' : hasUnchecked ? 'unchecked' : 'whole',
    checked: describeCheck(counts, {
      shown: unreadable,
      hasUnchecked,
      isMigrating: lacksRows,
      parts: 'files',
    }),
  };
}

/** Names the versions that can't be read with these files and keys. */
async function checkFiles(state: Rows, options: CheckOptions): Promise<FileCounts> {
  const counts: FileCounts = { needed: 0, found: 0, remote: 0, versions: 0, unreadable: 0 };
  const files = new ContentFiles(
    { path: options.directory, run: 0, format: 2, isLocal: false },
    options.readsAll ? {} : { runBytes: 128 * 1024 },
  );

  async function lackOf(contentId: Uint8Array): Promise<string | undefined> {
    const value = await state.get('objects', contentId);
    if (value === undefined) return 'the metadata of its content is missing';
    const row = decodeContent(value);
    let lack = lackOfKey(row, options.keyring) ?? (row.remote && options.freed.lackOf(row.remote));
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
