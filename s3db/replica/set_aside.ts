import { mkdir, readdir, readFile, rename, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { createDirectories } from '../../base/files/create_directories.ts';
import { replaceFile, syncDirectory, writeSynced } from '../../base/files/durable_files.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { NumberedDirectories } from '../state/numbered_directories.ts';
import {
  IdentityDamagedError,
  identityFile,
  isClusterId,
  loadIdentity,
  mintIdentity,
  saveIdentity,
  type JoinsOnly,
  type ReplicaIdentity,
} from './replica_identity.ts';
import { stateDirectories } from '../state/state_directory.ts';

/**
 * Quarantines the damaged data of a replica. The data is never used again, but it is kept for inspection: it moves to
 * `damaged-<number>/` inside the replica's directory, and the replica starts again with a new ID. Once the replica is a
 * voter again, only the newest two of these directories are kept. The file `damaged.json` marks a quarantine that is
 * due or under way; it is moved last.
 *
 * The data of a cluster that a recovery has replaced is never deleted, because it may have writes that the recovery lacks.
 */
const markerName = 'damaged.json';
const asideDirectories = new NumberedDirectories('damaged');
const keptDirectories = 2;
const markerFormat = 1;

export interface Damage {
  /** Number of the quarantine directory. */
  readonly number: number;
  readonly reason: string;
  /** ID of the cluster that has replaced the one of this data. */
  readonly supersededBy?: string | undefined;
}

/**
 * Marks the directory as damaged, durably, so that the next start does not use it. If it is marked already, the first
 * reason stays.
 */
export async function noteDamage(
  directory: string,
  reason: string,
  nowMs: number,
  supersededBy?: string,
): Promise<Damage> {
  const noted = await notedDamage(directory);
  if (noted !== undefined) return noted;
  const number = ((await asideDirectories.numbers(directory)).at(-1) ?? 0) + 1;
  const text = JSON.stringify({
    format: markerFormat,
    number,
    reason,
    supersededBy,
    time: new Date(nowMs).toISOString(),
  });
  await replaceFile(join(directory, markerName), {
    temporary: join(directory, `${markerName}.tmp`),
    content: `${text}\n`,
  });
  return { number, reason, supersededBy };
}

/** Returns the recorded damage; undefined if there is none. */
export async function notedDamage(directory: string): Promise<Damage | undefined> {
  const text = await unlessMissing(readFile(join(directory, markerName), 'utf8'));
  if (text === undefined) return undefined;
  try {
    const { number, reason, supersededBy } = JSON.parse(text) as Partial<Record<keyof Damage, unknown>>;
    if (Number.isSafeInteger(number) && typeof reason === 'string')
      return { number: Number(number), reason, ...(isClusterId(supersededBy) ? { supersededBy } : {}) };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  const number = ((await asideDirectories.numbers(directory)).at(-1) ?? 0) + 1;
  return { number, reason: 'damaged.json, which says what was damaged, is damaged too' };
}

/**
 * Moves the contents of the directory to quarantine and creates a new identity. With it, the replica may join its
 * former cluster, but never found one. Must be called again after a crash. Resolves with the quarantine directory.
 */
export async function setAside(directory: string, slot: number, damage: Damage): Promise<string> {
  const aside = asideDirectories.path(directory, damage.number);
  await removeUnfilled(directory, damage.number);
  await createDirectories(aside);
  if (!(await hasNewIdentity(directory, slot, damage.number))) {
    const { supersededBy: clusterId } = damage;
    const joinsOnly = clusterId === undefined ? await formerCluster(directory, slot) : { clusterId };
    for (const entry of await readdir(directory)) {
      if (entry === markerName || entry === 'lost+found' || asideDirectories.has(entry)) continue;
      // Move the identity last: its cluster must be known until the new identity is saved.
      if (entry !== identityFile) await rename(join(directory, entry), join(aside, entry));
    }
    await copyIdentity(directory, aside);
    await syncDirectory(aside);
    const minted = mintIdentity(slot, { joinsOnly, setAside: damage.number });
    await saveIdentity(directory, minted);
  }
  await rename(join(directory, markerName), join(aside, markerName));
  await syncDirectory(aside);
  await syncDirectory(directory);
  return aside;
}

/**
 * Deletes all quarantine directories except the newest two. Call this when the replica is a voter again, because then
 * it has everything that its cluster has.
 */
export async function removeOutlived(directory: string): Promise<void> {
  await remove(directory, (await removable(directory)).slice(0, -keptDirectories));
}

/** Returns the quarantine directories with the data of a cluster that a recovery has replaced. */
export async function replacedCopies(directory: string, slot: number): Promise<string[]> {
  const paths = (await asideDirectories.numbers(directory)).map((one) =>
    asideDirectories.path(directory, one),
  );
  const found: string[] = [];
  for (const path of paths) {
    const successor = (await notedDamage(path))?.supersededBy;
    const own = successor === undefined ? undefined : (await identityOf(path, slot))?.cluster?.id;
    if (own !== undefined && own !== successor) found.push(path);
  }
  return found;
}

/** Returns whether a directory is a quarantine whose data was replaced rather than damaged. */
export function isReplacedCopy(directory: string, { supersededBy }: Damage): boolean {
  return supersededBy !== undefined && asideDirectories.has(basename(directory));
}

/** Quarantines only the state. Call this if the log can rebuild it completely. */
export async function setStateAside(directory: string): Promise<string> {
  const number = ((await asideDirectories.numbers(directory)).at(-1) ?? 0) + 1;
  await removeUnfilled(directory, number);
  const aside = asideDirectories.path(directory, number);
  await mkdir(aside);
  for (const entry of await readdir(directory)) {
    if (stateDirectories.has(entry)) await rename(join(directory, entry), join(aside, entry));
  }
  await syncDirectory(aside);
  await syncDirectory(directory);
  return aside;
}

/** Whether the directory already contains the new identity that replaces the quarantined one. */
async function hasNewIdentity(directory: string, slot: number, number: number): Promise<boolean> {
  const identity = await identityOf(directory, slot);
  return identity?.setAside === number;
}

/** Returns the cluster that the replica belonged to; undefined if it never had one and may still found one. */
async function formerCluster(directory: string, slot: number): Promise<JoinsOnly | undefined> {
  const identity = await identityOf(directory, slot);
  if (identity === undefined) return { clusterId: undefined };
  return identity.cluster === undefined ? identity.joinsOnly : { clusterId: identity.cluster.id };
}

async function identityOf(directory: string, slot: number): Promise<ReplicaIdentity | undefined> {
  try {
    return await loadIdentity(directory, slot, { mint: false });
  } catch (error) {
    if (error instanceof IdentityDamagedError) return undefined;
    throw error;
  }
}

/** Copies the identity to quarantine. The original stays, so that saving the new identity replaces it atomically. */
async function copyIdentity(directory: string, aside: string): Promise<void> {
  const text = await unlessMissing(readFile(join(directory, identityFile)));
  if (text === undefined) return;
  await writeSynced(join(aside, identityFile), text);
}

/**
 * Deletes all quarantine directories except the oldest three, before the next one is filled. These include the data of
 * the last replica that was a voter, which may exist nowhere else: `removeOutlived` has kept at most two older
 * directories. Later directories are from replicas that never became voters.
 */
async function removeUnfilled(directory: string, next: number): Promise<void> {
  const others = (await removable(directory)).filter((number) => number !== next);
  await remove(directory, others.slice(keptDirectories + 1));
}

async function removable(directory: string): Promise<number[]> {
  const numbers = await asideDirectories.numbers(directory);
  const notes = await Promise.all(numbers.map((one) => notedDamage(asideDirectories.path(directory, one))));
  return numbers.filter((_, at) => notes[at]?.supersededBy === undefined);
}

async function remove(directory: string, numbers: readonly number[]): Promise<void> {
  for (const number of numbers) {
    await rm(asideDirectories.path(directory, number), { recursive: true, force: true });
  }
}
