import { Waiters } from '../../base/async/waiting.ts';
import type { Registry } from 'prom-client';
import { formatAddress } from '../../base/http/address.ts';
import type { LogFeed } from '../backup/archive/log_feed.ts';
import { backupStream } from '../backup/backup_stream.ts';
import type { ClusterReplica } from '../cluster/cluster_replica.ts';
import { encodeBatch } from '../wire/command.ts';
import { isEssential, type Batch, type ScanPage, type ScanRequest } from '../database.ts';
import { ReplicaFailedError } from '../driver/driver_errors.ts';
import { InvalidRequestError, UnavailableError } from '../errors.ts';
import { checkKey, checkTableName, validateBatch, ValueDamagedError } from '../tables/level_tables.ts';
import { changeMember, handOver } from '../cluster/membership.ts';
import { chooseLeader } from '../state/cluster_rows.ts';
import { announcedReplicas, announcement, withdrawal } from '../cluster/announced_replicas.ts';
import type { ReplicaMetrics } from './metrics.ts';
import type { SlotHolders } from '../cluster/peer_links.ts';
import type { ReplicaId } from '../raft/types.ts';
import { restoring } from '../replica/replica.ts';
import type { Restore } from '../backup/restore.ts';
import { mintRequestId } from '../request_id.ts';
import type { StateMachine } from '../state/state_machine.ts';
import type { Outcome } from '../tables/request_memory.ts';
import type { LaneService } from './lane_handlers.ts';
import type { DatabaseService, LeaderInfo, ReadRequest, StatusInfo } from './database_service.ts';
import type { AddressBook } from '../cluster/address_book.ts';
import { listedReplica } from '../cluster/replica_list.ts';
import type { DbAddress } from '../cluster/db_address.ts';

interface ReplicaServiceOptions {
  readonly self: DbAddress;
  readonly addressOf: (slot: number) => DbAddress | undefined;
  readonly members: () => SlotHolders;
  readonly book: AddressBook;
  /** Updates the replica list now, if this replica leads. */
  readonly publishList: () => Promise<void>;
  /** Returns the replica as a member of its cluster; undefined until it belongs to one. */
  readonly member: () => ClusterReplica | undefined;
  readonly onFatal: (error: ReplicaFailedError) => void;
  readonly status: (failure: ReplicaFailedError | undefined) => StatusInfo;
  readonly registry: Registry;
  readonly metrics: ReplicaMetrics;
}

const maxWaiting = 4096;
/** Maximum number of backups at the same time. Each one keeps a snapshot of the state. */
const maxBackups = 2;

/**
 * The database as served by one replica. Requests wait until the replica belongs to a cluster, and are refused once it
 * has failed.
 */
export class ReplicaService implements DatabaseService, LaneService {
  readonly #options: ReplicaServiceOptions;
  /** Requests that wait until this replica belongs to a cluster. */
  readonly #waiting = new Waiters();
  #failure: ReplicaFailedError | undefined;
  #backups = 0;
  readonly #archiveBases = { open: 0 };

  constructor(options: ReplicaServiceOptions) {
    this.#options = options;
  }

  /** Called when the replica belongs to a cluster. Wakes the requests that wait for that. */
  entered(): void {
    this.#waiting.wakeAll();
  }

  /** Marks the replica as failed. */
  fail(cause: unknown): void {
    if (this.#failure !== undefined) return;
    const text = cause instanceof Error ? cause.message : String(cause);
    this.#failure = new ReplicaFailedError(`the replica failed and must stop: ${text}`, { cause });
    this.#waiting.wakeAll();
    this.#options.onFatal(this.#failure);
  }

  async write(
    batch: Batch,
    request: { readonly requestId: Uint8Array; readonly timeoutMs: number },
  ): Promise<Outcome> {
    validateBatch(batch);
    return this.writeEncoded(batch, { ...request, body: encodeBatch(batch) });
  }

  async writeEncoded(
    batch: Batch,
    request: { readonly body: Uint8Array; readonly requestId: Uint8Array; readonly timeoutMs: number },
  ): Promise<Outcome> {
    const { body, requestId, timeoutMs } = request;
    const { metrics } = this.#options;
    const startMs = performance.now();
    try {
      const { member, leftMs } = await this.#member(timeoutMs);
      const write = { body, requestId, isEssential: isEssential(batch) };
      const outcome = await member.replica.write(write, leftMs);
      metrics.writeEnded(outcome.kind, performance.now() - startMs);
      return outcome;
    } catch (error) {
      metrics.writeEnded(error instanceof Error ? error.name : 'Error', performance.now() - startMs);
      throw error;
    }
  }

  async getMany(
    gets: readonly { readonly table: string; readonly key: Uint8Array }[],
    read: ReadRequest,
  ): Promise<readonly (Uint8Array | undefined)[]> {
    for (const { table, key } of gets) {
      checkTableName(table);
      checkKey(key);
    }
    return this.#read(read, (state) => state.getMany(gets));
  }

  async get(table: string, key: Uint8Array, read: ReadRequest): Promise<Uint8Array | undefined> {
    checkTableName(table);
    checkKey(key);
    return this.#read(read, (state) => state.get(table, key));
  }

  async scan(request: ScanRequest, read: ReadRequest): Promise<ScanPage> {
    checkTableName(request.table);
    return this.#read(read, (state) => state.scan(request));
  }

  async time(timeoutMs: number): Promise<number> {
    const { member, leftMs } = await this.#member(timeoutMs);
    this.#assertFilled(member, { stale: false });
    // Wait, because a replica that is behind would return an old time.
    await member.replica.readBarrier(leftMs);
    return member.replica.timeMs();
  }

  async leader(timeoutMs: number): Promise<LeaderInfo> {
    const { member, leftMs } = await this.#member(timeoutMs);
    const replicaId = await member.replica.leader(leftMs);
    const slot = this.#options.members().slotOf(replicaId);
    const address = slot === undefined ? undefined : this.#options.addressOf(slot);
    if (address === undefined)
      throw new UnavailableError('the leader is a replica that is missing in the configuration of this one');
    return { id: address.id, host: address.host, port: address.port, term: member.driver.status().term };
  }

  leaderAddress(): string | undefined {
    const leader = this.#options.member()?.driver.status().leader;
    if (leader === undefined || leader === 0n) return undefined;
    const slot = this.#options.members().slotOf(leader);
    const address = slot === undefined ? undefined : this.#options.addressOf(slot);
    return address === undefined ? undefined : formatAddress(address);
  }

  status(): StatusInfo {
    return this.#options.status(this.#failure);
  }

  async metrics(): Promise<{ readonly contentType: string; readonly text: string }> {
    const { registry } = this.#options;
    return { contentType: registry.contentType, text: await registry.metrics() };
  }

  healthy(): boolean {
    const member = this.#options.member();
    if (member === undefined || this.#failure !== undefined) return false;
    return member.driver.failure === undefined && member.driver.status().leader !== 0n;
  }

  async transfer(id: number, timeoutMs: number): Promise<void> {
    const { member, leftMs } = await this.#member(timeoutMs);
    const to = this.#replicaOf(id);
    const { driver } = member;
    if (driver.status().leader === to) return;
    this.#assertLeads(member);
    if (this.#options.book.isReadReplica(id) && !this.#isVoter(id, member)) {
      throw new InvalidRequestError(`db ${id} is a read replica, which can't lead`);
    }
    // Record the choice first. Otherwise a preferred leader would take leadership back after a few seconds.
    const choice = chooseLeader({ slot: id, chosenMs: await this.time(leftMs) });
    await this.#writeClusterRows(choice, leftMs);
    if (!(await handOver(driver, to, leftMs))) throw new UnavailableError(`db ${id} did not take over`);
  }

  async leave(id: number, timeoutMs: number): Promise<void> {
    const { member, leftMs } = await this.#member(timeoutMs);
    this.#assertLeads(member);
    // A replica that was announced and never started has no replica ID. It only has an announcement to withdraw.
    const isNew =
      this.#options.members().holderOf(id) === undefined && (await isAnnounced(id, member, leftMs));
    if (!isNew) await changeMember(member.driver, { type: 'remove', id: this.#replicaOf(id) }, leftMs);
    await this.#writeClusterRows(withdrawal(id), leftMs);
    await this.#options.publishList();
  }

  async join(address: DbAddress, timeoutMs: number): Promise<void> {
    const { book, publishList } = this.#options;
    const { id, readReplica = false } = address;
    const { member, leftMs } = await this.#member(timeoutMs);
    await member.replica.readBarrier(leftMs);
    await book.read(member.state);
    const isVoter = this.#isVoter(id, member);
    if (readReplica && isVoter) {
      throw new InvalidRequestError(
        `db ${id} is a voter; it must leave before it can join as a read replica`,
      );
    }
    const isKnown = book.isAnnounced(id) || listedReplica(book.list, id) !== undefined;
    if (!readReplica && !isVoter && isKnown && book.isReadReplica(id)) {
      throw new InvalidRequestError(
        `db ${id} is a read replica; announce it as one, or let it leave before it joins as a voter`,
      );
    }
    await this.#writeClusterRows(announcement(address), leftMs);
    await publishList();
  }

  async restoreBegin(id: string, timeoutMs: number): Promise<{ readonly parts: number }> {
    const { restore, leftMs } = await this.#restore(timeoutMs);
    return restore.begin(id, leftMs);
  }

  async restorePart(
    id: string,
    part: { readonly number: number; readonly batch: Batch },
    timeoutMs: number,
  ): Promise<void> {
    validateBatch(part.batch);
    const { restore, leftMs } = await this.#restore(timeoutMs);
    await restore.part(id, part, leftMs);
  }

  async restoreFinish(
    id: string,
    expected: { readonly rows: number; readonly contents: string },
    timeoutMs: number,
  ): Promise<void> {
    const { restore, leftMs } = await this.#restore(timeoutMs);
    await restore.finish(id, expected, leftMs);
  }

  async backup(timeoutMs: number): Promise<AsyncIterable<Uint8Array>> {
    const { member, leftMs } = await this.#member(timeoutMs);
    await member.replica.readBarrier(leftMs);
    if (member.state.cluster.restore !== undefined) throw new UnavailableError(restoring);
    if (this.#backups >= maxBackups)
      throw new UnavailableError(`${maxBackups} backups are being made already`);
    this.#backups++;
    try {
      const clusterId = this.status().cluster_id ?? '';
      return backupStream(await member.state.openBackup(), {
        clusterId,
        nowMs: Date.now(),
        onDamage: (error) => this.fail(error),
        onEnd: () => this.#backups--,
      });
    } catch (error) {
      this.#backups--;
      throw error;
    }
  }

  async logFeed(timeoutMs: number): Promise<LogFeed> {
    const { LogFeed } = await import('../backup/archive/log_feed.ts');
    const { member, leftMs } = await this.#member(timeoutMs);
    this.#assertLeads(member);
    return new LogFeed(member, {
      database: this.status().cluster_id ?? '',
      timeoutMs: leftMs,
      bases: this.#archiveBases,
      onDamage: (error) => this.fail(error),
    });
  }

  async snapshot(timeoutMs: number): Promise<{ readonly index: number }> {
    const { member } = await this.#member(timeoutMs);
    return { index: await member.driver.compactNow() };
  }

  async #restore(timeoutMs: number): Promise<{ readonly restore: Restore; readonly leftMs: number }> {
    const { member, leftMs } = await this.#member(timeoutMs);
    this.#assertLeads(member);
    return { restore: member.restore, leftMs };
  }

  async #writeClusterRows(batch: Batch, timeoutMs: number): Promise<void> {
    const requestId = mintRequestId(await this.time(timeoutMs));
    const outcome = await this.write(batch, { requestId, timeoutMs });
    if (outcome.kind !== 'applied')
      throw new UnavailableError(`the cluster's settings did not change: ${outcome.kind}`);
  }

  #assertAlive(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  #assertLeads(member: ClusterReplica): void {
    if (member.driver.status().role !== 'leader') {
      throw new UnavailableError('only the leader can do this: ask the replica that /v1/leader returns');
    }
  }

  /**
   * Refuses a read at once, so that the client asks another replica. A linearizable read would wait for a whole snapshot,
   * and a stale one would find no row at all in a new replica.
   */
  #assertFilled({ state, driver }: ClusterReplica, { stale }: Pick<ReadRequest, 'stale'>): void {
    const isUnfilled = stale ? state.applied.index === 0 : state.isStaging;
    if (isUnfilled && driver.status().role !== 'leader')
      throw new UnavailableError(`db ${this.#options.self.id} is still receiving the metadata`);
  }

  #isVoter(slot: number, member: ClusterReplica): boolean {
    return member.driver
      .status()
      .configuration.voters.some((id) => this.#options.members().slotOf(id) === slot);
  }

  #replicaOf(id: number): ReplicaId {
    const replicaId = this.#options.members().holderOf(id);
    if (replicaId === undefined) throw new InvalidRequestError(`there is no db ${id}`);
    return replicaId;
  }

  /** Runs a read on the state. A linearizable read first waits until the state contains all acknowledged writes. */
  async #read<T>(read: ReadRequest, run: (state: StateMachine) => Promise<T>): Promise<T> {
    const { metrics } = this.#options;
    const startMs = performance.now();
    const consistency = read.stale ? 'stale' : 'linearizable';
    try {
      const { member, leftMs } = await this.#member(read.timeoutMs);
      this.#assertFilled(member, read);
      if (!read.stale) await member.replica.readBarrier(leftMs);
      if (member.state.cluster.restore !== undefined) throw new UnavailableError(restoring);
      const answer = await run(member.state);
      metrics.readEnded(consistency, 'ok', performance.now() - startMs);
      return answer;
    } catch (error) {
      metrics.readEnded(consistency, 'failed', performance.now() - startMs);
      // If one row is damaged, others may be too. Do not apply anything to such a state.
      if (error instanceof ValueDamagedError) this.fail(error);
      throw error;
    }
  }

  /**
   * Waits until the replica belongs to a cluster.
   * @throws UnavailableError, ReplicaFailedError
   */
  async #member(timeoutMs: number): Promise<{ readonly member: ClusterReplica; readonly leftMs: number }> {
    this.#assertAlive();
    const member = this.#options.member();
    const { book, self } = this.#options;
    if (member !== undefined && book.list?.left.includes(self.id) === true) {
      // Refuse at once, so that the client asks another replica instead of waiting for its deadline.
      throw new UnavailableError(`db ${self.id} has left the cluster`);
    }
    if (member !== undefined) return { member, leftMs: timeoutMs };
    if (this.#waiting.size >= maxWaiting)
      throw new UnavailableError('too many requests wait for the cluster');
    const startMs = performance.now();
    await this.#waiting.wait(timeoutMs);
    this.#assertAlive();
    const entered = this.#options.member();
    if (entered === undefined) {
      throw new UnavailableError(this.status().failure ?? 'this replica does not take part in a cluster yet');
    }
    return { member: entered, leftMs: Math.max(1, timeoutMs - (performance.now() - startMs)) };
  }
}

/** Returns whether an address was announced for the replica of a slot. */
async function isAnnounced(slot: number, member: ClusterReplica, timeoutMs: number): Promise<boolean> {
  await member.replica.readBarrier(timeoutMs);
  const announced = await announcedReplicas(member.state);
  return announced.some(({ id }) => id === slot);
}
