import { lchown, readdir, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { hasCode } from '../../../base/files/system_errors.ts';
import { loadClusterSecret } from '../../../server/certificates/cluster_secret.ts';
import type { Call } from '../../cli/call.ts';
import type { Config } from '../../../server/config/config.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { isLocalAddress } from '../../../server/config/roles.ts';
import { directoriesOf, nameOf, type DataDirectory } from '../../../server/disks/directories.ts';
import { isOnSystemDisk, markNode, markReplica } from '../../../server/disks/marks.ts';
import { isOnlyReplica } from '../../../server/disks/own_disks.ts';
import { noMark, probe } from '../../../server/disks/probe.ts';
import { UsageError } from '../../../server/errors.ts';
import { serverFlagsOf } from '../server_flags.ts';

/**
 * Runs `s3d disk replace PATH`, which marks an empty disk for the shard nodes and replicas that the config puts on it. A
 * running process finds the marks by itself, so the command needs no connection to it.
 */
export async function replaceDisk(call: Call): Promise<void> {
  const flags = serverFlagsOf(call);
  const config = await loadConfig(flags.configFile, flags);
  const disk = resolve(call.arg(0));
  const directories = directoriesOn(disk, { config, host: flags.nodeHost });
  const { clusterId } = await loadClusterSecret(config.cluster.secret_file);
  const empty: DataDirectory[] = [];
  for (const directory of directories) if (await needsMark(directory, disk)) empty.push(directory);
  const lost = empty.filter((directory) => isOnlyReplica(directory, config));
  const marked = empty.filter((directory) => !lost.includes(directory));
  if (marked.length > 0 && !call.has('system-disk')) await requireMounted(disk, { config, directories });
  for (const { role, id, path } of marked) {
    const node = config.nodes.find((one) => role === 'node' && one.id === id);
    const db = config.db.find((one) => role === 'db' && one.id === id);
    await asOwnerOf(config.cluster.secret_file, path, async () => {
      if (node !== undefined) await markNode(node, { config, clusterId });
      if (db !== undefined) await markReplica(db, { mayFound: false });
    });
  }
  const warnings = [
    ...lost.map(
      (db) =>
        `${nameOf(db)} was the only replica, so no other can fill it; start s3d once without its require_mark, and restore a backup with 's3d admin db restore'`,
    ),
    ...(marked.length > 0 && (await isOnSystemDisk(disk))
      ? [
          `${disk} is on the system disk; if a disk of its own belongs there, stop s3d, empty the folder, mount the disk and run this again`,
        ]
      : []),
  ];
  const describe = ({ role, id, path }: DataDirectory): object => ({ role, id, path });
  const kept = directories.filter((directory) => !empty.includes(directory));
  call.output.result({ path: disk, marked: marked.map(describe), unchanged: kept.map(describe), warnings }, [
    ...marked.map((one) => `marked ${one.path} for ${nameOf(one)}`),
    ...kept.map((one) => `${one.path} has a mark already; nothing was changed there`),
    ...warnings.map((warning) => `warning: ${warning}`),
    ...(marked.length === 0
      ? []
      : [
          "s3d uses the disk within seconds, without a restart, and fills it from the others; 's3d admin health' says when all is whole",
        ]),
  ]);
}

/**
 * Returns the directories of this machine that are at or below the path.
 * @throws UsageError if there are none
 */
function directoriesOn(
  disk: string,
  { config, host }: { readonly config: Config; readonly host: string | undefined },
): DataDirectory[] {
  const all = directoriesOf({ nodes: config.nodes, dbs: config.db });
  const there = all.filter(({ path }) => `${resolve(path)}/`.startsWith(`${disk}/`));
  if (there.length === 0) {
    const paths = [...new Set(all.map(({ path }) => path))].slice(0, 20).join(', ');
    throw new UsageError(
      `${config.file} has no [[nodes]] or [[db]] at or below ${disk}; its paths are: ${paths || 'none'}`,
    );
  }
  // The hosts of a cluster often have the same mount points, and the mark of another host's node would be refused.
  const hosts = [...new Set(there.map((directory) => directory.host))];
  const guesses = [hosts.filter((one) => one === config.host), hosts.filter(isLocalAddress), hosts];
  const [chosen] =
    (host === undefined ? guesses : [hosts.filter((one) => one === host)]).find(
      ({ length }) => length === 1,
    ) ?? [];
  if (chosen === undefined)
    throw new UsageError(
      `say with -node-host which host this is; ${config.file} has ${disk} on ${hosts.join(', ')}`,
    );
  return there.filter((directory) => directory.host === chosen);
}

/**
 * Returns whether the directory is empty or missing, and false if it has a mark.
 * @throws UsageError if it can't be used
 */
async function needsMark(directory: DataDirectory, disk: string): Promise<boolean> {
  const found = await probe(directory, { write: false });
  if ('volume' in found) return false;
  if (found !== noMark) throw new UsageError(`${directory.path} can't be used: ${found.reason}`);
  // The path may be that of the directory itself, which a new disk doesn't have yet.
  const mountPoint = resolve(directory.path) === disk ? dirname(disk) : disk;
  if ((await namesIn(mountPoint)) === undefined)
    throw new UsageError(`${mountPoint} doesn't exist; mount the new disk there, or create the folder`);
  const names = (await namesIn(directory.path))?.filter((name) => name !== 'lost+found') ?? [];
  if (names.length === 0) return true;
  throw new UsageError(
    `${directory.path} has no mark and isn't empty (${names.slice(0, 5).join(', ')}); nothing was changed`,
  );
}

/**
 * Refuses a path on the system disk if the host's other nodes have disks of their own. A mark below a mount point would let
 * s3d fill the system disk whenever that disk is missing.
 * @throws UsageError
 */
async function requireMounted(
  disk: string,
  { config, directories }: { readonly config: Config; readonly directories: readonly DataDirectory[] },
): Promise<void> {
  if (!(await isOnSystemDisk((await namesIn(disk)) === undefined ? dirname(disk) : disk))) return;
  const others = directoriesOf({ nodes: config.nodes, dbs: [] }).filter(
    ({ host, path }) => host === directories[0]?.host && !directories.some((one) => one.path === path),
  );
  for (const other of others) {
    if ('state' in (await probe(other, { write: false })) || (await isOnSystemDisk(other.path))) continue;
    throw new UsageError(
      `no disk is mounted at ${disk}: it is on the system disk, unlike ${other.path}; mount the new disk first, or add -system-disk if it belongs there`,
    );
  }
}

/** Returns the entries of a directory; undefined if it doesn't exist. */
async function namesIn(path: string): Promise<string[] | undefined> {
  try {
    return await readdir(path);
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return undefined;
    throw error;
  }
}

/**
 * Runs `mark` so that the directory belongs to the owner of `file`. Whoever has just mounted a disk is root, and s3d often
 * runs as another user.
 */
async function asOwnerOf(file: string, directory: string, mark: () => Promise<void>): Promise<void> {
  const { uid, gid } = await stat(file);
  await mark();
  if (process.getuid?.() !== 0 || uid === 0) return;
  const names = (await readdir(directory)).filter((name) => name !== 'lost+found');
  for (const path of [directory, ...names.map((name) => join(directory, name))]) await lchown(path, uid, gid);
}
