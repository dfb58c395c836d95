import { randomBytes } from 'node:crypto';
import { onTestFinished } from 'vitest';
import type { ArchiveStore } from '../../../s3db/backup/archive/archive_store.ts';
import type { ArchiveNode } from '../archive/archive_shards.ts';
import { DiskArchive } from '../archive/disk_archive.ts';
import { findArchives } from '../archive/find_archives.ts';
import type { CodeShape } from '../erasure/codec.ts';
import { RepairCluster } from './repair_cluster.ts';

export const secret = Buffer.alloc(32, 7);

/** Opens a cluster in memory with an archive on its nodes, and closes it after the test. */
export async function openArchive(
  rs: CodeShape = { data: 2, parity: 2 },
  nodes = rs.data + rs.parity,
): Promise<{ readonly cluster: RepairCluster; readonly archive: DiskArchive }> {
  const cluster = await RepairCluster.open(rs, 'a'.repeat(nodes));
  onTestFinished(async () => {
    for (const node of cluster.nodes) node.resume();
    await cluster.store.close();
  });
  return {
    cluster,
    archive: new DiskArchive({ ...cluster.ports, data: cluster.store, secret, randomBytes }),
  };
}

/** Returns the texts of all files by their names. */
export async function textsOf(store: ArchiveStore): Promise<Record<string, string>> {
  const texts: Record<string, string> = {};
  for (const name of await store.list())
    texts[name] = Buffer.from((await store.get(name)) ?? []).toString('latin1');
  return texts;
}

/** Returns the texts that can be found on these nodes without the metadata, by history and name. */
export async function foundOn(
  nodes: readonly ArchiveNode[],
): Promise<Record<string, Record<string, string>>> {
  const found: Record<string, Record<string, string>> = {};
  for (const { history = 'unknown', store } of (await findArchives({ nodes, secret })).histories)
    found[history] = await textsOf(store);
  return found;
}
