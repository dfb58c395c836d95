import { realpath, stat } from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { DirectoryLockedError } from '../../base/level/lock_holder.ts';
import { hasCode, isNoDescriptor, isNoSpace, unlessMissing } from '../../base/system_errors.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { hasSeeds } from '../../server/config/discovery.ts';
import { withEmbeddedDatabase } from '../../server/config/embedded_database.ts';
import { parseFlags } from '../../server/config/flags.ts';
import { isLocalAddress } from '../../server/config/roles.ts';
import { diskFolder } from '../../server/disks/directories.ts';
import { UsageError } from '../../server/errors.ts';
import type { RecoveryFile } from '../../server/recovery_file/sealed_file.ts';
import type { ShardStorage } from '../../shards/shard_storage.ts';
import { ShardStore } from '../../shards/store/shard_store.ts';
import { isInside } from '../plan/lists.ts';
import { asideInfix, findDisks, joinFound, type FoundDisks, type Place } from './find_disks.ts';
import { readHostFiles, readRecoveryFiles, survivingConfig, type HostFiles } from './host_files.ts';
import { OptionError, type RecoverOptions } from './options.ts';
import { ownMembers, type StorePlan } from '../plan/store_plan.ts';

/** Shard node of this host or of another one. A recovery only reads from it. */
export interface SurvivingNode {
  readonly id: number;
  readonly storage: Pick<ShardStorage, 'scan' | 'get' | 'mark'>;
}

/** The surviving disks and files of this host. */
export interface Host extends HostFiles {
  /** Which host of a cluster this is. Undefined if it has the whole store. */
  readonly name: string | undefined;
  readonly found: FoundDisks;
  /** The nodes stay open until `close`, which keeps s3d and a second recovery away from them. */
  readonly nodes: readonly { readonly id: number; readonly storage: ShardStorage }[];
  close(): Promise<void>;
}

/**
 * Finds the disks, the config and the secret, and opens the shard nodes.
 * @throws UsageError if s3d runs, or if the disks aren't of one store
 */
export async function openHost(options: RecoverOptions): Promise<Host> {
  const { warn } = options.reporter;
  const { disks: listed } = options;
  const disks = listed?.map((disk) => resolve(disk)) ?? [];
  const surviving = await survivingConfig(options);
  if (surviving === undefined && listed === undefined)
    throw new OptionError('there is no config here, so name the surviving disks with -disks');
  const first = await findDisks(
    surviving !== undefined && listed === undefined
      ? placesOf(surviving, options.nodeHost)
      : disks.map((path) => ({ path })),
  );
  if (first.nodes.length + first.replicas.length === 0 && surviving === undefined) throw nothingOn(first);
  const recoveryFiles = await readRecoveryFiles(first, warn);
  requireOneStore(first, recoveryFiles);
  const files = await readHostFiles(options, { config: surviving, files: recoveryFiles });
  const own = { path: files.config.cluster.secret_file, clusterId: files.clusterId };
  requireOneStore(first, [own, ...recoveryFiles]);
  const config = withEmbeddedDatabase(parseFlags([], {}), { ...files.config, backend: 'distributed' });
  const name = hostName(options.nodeHost, { ...files, config, found: first });
  // s3d will use what lies at the config's paths, so that counts even if the operator has not named it.
  const all = joinFound([first, await findDisks(placesOf(config, name))]);
  requireOneStore(all, [own]);
  const nodes = all.nodes.filter(({ stamp }) => config.released_nodes?.includes(stamp.nodeId) !== true);
  const found = { ...all, nodes };
  if (name === undefined && nodes.length === 0) throw nothingOn(found);
  await requireUsable(found, { config, name });
  for (const { path, reason } of found.failed) warn(`${path} is left out: ${reason}`);
  for (const disk of disks)
    if (!(await hasAny(disk, found)))
      warn(`${disk} has nothing that this store uses; unless its disk was removed, check that it is mounted`);
  return { ...files, config, name, ...(await openNodes(options, found)) };
}

/** @throws UsageError if the error doesn't mean that a directory is lost, so that going on without it would be wrong */
export function refuseUnlessLost(error: unknown): void {
  if (error instanceof DirectoryLockedError)
    throw new UsageError(`stop s3d before a recovery: ${error.message}`, { kind: 'refused', cause: error });
  if (isNoDescriptor(error) || isNoSpace(error) || hasCode(error, 'EACCES', 'ENOMEM'))
    throw new UsageError(`${messageOf(error)}; correct this, and run the command again`, {
      kind: 'unavailable',
      cause: error,
    });
}

function placesOf(config: StorePlan, name: string | undefined): Place[] {
  const beside = (path: string, own: string): Place => ({
    path: dirname(path),
    includes: (folder) => folder === own || folder.startsWith(own + asideInfix),
  });
  const nodes = ownMembers(config.nodes, name);
  return [
    ...[...nodes, ...ownMembers(config.db, name)].map(({ path }) => beside(path, basename(path))),
    // A replica may have moved to a node's disk since the recovery file was written.
    ...nodes.map(({ path }): Place => ({
      path: diskFolder(path),
      includes: (folder) => /^db(?:-\d)?(?:\.before-|$)/.test(folder),
    })),
  ];
}

function hostName(
  given: string | undefined,
  { config, sealed, found }: HostFiles & Pick<Host, 'found'>,
): string | undefined {
  const hosts = [...new Set([...config.nodes, ...config.db].map(({ host }) => host))];
  if (given !== undefined && !hosts.includes(given))
    throw new OptionError(`-node-host: the config has only the hosts ${hosts.join(', ')}`);
  if (hosts.length === 1 && !hasSeeds(config)) return undefined;
  if (given !== undefined || sealed !== undefined) return given ?? sealed?.host ?? undefined;
  const [only, another] = new Set(
    [
      ...config.nodes.filter(({ id }) => found.nodes.some(({ stamp }) => stamp.nodeId === id)),
      ...config.db.filter(({ id }) => found.replicas.some(({ slot }) => slot === id)),
    ].map(({ host }) => host),
  );
  if (only !== undefined && another === undefined) return only;
  if (another !== undefined && hosts.every(isLocalAddress) && !hasSeeds(config)) return undefined;
  throw new OptionError(`say with -node-host which of ${hosts.join(', ')} this is`);
}

function requireOneStore(
  { nodes }: FoundDisks,
  files: readonly Pick<RecoveryFile, 'path' | 'clusterId'>[],
): void {
  const all = [...files, ...nodes.map(({ path, stamp }) => ({ path, clusterId: stamp.clusterId }))];
  const other = all.find(({ clusterId }) => clusterId !== all[0]?.clusterId);
  if (other === undefined) return;
  throw new UsageError(
    `${other.path} belongs to another store than ${all[0]?.path}; unmount a disk that doesn't belong here and leave it out of -disks, or move the folder away if it lies in an empty mount point, or give another -config and -base-path`,
    { kind: 'refused' },
  );
}

async function requireUsable(
  found: FoundDisks,
  { config, name }: Pick<Host, 'config' | 'name'>,
): Promise<void> {
  const refusal = (message: string): UsageError => new UsageError(message, { kind: 'refused' });
  for (const { path, stamp } of found.nodes) {
    const twin = found.nodes.find((other) => other.path !== path && other.stamp.nodeId === stamp.nodeId);
    if (twin !== undefined)
      throw refusal(
        `${path} and ${twin.path} both hold shard node ${stamp.nodeId}; unmount the one that was replaced or copied`,
      );
    if (!ownMembers(config.nodes, name).some(({ id }) => id === stamp.nodeId))
      throw refusal(
        `${path} holds shard node ${stamp.nodeId}, which ${config.file} doesn't put on this host; leave the disk out if it was removed, or give -secret-file to get back the list of added disks`,
      );
  }
  for (const { path } of [...found.nodes, ...found.replicas]) {
    const { uid } = await stat(path);
    if (process.getuid?.() === 0 && uid !== 0)
      throw refusal(
        `${path} belongs to user ${uid}, who couldn't use the files that root writes; run this as the user of s3d, who must own the disks' folders`,
      );
  }
}

function nothingOn({ failed }: FoundDisks): UsageError {
  const lines = failed.map(({ path, reason }) => `${path} can't be used: ${reason}`);
  const advice = 'no shards were found; mount the disks, and give their mount points with -disks';
  return new UsageError([...lines, advice].join('\n'), { kind: 'not_found' });
}

async function hasAny(disk: string, { nodes, replicas, failed }: FoundDisks): Promise<boolean> {
  if (failed.some(({ path }) => isInside(path, disk))) return true;
  const real = (await unlessMissing(realpath(disk))) ?? disk;
  return [...nodes, ...replicas].some(({ path }) => isInside(path, real));
}

async function openNodes(
  { reporter }: RecoverOptions,
  found: FoundDisks,
): Promise<Pick<Host, 'found' | 'nodes' | 'close'>> {
  const nodes: { readonly id: number; readonly storage: ShardStore }[] = [];
  const errors: { readonly path: string; readonly error: unknown }[] = [];
  const close = async (): Promise<void> => {
    await Promise.all(nodes.map(({ storage }) => storage.close()));
  };
  await Promise.all(
    found.nodes.map(async ({ path, stamp }) => {
      const onReindex = (): void => reporter.progress('rebuilding the index of a disk');
      try {
        const storage = await ShardStore.open({ directory: path, stamp, mustExist: true, onReindex });
        nodes.push({ id: stamp.nodeId, storage });
      } catch (error) {
        errors.push({ path, error });
      }
    }),
  );
  try {
    for (const { error } of errors) refuseUnlessLost(error);
  } catch (error) {
    await close();
    throw error;
  }
  const failed = errors.map(({ path, error }) => ({ path, reason: messageOf(error) }));
  for (const { path, reason } of failed) reporter.warn(`${path} is left out: ${reason}`);
  const working = found.nodes.filter(({ stamp }) => nodes.some(({ id }) => id === stamp.nodeId));
  return { nodes, close, found: { ...found, nodes: working, failed: [...found.failed, ...failed] } };
}
