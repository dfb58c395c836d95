import { dialPeer } from '../../transport/peer.ts';
import type { Peer } from '../../transport/transport.ts';
import { AddressBook } from '../cluster/address_book.ts';
import { greet, type Greeting } from '../cluster/bootstrap.ts';
import type { ClusterReplica } from '../cluster/cluster_replica.ts';
import { certifiedPeer, type DbAddress } from '../cluster/db_address.ts';
import { peerIdOf, type SlotHolders } from '../cluster/peer_links.ts';
import { PeerSet } from '../cluster/peer_set.ts';
import type { ReplicaList } from '../cluster/replica_list.ts';
import { allAddresses } from './configured_replicas.ts';
import type { S3dbServerOptions } from './server_options.ts';

/** The replica that keeps the contacts. Its state is read by functions, because joining and a quarantine replace it. */
interface OwnReplica {
  /** Aborts when the replica closes. */
  readonly signal: AbortSignal;
  readonly clusterId: () => string | undefined;
  readonly members: () => SlotHolders;
  /** Returns undefined until the replica takes part in its cluster. */
  readonly member: () => ClusterReplica | undefined;
  readonly greeting: () => Greeting;
  readonly onGreeting: (greeting: Greeting) => void;
  readonly onFailure: (error: unknown) => void;
}

/** Keeps a replica connected to the others in its address book, and greets them. */
export class PeerContacts {
  readonly book: AddressBook;
  readonly peers: PeerSet;
  readonly #options: S3dbServerOptions;
  readonly #replica: OwnReplica;
  /** CA by which other replicas are verified. Each new connection to them reads it. */
  readonly #authority: { ca: string | Buffer };
  /** Peers that did not answer a greeting. They are greeted again later. */
  readonly #ungreeted = new Set<Peer>();
  /** Connections on which a replica of this cluster has answered. */
  readonly #confirmed = new WeakSet<Peer>();
  /** Version of the replica list that was last sent to the peers. */
  #spreadVersion = 0;

  constructor(options: S3dbServerOptions, replica: OwnReplica) {
    this.#options = options;
    this.#replica = replica;
    this.#authority = { ca: options.tls.ca };
    this.book = new AddressBook({
      configured: allAddresses(options),
      hints: options.discovery?.hints ?? [],
      clusterId: replica.clusterId,
    });
    const { id, host, port, raftPort } = options;
    this.peers = new PeerSet({ id, host, port, raftPort }, (address) => this.#dial(address));
  }

  /**
   * Connects to the replicas of the address book; each new connection begins with a greeting. Disconnects from the
   * others, unless they are still members.
   */
  connect(): void {
    if (this.#replica.signal.aborted || this.#hasLeft()) return;
    const known = this.book.addresses();
    for (const address of known.values()) this.peers.set(address);
    for (const slot of [...this.peers.bySlot.keys()]) {
      if (!known.has(slot) && !this.#isMember(slot)) this.peers.remove(slot);
    }
  }

  /** Takes a replica list, if it is a newer one of this replica's cluster. */
  learn(list: ReplicaList): void {
    if (this.book.hear(list)) this.connect();
  }

  /** Learns the slots of members that this replica has never met. The leader also tells its peers about a new list. */
  follow(list: ReplicaList): void {
    const removed = this.#replica.member()?.driver.status().configuration.removed ?? [];
    for (const { id: slot, incarnation } of list.replicas) {
      if (incarnation !== null)
        this.#replica.members().learn({ slot, replicaId: BigInt(incarnation) }, removed);
    }
    const leads = this.#replica.member()?.driver.status().role === 'leader';
    if (!leads || list.version === this.#spreadVersion) return;
    this.#spreadVersion = list.version;
    for (const peer of this.peers.bySlot.values()) this.#ungreeted.add(peer);
  }

  greetAll(): void {
    for (const peer of this.peers.bySlot.values()) this.#greet(peer);
  }

  /** Greets the peers in these slots, and those that are still owed a greeting. */
  greetAgain(slots: Iterable<number>): void {
    const ungreeted = new Set(this.#ungreeted);
    this.#ungreeted.clear();
    for (const slot of slots) {
      const peer = this.peers.bySlot.get(slot);
      if (peer !== undefined) ungreeted.add(peer);
    }
    for (const peer of ungreeted) if (peer.state === 'up') this.#greet(peer);
  }

  /** Whether the address is this replica's own, or one at which a replica of this cluster has answered. */
  isConfirmed({ id, host, raftPort }: DbAddress): boolean {
    const dialed = this.peers.addressOf(id);
    if (dialed?.host !== host || dialed.raftPort !== raftPort) return false;
    const peer = this.peers.bySlot.get(id);
    return id === this.#options.id || (peer !== undefined && this.#confirmed.has(peer));
  }

  /** Sets the CA for the connections that are made from now on. */
  trust(ca: string | Buffer): void {
    this.#authority.ca = ca;
  }

  /**
   * Whether this replica was removed while it ran. It then seeks no contact: a greeting would be refused and end the
   * process, which may also run a gateway.
   */
  #hasLeft(): boolean {
    return this.#replica.member() !== undefined && this.book.list?.left.includes(this.#options.id) === true;
  }

  #isMember(slot: number): boolean {
    const configuration = this.#replica.member()?.driver.status().configuration;
    const holder = this.#replica.members().holderOf(slot);
    if (configuration === undefined || holder === undefined) return false;
    return [...configuration.voters, ...configuration.learners].includes(holder);
  }

  #greet(peer: Peer): void {
    greet(peer, this.#replica.greeting(), this.#replica.signal).then(
      (greeting) => {
        if (greeting?.cluster?.id === this.#replica.clusterId()) this.#confirmed.add(peer);
        if (greeting !== undefined) this.#replica.onGreeting(greeting);
        else this.#ungreeted.add(peer);
      },
      (error: unknown) => this.#replica.onFailure(error),
    );
  }

  #dial(address: DbAddress): ReturnType<typeof dialPeer> {
    const { id, transport, logger } = this.#options;
    return dialPeer({
      ...transport,
      self: peerIdOf(id),
      peer: peerIdOf(address.id),
      certifiedAs: certifiedPeer(address),
      host: address.host,
      port: address.raftPort,
      tls: this.#authority,
      logger,
      onState: (state) => {
        if (state === 'down') this.#replica.member()?.peerDown(address.id);
        const peer = this.peers.bySlot.get(address.id);
        // The new connection may lead to a new process, with another replica ID or another version.
        if (state === 'up' && peer !== undefined && this.#replica.member() !== undefined && !this.#hasLeft())
          this.#greet(peer);
      },
    });
  }
}
