import { makeDirectory } from '../../base/files/durable_directories.ts';
import { given } from '../../base/given.ts';
import { createHash, randomBytes } from 'node:crypto';
import { access, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile } from '../../base/files/durable_files.ts';
import type { ReplicaId } from '../raft/types.ts';
import { stateDirectories } from '../state/state_directory.ts';
import { hasCode } from '../../base/system_errors.ts';

/** A replica ID and its slot, which is the `id` of its `[[db]]` section in the configuration. */
export interface SlotHolder {
  readonly slot: number;
  readonly replicaId: ReplicaId;
}

/** The cluster that a replica belongs to, as fixed when the cluster was founded. */
export interface ClusterIdentity {
  /** Cluster ID: 16 bytes in hex. */
  readonly id: string;
  /** The first voters of the cluster. */
  readonly founders: readonly SlotHolder[];
  /**
   * Earlier IDs of the cluster. It gets a new ID when its majority is lost for good and it is recovered from one
   * replica.
   */
  readonly former: readonly string[];
}

/** Restricts a replica that replaces a damaged one: it may join the cluster of that replica, but never found one. */
export interface JoinsOnly {
  /** ID of the cluster to join; undefined if it is not known, because the old identity was lost. */
  readonly clusterId: string | undefined;
}

/**
 * Identity of a replica: a random ID that is created with its directory, and its cluster once it belongs to one. If the
 * directory is lost, so is the identity. So an empty replica can never vote under the ID of the replica that it
 * replaces.
 */
export interface ReplicaIdentity {
  readonly replicaId: ReplicaId;
  readonly slot: number;
  readonly cluster: ClusterIdentity | undefined;
  /** Known replica IDs with their slots. If a slot has several, the last one is its current replica. */
  readonly members: readonly SlotHolder[];
  /**
   * Restriction of a replica that replaces a damaged one. Undefined for all others, and once the replica belongs to a
   * cluster.
   */
  readonly joinsOnly: JoinsOnly | undefined;
  /** Number of the `damaged-` directory with the data of the replica that this one replaces. */
  readonly setAside: number | undefined;
}

/** Thrown when the identity cannot be read, or is missing although there is a log or a state. */
export class IdentityDamagedError extends Error {
  override readonly name = 'IdentityDamagedError';
}

/** The part of a `[[db]]` that must be the same in the configuration of all replicas. */
interface ConfiguredReplica {
  readonly id: number;
  readonly host: string;
  readonly raftPort: number;
}

export const identityFile = 'identity.json';
const format = 1;

/**
 * Reads the identity from the directory. Creates one if the directory is empty.
 * @throws IdentityDamagedError; Error if the directory belongs to another slot
 */
export async function loadIdentity(
  directory: string,
  slot: number,
  options: { readonly mint: boolean } = { mint: true },
): Promise<ReplicaIdentity> {
  await makeDirectory(directory);
  const path = join(directory, identityFile);
  let text: string;
  try {
    text = await readFile(path, 'utf8');
  } catch (error) {
    if (!hasCode(error, 'ENOENT')) throw error;
    const names = await readdir(directory);
    if (!options.mint || names.some((name) => name === 'log' || stateDirectories.has(name))) {
      throw new IdentityDamagedError(`${path} is gone`);
    }
    const minted = mintIdentity(slot);
    await saveIdentity(directory, minted);
    return minted;
  }
  const identity = parseIdentity(text, path);
  if (identity.slot !== slot) {
    throw new Error(
      `${path} belongs to db ${identity.slot}, not to db ${slot}: each [[db]] needs a path of its own`,
    );
  }
  return identity;
}

/**
 * Checks that the directory still has an identity. Call it before a file is created there: if the disk was unmounted, the
 * path leads to an empty mount point.
 * @throws the system's error
 */
export function requireIdentity(directory: string): Promise<void> {
  return access(join(directory, identityFile));
}

/** Creates an identity with a new random ID. */
export function mintIdentity(
  slot: number,
  place: { readonly joinsOnly: JoinsOnly | undefined; readonly setAside: number | undefined } = {
    joinsOnly: undefined,
    setAside: undefined,
  },
): ReplicaIdentity {
  return { replicaId: mintReplicaId(), slot, cluster: undefined, members: [], ...place };
}

/** Saves the identity atomically and durably. */
export async function saveIdentity(directory: string, identity: ReplicaIdentity): Promise<void> {
  const { replicaId, slot, cluster, members, joinsOnly, setAside } = identity;
  const body = JSON.stringify({
    format,
    replicaId: replicaId.toString(),
    slot,
    cluster: cluster === undefined ? null : clusterToJson(cluster),
    members: members.map(memberToJson),
    ...(joinsOnly === undefined ? {} : { joins: { cluster: joinsOnly.clusterId ?? null } }),
    ...given({ setAside }),
  });
  const path = join(directory, identityFile);
  await replaceFile(path, { temporary: `${path}.tmp`, content: `${body}\n${checksum(body)}\n` });
}

interface MemberJson {
  readonly slot: number;
  readonly replicaId: string;
}

export function memberToJson(member: SlotHolder): MemberJson {
  return { slot: member.slot, replicaId: member.replicaId.toString() };
}

/** Decodes a replica ID and its slot. Returns undefined if the JSON is invalid. */
export function memberFromJson(json: unknown): SlotHolder | undefined {
  if (typeof json !== 'object' || json === null || !('slot' in json) || !('replicaId' in json))
    return undefined;
  const { slot, replicaId } = json;
  if (!Number.isSafeInteger(slot) || typeof replicaId !== 'string' || !/^[1-9]\d{0,18}$/.test(replicaId)) {
    return undefined;
  }
  return { slot: Number(slot), replicaId: BigInt(replicaId) };
}

export function clusterToJson(cluster: ClusterIdentity): object {
  const { id, founders, former } = cluster;
  return { id, founders: founders.map(memberToJson), ...(former.length === 0 ? {} : { former }) };
}

/** Decodes the identity of a cluster. Returns undefined if the JSON is invalid. */
export function clusterFromJson(json: unknown): ClusterIdentity | undefined {
  if (typeof json !== 'object' || json === null || !('id' in json) || !('founders' in json)) return undefined;
  const { id, founders } = json;
  if (!isClusterId(id) || !Array.isArray(founders)) return undefined;
  const former = 'former' in json && Array.isArray(json.former) ? json.former.filter(isClusterId) : [];
  const members = founders.map(memberFromJson).filter((member) => member !== undefined);
  if (members.length !== founders.length || members.length === 0) return undefined;
  return { id, founders: members, former };
}

/** Returns whether the cluster has this ID, or was recovered from the one that had it. */
export function continues(cluster: Pick<ClusterIdentity, 'id' | 'former'>, id: string): boolean {
  return cluster.id === id || cluster.former.includes(id);
}

export function isClusterId(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{32}$/.test(value);
}

/** Returns a SHA-256 digest of the replicas' IDs and addresses, to compare configurations. */
export function configurationDigest(replicas: readonly ConfiguredReplica[]): string {
  const sorted = replicas.toSorted((a, b) => a.id - b.id).map((r) => [r.id, r.host, r.raftPort]);
  return createHash('sha256').update(JSON.stringify(sorted)).digest('hex');
}

function parseIdentity(text: string, path: string): ReplicaIdentity {
  const damaged = (what: string): IdentityDamagedError => new IdentityDamagedError(`${path}: ${what}`);
  const [body = '', sum] = text.split('\n');
  if (sum !== checksum(body)) throw damaged('the checksum does not match');
  const json: unknown = JSON.parse(body);
  if (typeof json !== 'object' || json === null || !('format' in json)) throw damaged('not an identity');
  // The checksum is correct, so a newer version of s3d must have written the file.
  if (json.format !== format) throw new Error(`${path}: the format is not supported by this version`);
  const member = memberFromJson(json);
  if (member === undefined) throw damaged('not an identity');
  const cluster = 'cluster' in json && json.cluster !== null ? clusterFromJson(json.cluster) : undefined;
  if ('cluster' in json && json.cluster !== null && cluster === undefined) throw damaged('not a cluster');
  const members = 'members' in json && Array.isArray(json.members) ? json.members.map(memberFromJson) : [];
  return {
    ...member,
    cluster,
    members: members.filter((one) => one !== undefined),
    joinsOnly: joinsOnlyOf(json),
    setAside: 'setAside' in json && Number.isSafeInteger(json.setAside) ? Number(json.setAside) : undefined,
  };
}

function joinsOnlyOf(json: object): JoinsOnly | undefined {
  if (!('joins' in json) || typeof json.joins !== 'object' || json.joins === null) return undefined;
  const clusterId = 'cluster' in json.joins ? json.joins.cluster : undefined;
  return { clusterId: isClusterId(clusterId) ? clusterId : undefined };
}

/** Returns the checksum that follows the JSON line in `identity.json` and `peers.json`. */
export function checksum(body: string): string {
  return createHash('sha256').update(body).digest('hex').slice(0, 16);
}

function mintReplicaId(): ReplicaId {
  for (;;) {
    const id = randomBytes(8).readBigUInt64BE() & 0x7fff_ffff_ffff_ffffn;
    if (id !== 0n) return id;
  }
}
