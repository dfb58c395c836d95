import { rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import { syncDirectory } from '../../base/files/durable_files.ts';
import type { DirectoryLock } from '../../base/files/file_system.ts';
import { isThere } from '../../base/files/is_there.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { foundReplica } from '../../s3db/cluster/offline_state.ts';
import type { ReplicaList } from '../../s3db/cluster/replica_list.ts';
import { mintIdentity, saveIdentity } from '../../s3db/replica/replica_identity.ts';
import { readDiskEntries } from '../../server/config/disks_file.ts';
import { noteRecovered } from '../../server/database/recovered_cluster.ts';
import { saveDiskEntries } from '../../server/disks/save_entries.ts';
import { UsageError } from '../../server/errors.ts';
import type { Draft } from './draft.ts';
import { asideInfix, workSuffix } from './find_disks.ts';
import { refuseUnlessLost, type Host } from './host.ts';
import { writeHostFiles } from './host_files.ts';
import type { Layout } from './layout.ts';
import { recordReplaced } from './replaced.ts';

interface Installation {
  readonly layout: Layout;
  /** ID of the database that goes on, and those of all others. */
  readonly database: string;
  readonly former: readonly string[];
  /** The state of a new database, on the one host that founds it. */
  readonly draft?: Draft | undefined;
  readonly members?: Pick<ReplicaList, 'replicas' | 'left'>;
}

/**
 * Changes the host so that s3d starts with the chosen database. After a crash at any step, a second recovery ends with
 * the same rows: until the new replica has its name, the old ones count as sources, renamed or not. From then on, the new
 * one is a majority by itself.
 * @returns the new names of the old replicas' folders
 */
export async function install(
  host: Host,
  { layout, database, former, draft, members }: Installation,
): Promise<string[]> {
  const founder = draft && founderOf(layout);
  const staged = `${founder?.path}.${workSuffix}`;
  await installFiles(host, layout);
  if (draft !== undefined && founder !== undefined) {
    await rm(staged, { recursive: true, force: true });
    await foundReplica(
      draft.state,
      { directory: staged, slot: founder.id, id: database, former },
      members,
    ).catch(async (error: unknown) => {
      await rm(staged, { recursive: true, force: true });
      throw error;
    });
  }
  const renamed = await setAside(layout.outdated);
  // The list has the addresses of an earlier time. The database publishes it again.
  if (!layout.replicas.some(({ isKept }) => isKept) && host.config.db.length > 0)
    await rm(join(host.config.base_path, 'db-replicas.json'), { force: true });
  if (founder !== undefined) await move(staged, founder.path);
  await noteRecovered(host.config, database);
  await recordReplaced(host.found, former);
  for (const { id, path } of layout.replicas.filter((one) => !one.isKept && one !== founder)) {
    await makeDirectory(path);
    await saveIdentity(path, mintIdentity(id, { joinsOnly: { clusterId: database }, setAside: undefined }));
  }
  return renamed;
}

/** Writes the host's missing files, and records where its disks are. */
export async function installFiles(host: Host, { entries }: Layout): Promise<void> {
  await writeHostFiles(host);
  if (entries.length === 0) return;
  // A disk that was being removed goes on leaving from its new place.
  const before = await readDiskEntries(host.config);
  const merged = entries.map((entry) => ({
    ...before.find(({ role, id }) => role === entry.role && id === entry.id),
    ...entry,
  }));
  await saveDiskEntries(host.config, merged);
}

/** @throws UsageError if no voter has a disk */
export function founderOf({ replicas: [first] }: Layout): Layout['replicas'][number] {
  if (first !== undefined && first.read_replica !== true) return first;
  throw new UsageError(
    "no disk is left for the database; mount the store's disks, and name them with -disks",
  );
}

async function setAside(folders: readonly string[]): Promise<string[]> {
  const suffix = asideInfix + new Date().toISOString().replaceAll(/[-:.]/g, '');
  const locks: DirectoryLock[] = [];
  try {
    // A database may have been started while the operator was asked.
    for (const log of folders.map((folder) => join(folder, 'log')))
      if (await isThere(log)) locks.push(await new NodeFileSystem().lock(log));
    for (const folder of folders) await move(folder, folder + suffix);
    return folders.map((folder) => folder + suffix);
  } catch (error) {
    refuseUnlessLost(error);
    throw error;
  } finally {
    for (const lock of locks) await lock.release();
  }
}

async function move(from: string, to: string): Promise<void> {
  await rename(from, to);
  await syncDirectory(dirname(to));
}
