/** Address of a replica, from a `[[db]]` section of the configuration. */
export interface DbAddress {
  readonly id: number;
  readonly host: string;
  /** Port of the REST API. */
  readonly port: number;
  readonly raftPort: number;
  /** Whether the replica is a read replica: a learner that is never promoted. Default false. */
  readonly readReplica?: boolean;
  /** ID of the shard node whose certificate the replica presents. A host that takes a replica over can't get a new one. */
  readonly certifiedAs?: number | undefined;
}

/** Returns the peer that the replica's certificate must name. */
export function certifiedPeer({ id, certifiedAs }: Pick<DbAddress, 'id' | 'certifiedAs'>): string {
  return certifiedAs === undefined ? `db-${id}` : `node-${certifiedAs}`;
}
