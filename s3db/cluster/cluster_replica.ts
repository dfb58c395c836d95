import type { Admission } from '../../base/async/admission.ts';
import { given } from '../../base/given.ts';
import { randomUUID } from 'node:crypto';
import type { Handlers, Peer } from '../../transport/transport.ts';
import { turnOn } from '../state/cluster_rows.ts';
import { encodeBatch } from '../wire/command.ts';
import { CommandVersionGate } from './command_version_gate.ts';
import { patienceTicks, RaftDriver, type DriverTiming } from '../driver/driver.ts';
import type { ReplicaFailedError } from '../driver/driver_errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { AddressBook } from './address_book.ts';
import { followMethod, handOver, joinCluster, joinHandler, joinMethod } from './membership.ts';
import { freeSpaceOf } from '../../base/files/free_space.ts';
import { SpaceReclaim } from '../tables/space_reclaim.ts';
import { FollowerSpace } from './follower_space.ts';
import { diskHandler, diskMethod, peerHasRoom } from './disk_call.ts';
import { nodeClock } from '../driver/node_clock.ts';
import { PeerLinks, type SlotHolders } from './peer_links.ts';
import type { PeerSet } from './peer_set.ts';
import { PreferredLeader } from './preferred_leader.ts';
import type { LogEnd } from '../raft/return_check.ts';
import type { Entry, Message, ReplicaId } from '../raft/types.ts';
import { CopyPermit } from '../replica/copy_permit.ts';
import type { RowChanges } from '../tables/row_changes.ts';
import { Replica } from '../replica/replica.ts';
import type { ReplicaFiles, StartingPoint } from '../replica/replica_files.ts';
import type { SlotHolder } from '../replica/replica_identity.ts';
import { writeHandler, writeMethod } from '../replica/write_forwarding.ts';
import { mintRequestId } from '../request_id.ts';
import { Restore } from '../backup/restore.ts';
import type { Retention } from '../driver/log_retention.ts';
import { StateComparer, type ComparisonTiming } from '../state/state_comparer.ts';
import type { StateMachine } from '../state/state_machine.ts';
import { StateSize } from '../state/state_size.ts';

interface ClusterReplicaOptions {
  readonly identity: SlotHolder;
  readonly clusterId: Uint8Array;
  readonly files: Pick<ReplicaFiles, 'state' | 'storage'>;
  readonly start: StartingPoint;
  /**
   * Last entry of the most up-to-date log that other replicas reported when this one restarted; undefined if its own
   * log was at least as up to date.
   */
  readonly logToMatch: LogEnd | undefined;
  /** Called with each message from a peer, to remember the vote or acknowledgement in it. */
  readonly onMessage: (message: Message) => void;
  readonly onCommitted: (entries: readonly Entry[]) => void;
  readonly directory: string;
  readonly peers: PeerSet;
  readonly members: SlotHolders;
  readonly book: AddressBook;
  /** Whether this replica's own configuration makes it a read replica. */
  readonly readReplica: boolean;
  /** Called with the ID and slot of a replica that asks to join. */
  readonly onMember: (member: SlotHolder) => void;
  readonly logger: Logger;
  readonly onFatal: (error: ReplicaFailedError) => void;
  /**
   * Called when this replica starts as a voter or becomes one. To become one, it must have received all committed
   * entries.
   */
  readonly onVoter: () => void;
  /** Called when stored data of this replica is found to be damaged, or can't be reached. */
  readonly onDamage: (error: unknown) => void;
  readonly onSnapshot: (direction: 'sent' | 'received', ok: boolean) => void;
  readonly reserveBytes?: number;
  readonly signal: AbortSignal;
  readonly timing?: DriverTiming;
  readonly retention?: Retention;
  /** Slots (`id` in the configuration) of the replicas that should lead whenever they can. */
  readonly preferredLeaders: readonly number[];
  readonly preference?: { readonly settleMs: number; readonly pauseMs: number };
  readonly comparison?: ComparisonTiming;
  /** Lets a comparison of the replicas rest for the clients of this process. */
  readonly admission?: Admission | undefined;
  /** Wakes sleeping disks. A leader whose write has to wait for them would step down. */
  readonly wakeDisks?: (() => Promise<void> | undefined) | undefined;
  readonly rowChanges?: RowChanges;
}

const handOverTimeoutMs = 2000;
/** Log time for which leadership stays where an operator has transferred it, also if another leader is preferred. */
const choiceMs = 60 * 60_000;
/** Pause after the others were asked for free space and none had enough. */
const roomCheckMs = 10_000;
const taskTimeoutMs = 5000;

/** A replica that belongs to a cluster: the Raft driver, its connections to the peers, and reads and writes on top. */
export class ClusterReplica {
  readonly replica: Replica;
  readonly driver: RaftDriver;
  readonly state: StateMachine;
  readonly stateSize: StateSize;
  readonly restore: Restore;
  readonly comparer: StateComparer;
  readonly copyPermit: CopyPermit | undefined;
  readonly #options: ClusterReplicaOptions;
  readonly #links: PeerLinks;
  readonly #gate = new CommandVersionGate();
  readonly #preference: PreferredLeader;
  readonly #followerSpace: FollowerSpace;
  readonly #reclaim: SpaceReclaim;
  #joining: Promise<void> | undefined;
  #nextRoomCheckMs = 0;
  #periodicTasks: Promise<void> | undefined;

  private constructor(options: ClusterReplicaOptions) {
    const { identity, files, clusterId, peers, members, logger, timing, retention } = options;
    this.#options = options;
    this.#preference = new PreferredLeader(options.preference);
    this.state = files.state;
    this.stateSize = new StateSize(options.directory, logger);
    this.#links = new PeerLinks({
      clusterId,
      peers: peers.bySlot,
      members,
      logger,
      openSnapshot: () => files.state.openSnapshot((index) => this.driver.snapshotAt(index)),
      onDamage: options.onDamage,
      onSnapshot: options.onSnapshot,
      stage: (pieces) => files.state.stage(pieces),
      receive: (message) => {
        options.onMessage(message);
        this.driver.step(message);
      },
    });
    this.driver = new RaftDriver({
      id: identity.replicaId,
      recovered: options.start,
      ...(options.logToMatch === undefined
        ? {}
        : { logToMatch: { ...options.logToMatch, ticks: patienceTicks(timing) } }),
      storage: files.storage,
      state: files.state,
      network: this.#links,
      clock: nodeClock,
      random: Math.random,
      onFatal: options.onFatal,
      onCommitted: options.onCommitted,
      onChange: () => this.replica.changed(),
      beforeSending: () =>
        this.copyPermit?.follow(this.driver.status(), {
          refusesReads: files.state.cluster.restore !== undefined,
        }),
      ...given({ timing, retention }),
    });
    this.replica = new Replica({
      driver: this.driver,
      state: files.state,
      directory: options.directory,
      ...given({ reserveBytes: options.reserveBytes }),
      peerOf: (id) => this.#peerOf(id),
      onDiskError: options.onDamage,
      isMajorityFull: () => this.#followerSpace.isMajorityFull,
    });
    this.#followerSpace = new FollowerSpace((id) => this.#peerOf(id));
    this.#reclaim = this.#openReclaim();
    this.restore = new Restore(this.replica, files.state);
    this.comparer = this.#openComparer();
    // Last, because a replica that fails to open must not count as one of this process.
    if (options.rowChanges !== undefined) {
      files.state.countChanges(options.rowChanges);
      this.copyPermit = new CopyPermit(options.rowChanges, identity.replicaId);
    }
  }

  static start(options: ClusterReplicaOptions): ClusterReplica {
    const member = new ClusterReplica(options);
    member.driver.start();
    const { identity, peers, signal, logger } = options;
    const isVoter = (): boolean => member.driver.status().configuration.voters.includes(identity.replicaId);
    if (isVoter()) {
      if (options.readReplica) {
        logger.warn(
          { slot: identity.slot },
          'read_replica = true has no effect on a voter: it must leave and join again',
        );
      }
      options.onVoter();
    } else {
      member.#joining = joinCluster({
        self: identity,
        isReadReplica: () => options.readReplica || options.book.isReadReplica(identity.slot),
        commands: options.files.state.newestCommandVersion,
        driver: member.driver,
        peers: peers.bySlot,
        signal,
        logger,
      });
      member.#joining.then(
        () => {
          if (isVoter()) options.onVoter();
        },
        (error: unknown) => {
          logger.error(
            { error: String(error) },
            'this replica cannot join; its directory must be replaced by an empty one',
          );
        },
      );
    }
    return member;
  }

  handlers(): Handlers {
    const links = this.#links.handlers();
    const { members, peers, logger, onMember, files, book } = this.#options;
    const commandVersion = (): number => files.state.cluster.commandVersion;
    const isReadReplica = async (slot: number): Promise<boolean> => {
      await this.replica.readBarrier(taskTimeoutMs);
      await book.read(files.state);
      return book.isReadReplica(slot);
    };
    const joining = {
      driver: this.driver,
      members,
      peers: peers.bySlot,
      logger,
      commandVersion,
      isReadReplica,
    };
    return {
      calls: {
        ...links.calls,
        [writeMethod]: writeHandler((write, timeoutMs) =>
          this.replica.writeAsLeader(write, performance.now() + timeoutMs),
        ),
        [joinMethod]: joinHandler(joining, onMember),
        [followMethod]: joinHandler({ ...joining, onlyReadReplicas: true }, onMember),
        [diskMethod]: diskHandler(async () => ({
          freeBytes: await this.replica.freeBytes(),
          reserveBytes: this.replica.reserveBytes,
        })),
      },
      ...given({ notices: links.notices }),
    };
  }

  /**
   * Returns the time since the last contact with the holder of another slot, and the command version that it supports.
   */
  contactOf(slot: number): { readonly sinceMs: number | undefined; readonly commands: number | undefined } {
    const holder = this.#options.members.holderOf(slot);
    return {
      sinceMs: this.#links.sinceContactMs(slot),
      commands: holder === undefined ? undefined : this.#gate.versionOf(holder),
    };
  }

  isRetired(replicaId: ReplicaId): boolean {
    return this.driver.status().configuration.removed.includes(replicaId);
  }

  peerDown(slot: number): void {
    const holder = this.#options.members.holderOf(slot);
    if (holder === undefined) return;
    this.driver.unreachable(holder);
    this.#gate.forget(holder);
  }

  /** Records which command version a replica supports. */
  knowsCommands(replicaId: ReplicaId, version: number): void {
    this.#gate.report(replicaId, version);
  }

  /**
   * Runs the leader's periodic tasks. Must be called about twice a second.
   * @returns the slots whose replicas must be asked which commands they support
   */
  maintain(): readonly number[] {
    const { driver } = this;
    if (driver.failure !== undefined || this.#options.signal.aborted) return [];
    this.comparer.maintain();
    this.#followerSpace.maintain(driver.status());
    this.#reclaim.maintain();
    this.#periodicTasks ??= this.#runPeriodicTasks().finally(() => (this.#periodicTasks = undefined));
    const { state } = this.#options.files;
    const mayTurnOn = state.newestCommandVersion > state.cluster.commandVersion;
    if (!mayTurnOn || driver.status().role !== 'leader') return [];
    const slots = this.#gate.unheard(driver.status()).map((id) => this.#options.members.currentSlotOf(id));
    return slots.filter((slot) => slot !== undefined);
  }

  /** Runs the leader's periodic tasks one after the other, each with a deadline. */
  async #runPeriodicTasks(): Promise<void> {
    const { files, logger, members, peers, preferredLeaders } = this.#options;
    try {
      const freeBytes = await this.replica.freeBytes();
      const status = this.driver.status();
      const used = files.state.cluster.commandVersion;
      const version = this.#gate.next(status, { newest: files.state.newestCommandVersion, used });
      if (version !== undefined) {
        const body = encodeBatch(turnOn(version, used));
        const requestId = mintRequestId(this.replica.timeMs());
        const deadlineMs = performance.now() + taskTimeoutMs;
        const outcome = await this.replica.writeAsLeader({ body, requestId, isEssential: true }, deadlineMs);
        logger.info(
          { version, outcome: outcome.kind },
          'all members support newer commands: the cluster now uses them',
        );
      }
      if (freeBytes < this.replica.reserveBytes && status.role === 'leader') {
        await this.#leaveToOneWithRoom();
        return;
      }
      const { chosenLeader } = files.state.cluster;
      const isChosen =
        chosenLeader?.slot === this.#options.identity.slot &&
        this.replica.timeMs() - chosenLeader.chosenMs < choiceMs;
      if (isChosen) return;
      const connected = preferredLeaders.filter(
        (slot) => peers.stateOf(slot) === 'up' || members.holderOf(slot) === status.id,
      );
      const preferred = connected.map((slot) => members.holderOf(slot)).filter((id) => id !== undefined);
      const successor = this.#preference.choose(status, preferred, performance.now());
      if (successor !== undefined && (await this.#hasRoom(successor)) !== false) {
        const done = await handOver(this.driver, successor, handOverTimeoutMs);
        logger.info({ to: members.slotOf(successor), done }, 'leadership goes to the preferred replica');
      }
    } catch (error) {
      // Leadership has moved, or the disk is full. The next leader or the next run does the task.
      logger.debug({ error: String(error) }, 'a periodic task of the leader failed and will be retried');
    }
  }

  /** Transfers leadership to a voter whose disk has room, because this replica must refuse most writes. */
  async #leaveToOneWithRoom(): Promise<void> {
    if (performance.now() < this.#nextRoomCheckMs) return;
    for (const candidate of this.#successors()) {
      if ((await this.#hasRoom(candidate)) !== true) continue;
      const done = await handOver(this.driver, candidate, handOverTimeoutMs);
      const to = this.#options.members.slotOf(candidate);
      this.#options.logger.warn(
        { to, done },
        'this disk is nearly full: leadership goes to a replica with room',
      );
      if (done) return;
    }
    this.#nextRoomCheckMs = performance.now() + roomCheckMs;
  }

  /** Whether another replica's disk has room for writes; undefined if that is unknown. */
  #hasRoom(id: ReplicaId): Promise<boolean | undefined> {
    return peerHasRoom(this.#peerOf(id));
  }

  #peerOf(id: ReplicaId): Peer | undefined {
    const slot = this.#options.members.currentSlotOf(id);
    return slot === undefined ? undefined : this.#options.peers.bySlot.get(slot);
  }

  #openReclaim(): SpaceReclaim {
    const { directory, files, signal, logger } = this.#options;
    return new SpaceReclaim({
      space: async () => ({
        freeBytes: await freeSpaceOf(directory),
        reserveBytes: this.replica.reserveBytes,
      }),
      deletions: () => this.state.deletions,
      compactDeleted: (isWanted) => this.state.compactDeleted(isWanted),
      compact: async (isWanted) => {
        await files.storage.seal();
        await this.state.compact(isWanted);
        // An archiver needs the newest entries, and its archive would have a gap without them.
        if (!this.state.cluster.isArchived && !signal.aborted) await this.driver.compactNow();
      },
      signal,
      logger,
    });
  }

  /**
   * If this replica leads, transfers leadership to the most up-to-date other voter, so that a shutdown does not cost an
   * election timeout.
   */
  async handOver(): Promise<void> {
    if (this.driver.failure !== undefined) return;
    const [successor] = this.#successors();
    if (successor === undefined) return;
    const done = await handOver(this.driver, successor, handOverTimeoutMs);
    const slot = this.#options.members.slotOf(successor);
    this.#options.logger.info({ to: slot, done }, 'leadership is handed over');
  }

  async close(): Promise<void> {
    this.copyPermit?.leave();
    // A failure to join was already logged.
    await this.#joining?.catch(() => undefined);
    await this.#periodicTasks;
    await this.comparer.close();
    await this.driver.close();
  }

  #openComparer(): StateComparer {
    const { files, members, peers, logger, onDamage, comparison } = this.#options;
    const { state } = files;
    const comparer = new StateComparer({
      admission: this.#options.admission,
      wakeDisks: this.#options.wakeDisks,
      cluster: () => state.cluster,
      logTimeMs: () => state.applied.logTimeMs,
      status: () => this.driver.status(),
      othersAreUp: () => {
        const { configuration, id } = this.driver.status();
        const others = configuration.voters.filter((voter) => voter !== id);
        return others.every((voter) => peers.stateOf(members.currentSlotOf(voter) ?? 0) === 'up');
      },
      write: async (batch) => {
        const requestId = mintRequestId(this.replica.timeMs());
        const write = { body: encodeBatch(batch), requestId, isEssential: true };
        const outcome = await this.replica.write(write, taskTimeoutMs);
        if (outcome.kind !== 'applied') throw new Error(`the batch was not applied: ${outcome.kind}`);
      },
      logger,
      onDiffers: onDamage,
      newId: () => randomUUID(),
      ...given({ timing: comparison }),
    });
    state.watchComparisons((request, rows) => comparer.compare(request, rows));
    return comparer;
  }

  /** Returns the voters that could lead after this replica, the most up-to-date one first. */
  #successors(): ReplicaId[] {
    const { role, id, progress } = this.driver.status();
    if (role !== 'leader') return [];
    const { members, peers } = this.#options;
    const isUp = (replicaId: ReplicaId): boolean =>
      peers.stateOf(members.currentSlotOf(replicaId) ?? 0) === 'up';
    const others = progress.filter((one) => one.id !== id && !one.learner && one.live && isUp(one.id));
    // For equal match indexes, prefer a follower that has answered in the current check-quorum round.
    return others
      .toSorted((a, b) => b.match - a.match || Number(b.active) - Number(a.active))
      .map((one) => one.id);
  }
}
