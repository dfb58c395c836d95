/**
 * With `[disks] copy_state`, `base_path` doesn't outlast the process. The files in it that s3d changes then have a copy
 * beside the shards of each disk, from which `s3d server` restores them.
 */
import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { withTimeout } from '../../base/async/waiting.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { patientForegroundClock } from '../../base/time/patient_clock.ts';
import { readStamp } from '../../shards/store/stamp.ts';
import { loadClusterSecret } from '../certificates/cluster_secret.ts';
import type { Config } from '../config/config.ts';
import type { NodeConfig } from '../config/roles.ts';
import { readCheckedFile, writeCheckedFile } from './checked_file.ts';
import { diskFolder } from './directories.ts';

export const copiedFiles = ['disks.json', 'db-recovered.json', 'db-replicas.json', 'hosts.json'] as const;
export type CopiedFile = (typeof copiedFiles)[number];

const copySchema = z.object({
  version: z.literal(1),
  /** Time of the change in milliseconds, but above that of the copies before it. The highest counts. */
  generation: z.int(),
  /** The folder of each shard node's disk at that time, so that paths can follow disks that are mounted elsewhere. */
  folders: z.array(z.object({ node: z.int(), path: z.string() })),
  text: z.string(),
});
export type StateCopy = z.output<typeof copySchema>;

/** Long enough for a disk to spin up. */
const answerMs = 15_000;
/** The least step between two changes. It leaves room for the generations of `rewordStateCopy`. */
const generationStep = 1000;

/**
 * Returns the copy in a disk's folder, or undefined if it has none.
 * @throws if it is of a later version
 */
export async function readStateCopy(
  folder: string,
  name: CopiedFile,
): Promise<StateCopy | 'damaged' | undefined> {
  const fields = await readCheckedFile(join(folder, `${name}.copy`));
  return typeof fields === 'object' ? copySchema.parse(fields) : fields;
}

export function writeStateCopy(folder: string, name: CopiedFile, copy: StateCopy): Promise<void> {
  return writeCheckedFile(join(folder, `${name}.copy`), copy);
}

export function newestCopy(found: readonly (StateCopy | 'damaged' | undefined)[]): StateCopy | undefined {
  return found.filter((one) => typeof one === 'object').sort((a, b) => b.generation - a.generation)[0];
}

/** Returns whether the node's own disk is at its path. An empty mount point or another store's disk must get no file. */
export async function hasOwnMark(
  { id, path }: Pick<NodeConfig, 'id' | 'path'>,
  clusterId: string,
): Promise<boolean> {
  const stamp = await readStamp(new NodeFileSystem(), path);
  return stamp?.clusterId === clusterId && stamp.nodeId === id;
}

/**
 * Writes the next text of a file to all disks of this host that work. Call it before the file itself is changed.
 * @param next.check gets the newest text that the disks have, and may refuse to replace it
 * @throws unless half of the disks that are there have taken it
 */
export function saveStateCopy(
  config: Config,
  {
    name,
    text,
    check,
  }: { readonly name: CopiedFile; readonly text: string; readonly check?: (newest: string) => void },
): Promise<void> {
  return replaceCopies(config, name, (newest) => {
    if (newest !== undefined) check?.(newest.text);
    return { text, generation: Math.max(Date.now(), (newest?.generation ?? 0) + generationStep) };
  });
}

/**
 * Rewrites the newest copy without changing its meaning. A later change on a disk that is away stays the newest.
 * @throws as `saveStateCopy` does
 */
export function rewordStateCopy(
  config: Config,
  name: CopiedFile,
  reword: (text: string | undefined) => string,
): Promise<void> {
  return replaceCopies(config, name, (newest) => ({
    ...newest,
    text: reword(newest?.text),
    generation: (newest?.generation ?? 0) + 1,
  }));
}

async function replaceCopies(
  config: Config,
  name: CopiedFile,
  next: (newest: StateCopy | undefined) => Partial<StateCopy> & Pick<StateCopy, 'text' | 'generation'>,
): Promise<void> {
  if (!config.disks.copy_state) return;
  const { clusterId } = await loadClusterSecret(config.cluster.secret_file);
  const folders = config.nodes.map(({ id, path }) => ({ node: id, path: diskFolder(path) }));
  const found = await Promise.allSettled(
    config.nodes.map(async (node) => {
      const folder = diskFolder(node.path);
      if (!(await inTime(folder, hasOwnMark(node, clusterId)))) return [];
      // `s3d recover` writes paths without links.
      const path = await inTime(folder, realpath(folder));
      if (path !== folder) folders.push({ node: node.id, path });
      return [{ folder, copy: await inTime(folder, readStateCopy(folder, name)) }];
    }),
  );
  const disks = found.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  const wanted: StateCopy = { version: 1, folders, ...next(newestCopy(disks.map(({ copy }) => copy))) };
  const written = await Promise.allSettled(
    disks.map(({ folder }) => inTime(folder, writeStateCopy(folder, name, wanted))),
  );
  const problems = written.flatMap((one) => (one.status === 'rejected' ? messageOf(one.reason) : []));
  if (disks.length === 0 || problems.length > disks.length / 2)
    throw new Error(
      `too few disks have taken a copy of ${name}: ${problems.join('; ') || 'none is mounted'}`,
    );
}

/** Rejects if a disk doesn't answer. */
export function inTime<T>(folder: string, call: Promise<T>): Promise<T> {
  const late = (): never => {
    throw Object.assign(new Error(`${folder} doesn't answer`), { code: 'ETIMEDOUT' });
  };
  return withTimeout(call, { ms: answerMs, clock: patientForegroundClock, late });
}
