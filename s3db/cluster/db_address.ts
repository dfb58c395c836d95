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

/**
 * Returns the address of a replica that was announced. It goes before the configuration, which may be old, except where
 * a machine has got a name: only a replica's own host lists it with `certifiedAs`, and 127.0.0.1 serves no other host.
 */
export function announcedAddress(announced: DbAddress, configured: readonly DbAddress[]): DbAddress {
  const own = configured.find(({ id }) => id === announced.id);
  if (own === undefined || own.certifiedAs !== announced.certifiedAs) return announced;
  const hasGotName = announced.host === '127.0.0.1' && own.raftPort === announced.raftPort;
  if (own.certifiedAs === undefined && !hasGotName) return announced;
  return { ...announced, host: own.host, port: own.port, raftPort: own.raftPort };
}

/** Returns the peer that the replica's certificate must name. */
export function certifiedPeer({ id, certifiedAs }: Pick<DbAddress, 'id' | 'certifiedAs'>): string {
  return certifiedAs === undefined ? `db-${id}` : `node-${certifiedAs}`;
}
