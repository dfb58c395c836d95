import { takesShards, type Member, type MemberSet } from '../../backend/distributed/members/members.ts';
import { unchanging } from '../../backend/distributed/placement/member_lists.ts';
import type { ShardNode } from '../../backend/distributed/ports.ts';
import { systemClock } from '../../base/time/clock.ts';
import type { DialedPeer } from '../../transport/peer.ts';
import { ShardClient } from '../../shards/shard_client.ts';
import { StoreClosedError } from '../../shards/errors.ts';
import type { ShardStorage } from '../../shards/shard_storage.ts';
import type { Nearby } from '../disks/in_service.ts';
import type { ProcessContext } from '../process/context.ts';
import { tracedStorage } from '../process/tracing/traced_ports.ts';
import { dial, nodeEndpoint } from '../process/dial.ts';
import type { NearbyNode } from '../shard_host/own_node.ts';
import { repairDriver, transportDriver } from '../process/transport_driver.ts';
import { trustedAuthority, type TrustedAuthority } from '../process/trusted_authority.ts';
import { PeerOnDemand } from './peer_on_demand.ts';

/**
 * Deadline for the transfer of a whole shard. It is long because a slow client may delay an upload. If a node makes no
 * progress, the data store aborts the transfer earlier.
 */
const shardCallMs = 600_000;

/** Connection to a shard node in another process. */
interface Connection {
  readonly address: string;
  readonly peer: DialedPeer;
  readonly backgroundPeer: PeerOnDemand | undefined;
  readonly storage: ShardClient;
}

/**
 * Shard nodes with their current connections. Follows changes of the members: connects to new ones, reconnects if an
 * address changed, and disconnects from removed ones.
 */
export class LiveNodes {
  readonly #context: ProcessContext;
  readonly #own: Nearby<NearbyNode>;
  readonly #authority: TrustedAuthority;
  readonly #connections = new Map<number, Connection>();
  #nodes: readonly ShardNode[] = [];
  #set: MemberSet | undefined;

  private constructor(
    context: ProcessContext,
    parts: { readonly own: Nearby<NearbyNode>; readonly authority: TrustedAuthority },
  ) {
    this.#context = context;
    this.#own = parts.own;
    this.#authority = parts.authority;
  }

  static async open(context: ProcessContext, own: Nearby<NearbyNode>): Promise<LiveNodes> {
    const authority = await trustedAuthority(context, 'shard nodes');
    const nodes = new LiveNodes(context, { own, authority });
    context.shutdown.add('connections to shard nodes', () => nodes.close());
    return nodes;
  }

  /** All shard nodes of the cluster except removed ones. */
  get members(): readonly ShardNode[] {
    return this.#nodes;
  }

  /** Connections to the members in other processes. */
  get peers(): readonly DialedPeer[] {
    return [...this.#connections.values()].map(({ peer }) => peer);
  }

  /** Version of the member set that `members` shows. */
  get version(): number {
    return this.#set?.version ?? 0;
  }

  /** Switches to a new member set, and to its erasure code. */
  follow(set: MemberSet): void {
    const present = set.members.filter((member) => member.state !== 'removed');
    for (const [id, connection] of this.#connections) {
      const member = present.find((candidate) => candidate.id === id);
      if (member !== undefined && !this.#own.ids.includes(id) && addressOf(member) === connection.address)
        continue;
      this.#connections.delete(id);
      void this.#close(connection);
    }
    const nodes = present.map((member) => ({
      ...this.#node(member),
      set: member.set,
      zone: member.zone,
      rack: member.rack,
      setSize: set.setSize,
      isBalanced: set.isBalanced,
    }));
    this.#nodes = unchanging(nodes);
    this.#context.settings.code = set.codes?.current ?? this.#context.config.rs;
    this.#set = set;
  }

  /** Takes over that a member has become one of this process's own nodes. */
  followOwn(): void {
    const isDialed = this.#own.ids.some((id) => this.#connections.has(id));
    if (isDialed && this.#set !== undefined) this.follow(this.#set);
  }

  async close(): Promise<void> {
    const connections = [...this.#connections.values()];
    this.#connections.clear();
    await Promise.all(connections.map((connection) => this.#close(connection)));
  }

  #node(member: Member): ShardNode {
    const { id, host, weight } = member;
    const shown = { id, host, weight, emptying: !takesShards(member) };
    if (this.#own.ids.includes(id)) {
      const store = (): NearbyNode['store'] | undefined => this.#own.current.get(id)?.store;
      const storage = currentStorage(store);
      return {
        ...shown,
        isLocal: true,
        storage: this.#context.tracer === undefined ? storage : tracedStorage(storage, id),
        state: () => (isWorking(store()) ? 'up' : 'down'),
        cachedBlocks: () => (isWorking(store()) ? store()?.cachedBlocks : undefined),
      };
    }
    const { peer, storage } = this.#connections.get(id) ?? this.#dial(member);
    return { ...shown, storage, state: () => peer.state, protocol: () => peer.via };
  }

  #dial(member: Member): Connection {
    const { logger, config } = this.#context;
    const place = { ...nodeEndpoint(member, member.certifiedAs), authority: this.#authority };
    const peer = dial(this.#context, {
      ...place,
      driver: transportDriver(config),
      onState: (state) => logger.info({ node: member.id, state }, 'shard node changed its state'),
    });
    const driver = repairDriver(config);
    const backgroundPeer =
      driver &&
      new PeerOnDemand({
        // The first connection alone decides whether the node is up.
        dial: () => dial(this.#context, { ...place, driver, purpose: 'repair', onState: () => undefined }),
        idleMs: shardCallMs,
        clock: systemClock,
        onCloseError: (err) => logger.warn({ err, peer: peer.id }, 'a connection did not close cleanly'),
      });
    const connection = {
      address: addressOf(member),
      peer,
      backgroundPeer,
      storage: new ShardClient(peer, { deadlineMs: shardCallMs, backgroundPeer }),
    };
    this.#connections.set(member.id, connection);
    return connection;
  }

  async #close(connection: Connection): Promise<void> {
    try {
      await Promise.all([connection.peer.close(), connection.backgroundPeer?.close()]);
    } catch (error) {
      this.#context.logger.warn(
        { err: error, peer: connection.peer.id },
        'a connection did not close cleanly',
      );
    }
  }
}

/** Returns a storage that passes each call to the store that is open at the time. A node gets a new one when its disk returns. */
function currentStorage(store: () => ShardStorage | undefined): ShardStorage {
  const closed = (): Promise<never> => Promise.reject(new StoreClosedError());
  return {
    put: (...args) => store()?.put(...args) ?? closed(),
    get: (...args) => store()?.get(...args) ?? closed(),
    stat: (...args) => store()?.stat(...args) ?? closed(),
    delete: (...args) => store()?.delete(...args) ?? closed(),
    scan: (...args) => store()?.scan(...args) ?? closed(),
    scanRecent: (...args) => store()?.scanRecent(...args) ?? closed(),
    usage: () => store()?.usage() ?? closed(),
    mark: (...args) => store()?.mark(...args) ?? closed(),
    background: {
      put: (...args) => store()?.background.put(...args) ?? closed(),
      get: (...args) => store()?.background.get(...args) ?? closed(),
      statMany: (...args) => store()?.background.statMany(...args) ?? closed(),
      getMany: (...args) => store()?.background.getMany(...args) ?? closed(),
      putMany: (...args) => store()?.background.putMany(...args) ?? closed(),
      scanLog: (...args) => store()?.background.scanLog(...args) ?? closed(),
    },
  };
}

function isWorking(store: NearbyNode['store'] | undefined): boolean {
  return store !== undefined && store.failure === undefined;
}

function addressOf(member: Member): string {
  return `${member.host}:${member.port}/${member.certifiedAs ?? member.id}`;
}
