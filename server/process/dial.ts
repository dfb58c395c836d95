import { randomUUID } from 'node:crypto';
import type { Member } from '../../backend/distributed/members/members.ts';
import { withinProcess } from '../../transport/drivers/in_process.ts';
import type { Driver } from '../../transport/driver.ts';
import { selectDriver, type DriverName } from '../../transport/drivers/select.ts';
import { dialPeer, type DialedPeer } from '../../transport/peer.ts';
import type { PeerState } from '../../transport/transport.ts';
import type { ProcessContext } from './context.ts';
import type { TrustedAuthority } from './trusted_authority.ts';

/** A server limits the lanes of each name, so the gateway threads of a cluster can't share one. */
const threadName = `gateway-${randomUUID()}`;

/** Port of a shard node or replica. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** ID of the process that must answer, such as `node-2` or `db-1`. Its certificate must prove this ID. */
  readonly peer: string;
  /** Name in the host's certificate, if that lacks `peer`. */
  readonly certifiedAs?: string | undefined;
}

/** Process to connect to, and how. */
interface Dialed extends Endpoint {
  readonly driver: DriverName | Driver;
  readonly authority: TrustedAuthority;
  /** Gives the connection a name of its own, because a server limits the lanes of each name. */
  readonly purpose?: 'repair';
  readonly onState: (state: PeerState) => void;
}

/** @param beside the node whose certificate it uses, if it has none of its own */
export function nodeEndpoint(node: Pick<Member, 'id' | 'host' | 'port'>, beside?: number): Endpoint {
  const { id, host, port } = node;
  return { host, port, peer: `node-${id}`, certifiedAs: `node-${beside ?? id}` };
}

/** Returns a driver that stays within the process where it can, and counts the traffic that doesn't. */
export function processDriver({ meters, ownServers }: ProcessContext, chosen: DriverName | Driver): Driver {
  const network = meters?.traffic.metered(chosen) ?? selectDriver(chosen);
  return ownServers === undefined ? network : withinProcess(network, ownServers);
}

/** Connects to another process of the cluster. The cluster's secret authenticates both sides. */
export function dial(context: ProcessContext, dialed: Dialed): DialedPeer {
  const { roles, identity, logger, mainThread } = context;
  const { authority, purpose, ...place } = dialed;
  const [own] = roles.nodes;
  const gateway = mainThread === undefined ? 'gateway' : threadName;
  const name = own === undefined ? gateway : `node-${own.id}`;
  return dialPeer({
    ...place,
    driver: processDriver(context, place.driver),
    self: purpose === undefined ? name : `${name}-${purpose}`,
    clusterId: identity.clusterId,
    secret: identity.secret,
    // Each new connection reads the CA from this object, which changes on SIGHUP.
    tls: authority,
    logger,
  });
}
