import { given } from '../../base/given.ts';
import { jsonFields } from '../../base/parsing/json_fields.ts';
import { asBuffer } from '../key_bytes.ts';
import { announcedAddress, type DbAddress } from './db_address.ts';

/** Row in which the leader publishes the replica list. */
export const replicaListRow = { table: 's3db-replicas', key: new TextEncoder().encode('list') } as const;

/** Entry of the replica list. */
export interface ListedReplica extends DbAddress {
  readonly readReplica: boolean;
  readonly voter: boolean;
  /** Whether the address comes from an announcement, and not from the leader's configuration file. */
  readonly announced: boolean;
  /** Replica ID in decimal. Null for a replica that was announced and has not joined yet. */
  readonly incarnation: string | null;
}

/**
 * The replicas of a cluster with their addresses. The list only says where to connect: votes and commits are counted by
 * the configuration in the Raft log.
 */
export interface ReplicaList {
  readonly format: 1;
  readonly cluster: string;
  /** IDs of the clusters from which this one was recovered. */
  readonly former: readonly string[];
  /** Grows with each change. */
  readonly version: number;
  readonly replicas: readonly ListedReplica[];
  /** Slots that have left the cluster. Configuration files may still name them. */
  readonly left: readonly number[];
}

/** Returns whether `list` replaces `known`. Of two lists of unrelated clusters, neither is newer. */
export function isNewer(list: ReplicaList, known: ReplicaList | undefined): boolean {
  if (known === undefined) return true;
  return list.cluster === known.cluster ? list.version > known.version : list.former.includes(known.cluster);
}

/**
 * Returns the replicas of the list, and the configured ones that have not left, sorted by ID. An announced address takes
 * precedence over the configuration. Other addresses do not, so that a cluster can be moved by changing its files.
 */
export function currentReplicas(
  configured: readonly DbAddress[],
  list: ReplicaList | undefined,
): DbAddress[] {
  const remaining = configured.filter(({ id }) => list?.left.includes(id) !== true);
  const replicas = new Map(remaining.map((address) => [address.id, address]));
  for (const listed of list?.replicas ?? []) {
    const { id, host, port, raftPort, certifiedAs } = listed.announced
      ? announcedAddress(listed, remaining)
      : (replicas.get(listed.id) ?? listed);
    replicas.set(id, {
      id,
      host,
      port,
      raftPort,
      readReplica: listed.readReplica,
      ...given({ certifiedAs }),
    });
  }
  return [...replicas.values()].sort((a, b) => a.id - b.id);
}

/** Returns the entry of a slot. */
export function listedReplica(list: ReplicaList | undefined, slot: number): ListedReplica | undefined {
  return list?.replicas.find(({ id }) => id === slot);
}

/** Decodes the row or the file. Returns undefined if it is damaged or has an unknown format. */
export function decodeReplicaList(bytes: Uint8Array): ReplicaList | undefined {
  return replicaListFromJson(jsonFields(asBuffer(bytes)));
}

/** Returns the value if it is a replica list of a known format. */
export function replicaListFromJson(json: unknown): ReplicaList | undefined {
  const { format, cluster, former, version, replicas, left } = fieldsOf(json);
  const isValid =
    format === 1 &&
    isText(cluster) &&
    isArrayOf(former, isText) &&
    isPositive(version) &&
    isArrayOf(replicas, isListedReplica) &&
    isArrayOf(left, isPositive);
  return isValid ? (json as ReplicaList) : undefined;
}

function isListedReplica(json: unknown): boolean {
  const {
    id,
    host,
    port,
    raftPort,
    readReplica,
    voter,
    announced,
    incarnation,
    certifiedAs = 0,
  } = fieldsOf(json);
  return (
    isText(host) &&
    Number.isSafeInteger(certifiedAs) &&
    [id, port, raftPort].every(isPositive) &&
    [readReplica, voter, announced].every((value) => typeof value === 'boolean') &&
    (incarnation === null || (isText(incarnation) && /^\d{1,20}$/.test(incarnation)))
  );
}

function fieldsOf(json: unknown): Readonly<Record<string, unknown>> {
  return typeof json === 'object' && json !== null ? (json as Record<string, unknown>) : {};
}

function isArrayOf(value: unknown, holds: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.every(holds);
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value !== '';
}

function isPositive(value: unknown): boolean {
  return Number.isSafeInteger(value) && Number(value) > 0;
}
