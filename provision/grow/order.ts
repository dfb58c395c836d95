/** `s3d disk add` for a store of the filesystem backend, which takes new disks at its next start. */
import { realpath, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { replaceFile } from '../../base/files/durable_files.ts';
import { filesNode } from '../../backend/files_node.ts';
import { checkNewDisk } from '../../server/cluster/disk_changes/new_disk.ts';
import { hasFilesystemStore } from '../../server/config/backend.ts';
import type { Config } from '../../server/config/config.ts';
import {
  grownFilePath,
  orderFilePath,
  readGrowthOrder,
  type GrowthOrder,
} from '../../server/config/converted.ts';
import { giveFile, ownerToGiveTo } from '../../server/disks/owners.ts';
import { inTime } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { checkDistinct } from '../plan/lists.ts';
import { readNode } from '../plan/survey.ts';
import { foldersOnDisk, ownFolder } from '../plan/store_plan.ts';
import { requireConvertible } from './convert.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { isThere } from '../../base/files/is_there.ts';
import { loadClusterSecret } from '../../server/certificates/cluster_secret.ts';
import { makeRecipients, recipientsFile, recipientsText } from '../../server/recovery_file/recipients.ts';
import { hasArgon2 } from '../../server/recovery_file/slots.ts';
import { isExampleKey } from '../../auth/example_keys.ts';
import type { Roles } from '../../server/config/roles.ts';
import { isNodeOf } from '../../server/disks/directories.ts';
import { hasCode } from '../../base/system_errors.ts';

/** Length of the secrets that `s3d init` makes. A shorter one may be guessed, so it doesn't open the recovery files. */
const randomSecretLength = 40;

/**
 * Checks the disks, and records them beside those of earlier calls.
 * @returns warnings
 * @throws UsageError
 */
export async function orderGrowth(config: Config, disks: GrowthOrder): Promise<string[]> {
  const { base_path: basePath } = config;
  if (!hasFilesystemStore(config.metadata.path))
    throw new UsageError(`${config.metadata.path} has no store yet; start s3d once, and run this again`);
  requireConvertible(config);
  const earlier = (await readGrowthOrder(basePath)).filter(
    (one) => !disks.some(({ path }) => path === one.path),
  );
  const order = [...earlier, ...disks];
  const warnings = await checkOrder(basePath, order);
  const content = `${JSON.stringify(order)}\n`;
  if (!isStoreOfServer(basePath)) warnings.push(...(await noteGrowth(config, content)));
  await writeOwnFile(config, { file: orderFilePath(basePath), content });
  return warnings;
}

/** Lets the next start with the config of a host convert the store, which takes no disk then. */
export function orderConversion(config: Config): Promise<void> {
  return writeOwnFile(config, { file: orderFilePath(config.base_path), content: '[]\n' });
}

/**
 * Makes the recovery key with which the other disks bring back the secrets of the first. Returns undefined if the store
 * has one, or has its secrets on each disk anyway, as with `s3d server`.
 */
export async function addRecoveryKey(config: Config): Promise<string | undefined> {
  const file = recipientsFile(config);
  if (isStoreOfServer(config.base_path) || (await isThere(file))) return undefined;
  const secret = await loadClusterSecret(config.cluster.secret_file);
  const admins = config.auth.filter(
    ({ admin, access_key_id: accessKeyId, secret_access_key: secretAccessKey }) =>
      admin &&
      hasArgon2() &&
      secretAccessKey.length >= randomSecretLength &&
      !isExampleKey({ accessKeyId, secretAccessKey }),
  );
  const { recoveryKey, recipients } = await makeRecipients(secret, { admins, madeMs: Date.now() });
  await writeOwnFile(config, { file, content: recipientsText(recipients, secret) });
  return recoveryKey;
}

/** Returns a warning if the config's folder is read-only. */
async function noteGrowth(config: Config, content: string): Promise<string[]> {
  const file = grownFilePath(config);
  try {
    await writeOwnFile(config, { file, content });
    return [];
  } catch (error) {
    if (!hasCode(error, 'EACCES', 'EPERM', 'EROFS')) throw error;
    return [
      `${file} can't be made; copy ${orderFilePath(config.base_path)} there, or else s3d makes an empty store if ${config.base_path} is lost`,
    ];
  }
}

async function writeOwnFile(
  config: Config,
  { file, content }: Record<'file' | 'content', string>,
): Promise<void> {
  const temporary = `${file}.tmp`;
  // The command may run as root, so it must not write through a link that it finds there.
  await rm(temporary, { force: true });
  await replaceFile(file, { temporary, content, isExclusive: true });
  const owner = await ownerToGiveTo(config);
  if (owner !== undefined) await giveFile(file, owner);
}

/**
 * Returns the disks that the start adds. If one can't be used now, it returns none and says why, because the store
 * must serve all the same.
 */
export async function dueOrder(basePath: string, say: (line: string) => void): Promise<GrowthOrder> {
  try {
    const order = await readGrowthOrder(basePath);
    await refuseOldCopy(basePath, order);
    await checkOrder(basePath, order);
    return order;
  } catch (error) {
    if (error instanceof OutgrownError) throw error;
    say(postponed(basePath, error));
    return [];
  }
}

class OutgrownError extends UsageError {}

/** @throws UsageError if the store of a config has grown, and its first folder is lost, not mounted, or an old copy */
export async function refuseOutgrown(config: Config): Promise<void> {
  const { base_path: basePath } = config;
  const file = grownFilePath(config);
  if (!(await isThere(file))) return;
  if (!hasFilesystemStore(config.metadata.path))
    throw new UsageError(
      `${basePath} has no store, but it had one with further disks. Mount its disk; if that is lost, run 's3d recover -disks' with the others. To begin again, remove ${file}`,
      { kind: 'unavailable' },
    );
  await refuseOldCopy(basePath, await readGrowthOrder(basePath, file));
}

/**
 * For a folder that isn't converted. Only the disks of the order can tell whether it is a copy from before they joined.
 * @throws OutgrownError if one of them has a shard node, or if none is there and unused
 */
async function refuseOldCopy(basePath: string, order: GrowthOrder): Promise<void> {
  const isOfServer = isStoreOfServer(basePath);
  const files = `${orderFilePath(basePath)}${isOfServer ? '' : " and the config's file .grown"}`;
  const stamps = await Promise.allSettled(
    order.map(({ path }) =>
      inTime(path, readNode(join(path, isOfServer ? ownFolder : '', foldersOnDisk.node))),
    ),
  );
  const used = order.filter((_, at) => stamps[at]?.status === 'fulfilled' && stamps[at].value !== undefined);
  if (used.length === 0) {
    const checks = await Promise.allSettled(order.map((disk) => checkOrder(basePath, [disk])));
    const [problem, ...more] = checks.flatMap((check) =>
      check.status === 'rejected' ? messageOf(check.reason) : [],
    );
    if (problem === undefined || more.length + 1 < order.length) return;
    throw new OutgrownError(
      `no disk of 's3d disk add' can be used (${problem}), so it is unknown whether ${basePath} is a copy from before the store grew; mount them. If they have never joined, you can remove ${files} instead`,
      { kind: 'unavailable' },
    );
  }
  const paths = used.map(({ path }) => path).join(', ');
  const advice = isOfServer ? 'name them on the line too' : "run 's3d recover -disks' with them";
  throw new OutgrownError(
    `${basePath} is probably a copy from before the store grew, because ${paths} of 's3d disk add' have shards; ${advice}. If they belong to another store, remove ${files}`,
  );
}

/** Returns the warning for an order that a start can't carry out. */
export function postponed(basePath: string, error: unknown): string {
  return `warning: the disks of 's3d disk add' are not added: ${messageOf(error)}. Correct that and restart s3d, or remove ${orderFilePath(basePath)}`;
}

async function checkOrder(basePath: string, order: GrowthOrder): Promise<string[]> {
  const working = [{ role: 'node', id: filesNode, host: '', path: basePath, requiresMark: false }] as const;
  const warnings: string[] = [];
  for (const { path, system_disk: allowsSystemDisk } of order) {
    const folder = isStoreOfServer(basePath) ? join(path, ownFolder) : path;
    const checked = await inTime(path, checkNewDisk(path, { folder, working, allowsSystemDisk }));
    if (checked.stamp !== undefined) throw new UsageError(`${path} is a disk of another store`);
    warnings.push(...checked.warnings);
  }
  checkDistinct(await Promise.all(order.map(({ path }) => realpath(path))), 'disk add');
  return warnings;
}

/** Removes the order once the process runs all its disks. From then on, `s3d disk add` needs no restart. */
export async function endOrder(basePath: string, { nodes }: Pick<Roles, 'nodes'>): Promise<void> {
  const order = await readGrowthOrder(basePath);
  const hasJoined = (path: string): boolean => nodes.some((node) => isNodeOf(path, node.path));
  if (order.length > 0 && order.every(({ path }) => hasJoined(path))) await rm(orderFilePath(basePath));
}

/** Returns whether `s3d server` keeps this store. Otherwise it has a config file. */
export function isStoreOfServer(basePath: string): boolean {
  return basename(basePath) === ownFolder;
}
