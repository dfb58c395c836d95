import { isDeepStrictEqual } from 'node:util';
import { given } from '../../base/given.ts';
import type { Logger } from '../../base/logger.ts';
import type { Configuration } from '../raft/types.ts';
import { isDamage } from '../replica/damage.ts';
import type { Replica } from '../replica/replica.ts';
import type { ClusterIdentity } from '../replica/replica_identity.ts';
import { mintRequestId } from '../request_id.ts';
import type { StateMachine } from '../state/state_machine.ts';
import { encodeBatch } from '../wire/command.ts';
import type { AddressBook } from './address_book.ts';
import { announcement } from './announced_replicas.ts';
import type { DbAddress } from './db_address.ts';
import type { SlotHolders } from './peer_links.ts';
import { listedReplica, replicaListRow, type ListedReplica, type ReplicaList } from './replica_list.ts';

interface ListPublisherOptions {
  readonly replica: Replica;
  readonly state: StateMachine;
  readonly cluster: ClusterIdentity;
  readonly book: AddressBook;
  readonly members: SlotHolders;
  /** Whether a replica of this cluster has answered at the address. */
  readonly isConfirmed: (address: DbAddress) => boolean;
  readonly logger: Logger;
}

const timeoutMs = 2000;
/** A write can lose against that of a concurrent call, which saw an older membership. */
const maxAttempts = 3;
/** Maximum number of slots in `left`. The oldest are forgotten first. */
const maxLeft = 1000;

/** Keeps the replica list in the database equal to the membership, while this replica leads. */
export class ListPublisher {
  readonly #options: ListPublisherOptions;

  constructor(options: ListPublisherOptions) {
    this.#options = options;
  }

  /**
   * Writes the list if it has changed. Must be called regularly, because a failed write is only logged.
   * @param options.afterChange the membership has just changed, which the state may not show yet
   * @throws if the state is damaged
   */
  async publish({ afterChange = false } = {}): Promise<void> {
    const { replica, state, book, logger } = this.#options;
    if (replica.status().role !== 'leader') return;
    try {
      await book.read(state);
      if (!afterChange && this.#changedList() === undefined) return;
      // A new leader may not have applied the latest announcements yet.
      await this.#readCommitted();
      for (let attempt = 0; attempt < maxAttempts; attempt++) {
        const list = this.#changedList();
        if (list === undefined) return;
        await this.#write(list);
        await this.#readCommitted();
      }
    } catch (error) {
      if (isDamage(error)) throw error;
      logger.debug({ error: String(error) }, 'the replica list was not written; the leader tries again');
    }
  }

  /** The write follows the configuration that it describes in the log, so it cannot be committed without it. */
  async #write(list: ReplicaList): Promise<void> {
    const { replica, book } = this.#options;
    const { row } = book.stored;
    // A later leader on another host has only these rows to go by.
    const renamed = book
      .renamed()
      .filter(({ id, host, raftPort }) =>
        list.replicas.some((one) => one.id === id && one.host === host && one.raftPort === raftPort),
      );
    const body = encodeBatch({
      conditions: [{ ...replicaListRow, ...(row === undefined ? { exists: false } : { equals: row }) }],
      operations: [
        { type: 'put', ...replicaListRow, value: Buffer.from(JSON.stringify(list)) },
        ...renamed.flatMap((address) => announcement(address).operations),
      ],
    });
    const write = { body, requestId: mintRequestId(replica.timeMs()), isEssential: true };
    await replica.writeAsLeader(write, performance.now() + timeoutMs);
  }

  /** A write is answered before the state shows it, so even the leader needs a barrier to read its own writes. */
  async #readCommitted(): Promise<void> {
    const { replica, state, book } = this.#options;
    await replica.readBarrier(timeoutMs);
    await book.read(state);
  }

  /** Returns the next version of the list; undefined if the stored one is correct. */
  #changedList(): ReplicaList | undefined {
    const { replica, cluster, book } = this.#options;
    const { configuration } = replica.status();
    const { list: stored } = book.stored;
    const replicas = [...book.addresses().values()]
      .map((address) => this.#entry(address, configuration))
      .filter((entry) => entry !== undefined)
      .sort((a, b) => a.id - b.id);
    const left = [...new Set([...(stored?.left ?? []), ...this.#vacatedSlots(configuration)])]
      .filter((slot) => !replicas.some(({ id }) => id === slot))
      .slice(-maxLeft);
    const version = stored?.version ?? 0;
    const list: ReplicaList = {
      format: 1,
      cluster: cluster.id,
      former: cluster.former,
      version,
      replicas,
      left,
    };
    return isDeepStrictEqual(list, stored) ? undefined : { ...list, version: version + 1 };
  }

  #entry(address: DbAddress, { voters, learners }: Configuration): ListedReplica | undefined {
    const { book, members, isConfirmed } = this.#options;
    const { id } = address;
    const member = [...voters, ...learners].find((replicaId) => members.slotOf(replicaId) === id);
    if (member === undefined && !book.isAnnounced(id)) return undefined;
    const incarnation = member?.toString() ?? null;
    const before = listedReplica(book.stored.list, id);
    // Clients follow the list. They must not be sent to a mistyped address, or to a replica of another cluster.
    const keepsAddress = member !== undefined && before?.incarnation === incarnation && !isConfirmed(address);
    const { host, port, raftPort, announced, certifiedAs } = keepsAddress
      ? before
      : { ...address, announced: book.isAnnounced(id) };
    const voter = member !== undefined && voters.includes(member);
    return {
      id,
      host,
      port,
      raftPort,
      readReplica: !voter && book.isReadReplica(id),
      voter,
      announced,
      incarnation,
      ...given({ certifiedAs }),
    };
  }

  /** Returns the slots of removed replicas. Returns none if a member's slot is unknown, because it may be one of them. */
  #vacatedSlots({ voters, learners, removed }: Configuration): number[] {
    const { members } = this.#options;
    if ([...voters, ...learners].some((id) => members.slotOf(id) === undefined)) return [];
    return removed.map((id) => members.slotOf(id)).filter((slot) => slot !== undefined);
  }
}
