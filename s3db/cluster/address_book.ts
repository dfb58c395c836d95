import { isDeepStrictEqual } from 'node:util';
import type { LogIndex } from '../raft/types.ts';
import type { StateMachine } from '../state/state_machine.ts';
import { Announcements } from './announced_replicas.ts';
import { announcedAddress, type DbAddress } from './db_address.ts';
import {
  currentReplicas,
  decodeReplicaList,
  isNewer,
  listedReplica,
  replicaListRow,
  type ReplicaList,
} from './replica_list.ts';

interface AddressBookOptions {
  /** Replicas of the configuration, including this one. */
  readonly configured: readonly DbAddress[];
  /** Replicas to try until a replica list is known. */
  readonly hints: readonly DbAddress[];
  /** Returns the ID of this replica's cluster; undefined until it belongs to one. */
  readonly clusterId: () => string | undefined;
}

/**
 * What one replica knows about the addresses and roles of all replicas: from its configuration, its state, and the
 * greetings of others. It needs the greetings because it cannot receive the log from a leader whose address it lacks.
 */
export class AddressBook {
  readonly #options: AddressBookOptions;
  readonly #announcements = new Announcements();
  #announced: readonly DbAddress[] = [];
  #row: Uint8Array | undefined;
  #stored: ReplicaList | undefined;
  #heard: ReplicaList | undefined;
  #readAt: { readonly state: StateMachine; readonly index: LogIndex } | undefined;

  constructor(options: AddressBookOptions) {
    this.#options = options;
  }

  /** Newest known list of this replica's cluster. */
  get list(): ReplicaList | undefined {
    const stored = this.#ofOwnCluster(this.#stored);
    const heard = this.#ofOwnCluster(this.#heard);
    return heard !== undefined && isNewer(heard, stored) ? heard : stored;
  }

  /** The list in this replica's state, and its bytes. After a recovery, it is that of the former cluster at first. */
  get stored(): { readonly list: ReplicaList | undefined; readonly row: Uint8Array | undefined } {
    return { list: this.#stored, row: this.#row };
  }

  /** Reads the announcements and the list, unless the state is unchanged. */
  async read(state: StateMachine): Promise<void> {
    const { index } = state.applied;
    const isKnown = (): boolean => this.#readAt?.state === state && this.#readAt.index >= index;
    if (isKnown()) return;
    const announced = await this.#announcements.read(state);
    const row = await state.get(replicaListRow.table, replicaListRow.key);
    // A later call may have finished first.
    if (isKnown()) return;
    this.#readAt = { state, index };
    this.#announced = announced;
    this.#row = row;
    this.#stored = row === undefined ? undefined : decodeReplicaList(row);
  }

  /** Takes the list of another replica if it is newer. Returns whether it was. */
  hear(list: ReplicaList): boolean {
    if (this.#ofOwnCluster(list) === undefined || !isNewer(list, this.list)) return false;
    this.#heard = list;
    return true;
  }

  /** Returns the addresses by slot. Configured replicas stay when they have left, because they may join again. */
  addresses(): ReadonlyMap<number, DbAddress> {
    const { configured, hints } = this.#options;
    const list = this.list ?? this.#stored;
    const listed = currentReplicas(configured, list);
    const isStateBehind = list !== this.#stored;
    const announced = this.#announced.map((address) => announcedAddress(address, configured));
    const byPrecedence = [
      ...(list === undefined ? hints : []),
      ...configured,
      ...(isStateBehind ? [...announced, ...listed] : [...listed, ...announced]),
    ];
    return new Map(byPrecedence.map((address) => [address.id, address]));
  }

  /** Returns the new addresses of announced replicas whose rows still have their former ones. */
  renamed(): DbAddress[] {
    return this.#announced.flatMap((stored) => {
      const address = announcedAddress(stored, this.#options.configured);
      return isDeepStrictEqual(address, stored) ? [] : [address];
    });
  }

  isAnnounced(slot: number): boolean {
    return this.#announced.some(({ id }) => id === slot);
  }

  /**
   * Whether the slot is that of a read replica. The list keeps this role when the key disappears from a configuration
   * file. Only an announcement overrides the file.
   */
  isReadReplica(slot: number): boolean {
    if (listedReplica(this.list ?? this.#stored, slot)?.readReplica === true) return true;
    const address = [...this.#announced, ...this.#options.configured].find(({ id }) => id === slot);
    return address?.readReplica === true;
  }

  #ofOwnCluster(list: ReplicaList | undefined): ReplicaList | undefined {
    const own = this.#options.clusterId();
    return own === undefined || list?.cluster === own ? list : undefined;
  }
}
