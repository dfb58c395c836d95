import { formatAddress } from '../../base/http/address.ts';
import type { Peer, PeerState } from '../../transport/transport.ts';
import type { DbAddress } from './db_address.ts';

/** A connection that can be closed. */
type ClosablePeer = Peer & { close(): Promise<void> };

/** Connections to the other replicas, by slot (their `id` in the configuration). Includes those that joined later. */
export class PeerSet {
  readonly bySlot = new Map<number, ClosablePeer>();
  readonly #addresses = new Map<number, DbAddress>();
  readonly #self: number;
  readonly #dial: (address: DbAddress) => ClosablePeer;

  constructor(self: DbAddress, dial: (address: DbAddress) => ClosablePeer) {
    this.#self = self.id;
    this.#dial = dial;
    this.#addresses.set(self.id, self);
  }

  /** Connects to a replica that is new or has a new address. */
  set(address: DbAddress): void {
    if (address.id === this.#self) return;
    const known = this.#addresses.get(address.id);
    this.#addresses.set(address.id, address);
    if (
      known?.host === address.host &&
      known.raftPort === address.raftPort &&
      known.certifiedAs === address.certifiedAs
    )
      return;
    void this.bySlot.get(address.id)?.close();
    this.bySlot.set(address.id, this.#dial(address));
  }

  /** Closes the connection to a replica and forgets its address. */
  remove(slot: number): void {
    if (slot === this.#self) return;
    void this.bySlot.get(slot)?.close();
    this.bySlot.delete(slot);
    this.#addresses.delete(slot);
  }

  addressOf(slot: number): DbAddress | undefined {
    return this.#addresses.get(slot);
  }

  /** Names a replica in messages, with the address at which this one connects to it. */
  nameOf(slot: number): string {
    const address = this.#addresses.get(slot);
    if (address === undefined) return `db ${slot}`;
    return `db ${slot} at ${formatAddress({ host: address.host, port: address.raftPort })}`;
  }

  stateOf(slot: number): PeerState {
    return this.bySlot.get(slot)?.state ?? 'down';
  }

  async close(): Promise<void> {
    await Promise.all([...this.bySlot.values()].map((peer) => peer.close()));
  }
}
