import { given } from '../../base/given.ts';
import { Registry } from 'prom-client';
import { authenticate } from '../../auth/authenticate.ts';
import { staticCredentials } from '../../auth/static_credentials.ts';
import { listenTransport, type ReloadableServer } from '../../transport/server.ts';
import type { PeerId } from '../../transport/transport.ts';
import {
  firstBoot,
  greetingOf,
  helloHandler,
  helloMethod,
  pause,
  SupersededError,
  type Greeting,
} from '../cluster/bootstrap.ts';
import { ClusterReplica } from '../cluster/cluster_replica.ts';
import { describeOutdated, returnToCluster } from '../cluster/cluster_return.ts';
import { compareHandler, compareMethod, readGivenUp, storedLog } from '../cluster/log_comparison.ts';
import { needsQuarantine } from '../replica/damage.ts';
import { patienceMs } from '../driver/driver.ts';
import type { ReplicaFailedError } from '../driver/driver_errors.ts';
import { UnavailableError } from '../errors.ts';
import { LockService } from '../locks/lock_service.ts';
import { unlessOutdated } from './unless_outdated.ts';
import { LocalDatabase } from './local_database.ts';
import { clusterLaneHandlers, laneHandlers } from './lane_handlers.ts';
import { ListPublisher } from '../cluster/list_publisher.ts';
import type { ReplicaList } from '../cluster/replica_list.ts';
import { replicaMetrics, type ReplicaMetrics } from './metrics.ts';
import { SlotHolders, peerIdOf, raftNotice } from '../cluster/peer_links.ts';
import { PeerMemoryFile } from '../replica/peer_memory_file.ts';
import { diskContents, type LogEnd, type PeerAnswer } from '../raft/return_check.ts';
import type { ReplicaId } from '../raft/types.ts';
import {
  enterCluster,
  onlyCopy,
  openReplicaFiles,
  type ReplicaFiles,
  type StartingPoint,
} from '../replica/replica_files.ts';
import {
  configurationDigest,
  requireIdentity,
  saveIdentity,
  type ClusterIdentity,
  type SlotHolder,
  type ReplicaIdentity,
} from '../replica/replica_identity.ts';
import { listenRest, type RestListener } from './rest/listener.ts';
import type { StatusInfo } from './database_service.ts';
import type { S3dbServerOptions } from './server_options.ts';
import { noteDamage, removeOutlived } from '../replica/set_aside.ts';
import {
  allAddresses,
  canBeRebuilt,
  mustJoin,
  mustNotFound,
  otherVoters,
  refusalOf,
} from './configured_replicas.ts';
import { PeerContacts } from './peer_contacts.ts';
import { replicaStatus } from './replica_status.ts';
import { ReplicaService } from './replica_service.ts';
import { patientClock } from '../../base/time/patient_clock.ts';

/**
 * One replica of the database, with its files, its membership in the cluster and its REST listener. It listens at once,
 * but serves only when it belongs to a cluster and knows a leader. A new cluster is founded only when every configured
 * voter is running.
 */
export class S3dbServer {
  readonly #options: S3dbServerOptions;
  /** Files of the replica. Replaced after a quarantine. */
  #files: ReplicaFiles;
  readonly #contacts: PeerContacts;
  #members: SlotHolders;
  /** The latest votes and acknowledgements of the other replicas. */
  #peerMemory: PeerMemoryFile;
  readonly #service: ReplicaService;
  readonly #metrics: ReplicaMetrics;
  readonly #closing = new AbortController();
  readonly #startedMs = performance.now();
  readonly #failed = Promise.withResolvers<never>();
  #identity: ReplicaIdentity;
  #saving: Promise<void> = Promise.resolve();
  #transport: ReloadableServer | undefined;
  #rest: RestListener | undefined;
  #member: ClusterReplica | undefined;
  #entering: Promise<void> | undefined;
  /** Reason why this replica cannot take part now, while it waits for others. */
  #obstacle: string | undefined;
  /** ID of a cluster that replaces the one of this replica, once one of its replicas has been heard. */
  #successor: string | undefined;
  #onRaftNotice: ((from: PeerId, payload: Uint8Array) => void) | undefined;
  #publisher: ListPublisher | undefined;
  #maintenanceTimer: NodeJS.Timeout | undefined;
  #maintaining: Promise<void> | undefined;
  #closed: Promise<void> | undefined;
  #isAbandoned = false;

  private constructor(options: S3dbServerOptions, files: ReplicaFiles, peerMemory: PeerMemoryFile) {
    this.#options = options;
    this.#files = files;
    this.#peerMemory = peerMemory;
    this.#identity = files.identity;
    this.#members = new SlotHolders(files.identity.members);
    this.#members.set(files.identity);
    this.#contacts = new PeerContacts(options, {
      signal: this.#closing.signal,
      clusterId: () => this.#identity.cluster?.id,
      members: () => this.#members,
      member: () => this.#member,
      greeting: () => this.#greeting(),
      onGreeting: (greeting) => this.#heard(greeting),
      onFailure: (error) => this.#service.fail(error),
    });
    const registry = options.registry ?? new Registry();
    // Only `ready` awaits this promise; `onFatal` reports the failure to everyone else. So it must not count as
    // unhandled.
    this.#failed.promise.catch(() => undefined);
    this.#metrics = replicaMetrics(registry, { id: options.id, status: () => this.status() });
    this.#service = new ReplicaService({
      registry,
      metrics: this.#metrics,
      status: (failure) => this.#status(failure),
      self: options,
      addressOf: (slot) => this.#contacts.peers.addressOf(slot),
      members: () => this.#members,
      member: () => this.#member,
      book: this.#contacts.book,
      publishList: async () => this.#publisher?.publish({ afterChange: true }),
      onFatal: (error) => this.#fatal(error),
    });
  }

  /**
   * Opens the directory and both ports.
   * @throws if one of them cannot be opened, for example if the directory is damaged or a port is in use
   */
  static async open(options: S3dbServerOptions): Promise<S3dbServer> {
    const files = await openFiles(options);
    const peerMemory = await openPeerMemory(options);
    const server = new S3dbServer(options, files, peerMemory);
    try {
      await server.#start();
    } catch (error) {
      await server.close();
      throw error;
    }
    return server;
  }

  /** Slot of the replica: its `id` in the configuration. */
  get id(): number {
    return this.#options.id;
  }

  /** Address of the REST listener. */
  get host(): string {
    return this.#options.host;
  }

  get port(): number {
    return this.#rest?.port ?? this.#options.port;
  }

  /** Returns the answer of `GET /status`. */
  status(): StatusInfo {
    return this.#service.status();
  }

  /** Whether the replica runs and knows a leader. */
  get healthy(): boolean {
    return this.#service.healthy();
  }

  /** Whether the replica runs and is the leader. */
  get leads(): boolean {
    return this.healthy && this.#member?.driver.status().role === 'leader';
  }

  /**
   * Resolves once the replica knows a leader.
   * @throws UnavailableError; ReplicaFailedError as soon as the replica has failed
   */
  async ready(timeoutMs: number): Promise<void> {
    const late = new AbortController();
    const cancel = patientClock.after(timeoutMs, () => late.abort());
    // Wait in short steps, so that a pending wait for a leader does not keep the process alive after a failure.
    const stepMs = Math.min(readyStepMs, Math.max(1, timeoutMs));
    try {
      for (;;) {
        try {
          await Promise.race([this.#service.leader(stepMs), this.#failed.promise]);
          return;
        } catch (error) {
          if (!(error instanceof UnavailableError)) throw error;
          if (late.signal.aborted) throw this.#explained(error);
        }
        await pause(this.#closing.signal);
      }
    } finally {
      cancel();
    }
  }

  /** Returns the database through this replica, without HTTP, for gateways in the same process. */
  database(): LocalDatabase {
    return new LocalDatabase(this.#service);
  }

  /** Returns what an archiver in this thread reads from. Rejects unless this replica leads. */
  logFeed(timeoutMs: number): ReturnType<ReplicaService['logFeed']> {
    return this.#service.logFeed(timeoutMs);
  }

  /** Takes a replica list from outside the log, if it is a newer one of this replica's cluster. */
  learn(list: ReplicaList): void {
    this.#contacts.learn(list);
  }

  async reloadCertificates(tls: S3dbServerOptions['tls']): Promise<void> {
    this.#contacts.trust(tls.ca);
    this.#rest?.reloadCertificates(tls);
    await this.#transport?.reloadCertificates(tls);
  }

  /**
   * Finishes current work, transfers leadership and closes the files. Takes a few seconds at most, unless the disk
   * hangs.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  /** Closes a replica whose disk has failed. It refuses requests at once, and leaves the network before it waits for the disk. */
  abandon(reason: unknown): Promise<void> {
    this.#isAbandoned = true;
    this.#service.fail(reason);
    return this.close();
  }

  #explained(error: UnavailableError): UnavailableError {
    const reason = this.#identity.cluster === undefined ? mustNotFound(this.#options) : this.#obstacle;
    return reason === undefined ? error : new UnavailableError(`${error.message}: ${reason}`);
  }

  #status(failure: Error | undefined): StatusInfo {
    const { replicaId, cluster } = this.#identity;
    return replicaStatus({
      id: this.#options.id,
      incarnation: replicaId.toString(),
      clusterId: cluster?.id,
      startedMs: this.#startedMs,
      nowMs: performance.now(),
      files: this.#files,
      peers: this.#contacts.peers,
      members: this.#members,
      member: this.#member,
      failure,
      obstacle: this.#obstacle,
      list: this.#ownList(),
      isReadReplica: (slot) => this.#contacts.book.isReadReplica(slot),
    });
  }

  async #start(): Promise<void> {
    const { host, bind, raftPort, id, tls, transport, logger } = this.#options;
    const { driver, clusterId, secret, tracer } = transport;
    const self = peerIdOf(id);
    this.#watchCheck();
    const { start, state } = this.#files;
    if (start !== undefined) this.#peerMemory.alignTerms(start.log, storedLog(start, state).commit);
    this.#transport = await listenTransport({
      tracer,
      driver,
      clusterId,
      secret,
      self,
      host,
      bind,
      port: raftPort,
      tls,
      logger,
      handlers: {
        calls: {
          [helloMethod]: helloHandler({
            self: (asking) => ({ ...this.#greeting(), answer: this.#answer(asking.replicaId) }),
            heard: (greeting) => this.#heard(greeting),
            retired: ({ replicaId, cluster }) =>
              cluster?.id === this.#identity.cluster?.id && (this.#member?.isRetired(replicaId) ?? false),
          }),
          [compareMethod]: compareHandler(() => ({
            ...this.#files,
            clusterId: this.#identity.cluster?.id,
            member: this.#member,
            remembered: this.#peerMemory,
          })),
          ...laneHandlers(this.#service).calls,
        },
        // Other replicas may send as soon as they are connected. Drop messages that arrive before this replica takes
        // part; Raft tolerates lost messages.
        notices: { [raftNotice]: (from, payload) => this.#onRaftNotice?.(from, payload) },
      },
    });
    this.#contacts.connect();
    const { region, credentials } = this.#options;
    const store = staticCredentials([
      { ...credentials, accountId: '', displayName: 's3db', admin: false, policy: [] },
    ]);
    const reasonToWait = mustJoin(this.#options) ?? refusalOf(this.#identity.cluster, this.#options);
    if (start === undefined) this.#entering = this.#enter();
    else if (this.#contacts.peers.bySlot.size > 0 || reasonToWait !== undefined)
      this.#entering = this.#return(start);
    else await this.#run(this.#identity, start);
    const locks = new LockService({ database: unlessOutdated(this.database()), logger });
    this.#closing.signal.addEventListener('abort', () => locks.close());
    this.#rest = await listenRest({
      host,
      bind,
      port: this.#options.port,
      tls,
      logger,
      service: this.#service,
      locks,
      mayReadMetrics: this.#options.mayReadMetrics,
      onFailedLogin: () => this.#metrics.loginFailed(),
      authenticator: (request, bodySha256) =>
        authenticate(request, {
          credentials: store,
          nowMs: Date.now(),
          region,
          service: 's3db',
          ...given({ bodySha256 }),
        }),
    });
  }

  /** Stops the replica if the check of its state fails. The next opening then finds the damage before it serves. */
  #watchCheck(): void {
    const files = this.#files;
    files.state.checked().catch((error: unknown) => {
      if (this.#closing.signal.aborted || this.#files !== files) return;
      const isLost = needsQuarantine(error, this.#options) && !canBeRebuilt(this.#options);
      const reason = error instanceof Error ? error.message : String(error);
      this.#service.fail(isLost ? onlyCopy(this.#options.directory, reason, error) : error);
    });
  }

  /** Joins or founds the cluster. An error here is fatal, like any failure of the replica. */
  async #enter(): Promise<void> {
    try {
      const { kind, cluster } = await firstBoot({
        identity: this.#identity,
        configurationDigest: this.#configurationDigest(),
        commands: this.#files.state.newestCommandVersion,
        peers: this.#contacts.peers.bySlot,
        cofounders: otherVoters(this.#options),
        mustJoin: mustNotFound(this.#options),
        recoveredId: this.#options.recovered?.id,
        nameOf: (slot) => this.#contacts.peers.nameOf(slot),
        onGreeting: (greeting) => this.#heard(greeting),
        signal: this.#closing.signal,
        logger: this.#options.logger,
      });
      const founder = kind === 'founder';
      const entered = await enterCluster(this.#options.directory, this.#files, { cluster, founder });
      this.#identity = entered.identity;
      for (const member of cluster.founders) {
        if (this.#members.holderOf(member.slot) === undefined) this.#members.set(member);
      }
      this.#options.logger.info({ cluster: cluster.id, founder }, 'this replica belongs to a cluster now');
      await this.#run(entered.identity, entered.start);
    } catch (error) {
      if (this.#closing.signal.aborted) return;
      this.#service.fail(error);
    }
  }

  /**
   * Takes part in the cluster again after a restart, once the others have confirmed that the disk is up to date. If it
   * is not, or a recovery has replaced its cluster, quarantines the data and joins as a new replica.
   */
  async #return(start: StartingPoint): Promise<void> {
    const { logger, timing } = this.#options;
    const { replicaId, cluster } = this.#identity;
    try {
      if (cluster === undefined) throw new Error('a log without a cluster');
      await this.#contacts.book.read(this.#files.state);
      this.#contacts.connect();
      const own = diskContents(replicaId, start);
      const slotOf = (id: ReplicaId): number | undefined => this.#members.slotOf(id);
      const verdict = await returnToCluster({
        own,
        committed: storedLog(start, this.#files.state),
        terms: this.#peerMemory.terms.runs,
        givenUp: await readGivenUp(this.#files.state),
        slotOf,
        nameOf: (slot) => this.#contacts.peers.nameOf(slot),
        clusterId: cluster.id,
        self: () => this.#greeting(),
        peers: this.#contacts.peers.bySlot,
        onGreeting: (greeting) => this.#heard(greeting),
        onObstacle: (obstacle) => (this.#obstacle = obstacle),
        isSuperseded: () => this.#successor !== undefined,
        refusal: refusalOf(cluster, this.#options),
        patienceMs: patienceMs(timing),
        signal: this.#closing.signal,
        logger,
      });
      if (verdict.kind !== 'enter') {
        // With a successor, the files are never deleted.
        if (verdict.kind === 'givenUp' || verdict.kind === 'unproven') this.#successor = cluster.id;
        await this.#setAside(
          verdict.kind === 'outdated'
            ? describeOutdated(verdict, { own, slotOf })
            : keptBecause[verdict.kind],
        );
        await this.#enter();
        return;
      }
      const { hardState, logToMatch } = verdict;
      if (hardState !== start.hardState) await this.#files.storage.append({ hardState, entries: [] });
      await this.#run(this.#identity, { ...start, hardState }, logToMatch);
    } catch (error) {
      if (this.#closing.signal.aborted) return;
      this.#service.fail(error);
    }
  }

  /** Quarantines the data on the disk and starts with an empty replica and a new ID, as after damage. */
  async #setAside(reason: string): Promise<void> {
    const { directory } = this.#options;
    await noteDamage(directory, reason, Date.now(), this.#successor);
    await this.#peerMemory.close();
    await this.#saving;
    await this.#files.state.close();
    await this.#files.storage.close();
    this.#files = await openFiles(this.#options);
    this.#watchCheck();
    this.#peerMemory = await openPeerMemory(this.#options);
    this.#identity = this.#files.identity;
    this.#members = new SlotHolders([this.#identity]);
    this.#obstacle = undefined;
    this.#successor = undefined;
  }

  async #run(identity: ReplicaIdentity, start: StartingPoint, logToMatch?: LogEnd): Promise<void> {
    const options = this.#options;
    const transport = this.#transport;
    const { cluster } = identity;
    if (transport === undefined || cluster === undefined) throw new Error('not in a cluster yet');
    await this.#contacts.book.read(this.#files.state);
    this.#contacts.connect();
    if (this.#successor !== undefined) throw new SupersededError(superseded);
    const member = ClusterReplica.start({
      identity: { replicaId: identity.replicaId, slot: identity.slot },
      clusterId: new Uint8Array(Buffer.from(cluster.id, 'hex')),
      files: this.#files,
      start,
      logToMatch,
      onMessage: (message) => this.#peerMemory.observe(message),
      onCommitted: (entries) => this.#peerMemory.observeCommitted(entries),
      directory: options.directory,
      peers: this.#contacts.peers,
      members: this.#members,
      book: this.#contacts.book,
      readReplica: options.readReplica === true,
      onMember: (news) => this.#heard(news),
      logger: options.logger,
      onFatal: (error) => this.#fatal(error),
      onVoter: () => this.#removeOutlived(),
      onDamage: (error) => this.#service.fail(error),
      onSnapshot: (direction, ok) => this.#metrics.snapshotEnded(direction, ok),
      signal: this.#closing.signal,
      preferredLeaders: options.preferredLeaders ?? [],
      ...given({
        preference: options.preference,
        comparison: options.comparison,
        admission: options.admission,
        wakeDisks: options.wakeDisks,
        rowChanges: options.rowChanges,
        reserveBytes: options.reserveBytes,
        timing: options.timing,
        retention: options.retention,
      }),
    });
    const { calls, notices } = member.handlers();
    transport.addHandlers({ calls });
    transport.addHandlers(clusterLaneHandlers(this.#service, cluster));
    this.#onRaftNotice = notices?.[raftNotice];
    this.#member = member;
    if (options.discovery !== undefined) this.#publisher = this.#openPublisher(member, cluster);
    this.#service.entered();
    // The other replicas may have new IDs since this one was stopped.
    this.#contacts.greetAll();
    this.#maintenanceTimer = setInterval(() => {
      this.#maintaining ??= this.#maintain().finally(() => (this.#maintaining = undefined));
      this.#peerMemory.saveNowAndThen((id) => this.#members.currentSlotOf(id) !== undefined);
    }, maintainEveryMs);
    this.#maintenanceTimer.unref();
  }

  #openPublisher({ replica, state }: ClusterReplica, cluster: ClusterIdentity): ListPublisher {
    return new ListPublisher({
      replica,
      state,
      cluster,
      book: this.#contacts.book,
      members: this.#members,
      isConfirmed: (address) => this.#contacts.isConfirmed(address),
      logger: this.#options.logger,
    });
  }

  #removeOutlived(): void {
    const { directory, logger } = this.#options;
    this.#saving = this.#saving.then(async () => {
      try {
        await removeOutlived(directory);
      } catch (error) {
        logger.warn({ error: String(error) }, 'old quarantined data (damaged-*) cannot be deleted');
      }
    });
  }

  /** Returns the replica list to pass on to others. */
  #ownList(): ReplicaList | undefined {
    return this.#identity.cluster === undefined ? undefined : this.#contacts.book.list;
  }

  /** Follows announcements of replicas, and runs periodic tasks. */
  async #maintain(): Promise<void> {
    try {
      await this.#contacts.book.read(this.#files.state);
      this.#contacts.connect();
      const { list } = this.#contacts.book;
      if (list !== undefined) this.#contacts.follow(list);
      this.#contacts.greetAgain(this.#member?.maintain() ?? []);
      await this.#publisher?.publish();
      if (list !== undefined) await this.#options.discovery?.remember?.(list);
    } catch (error) {
      if (!this.#closing.signal.aborted) this.#service.fail(error);
    }
  }

  #heard(member: SlotHolder | Greeting): void {
    if ('cluster' in member && this.#belongsToOtherCluster(member.cluster)) return;
    if ('list' in member && member.list !== undefined) this.learn(member.list);
    if ('commands' in member) this.#member?.knowsCommands(member.replicaId, member.commands);
    if (!this.#members.set({ slot: member.slot, replicaId: member.replicaId })) return;
    // A save during the quarantine could put the old identity back.
    if (this.#identity.cluster === undefined || this.#successor !== undefined) return;
    this.#identity = { ...this.#identity, members: this.#members.list() };
    const saved = this.#identity;
    this.#saving = this.#saving.then(async () => {
      await requireIdentity(this.#options.directory);
      await saveIdentity(this.#options.directory, saved);
    });
    this.#saving.catch((error: unknown) => this.#service.fail(error));
  }

  /**
   * Whether a peer belongs to another cluster and therefore holds no slot of this one. If that cluster was founded from
   * a survivor of this one, because this cluster's majority was thought to be lost for good, only one of the two may
   * continue. Then this replica joins the new cluster. If it already takes part in the old one, it has to be opened again.
   */
  #belongsToOtherCluster(other: ClusterIdentity | undefined): boolean {
    const own = this.#identity.cluster;
    if (own === undefined || other === undefined || other.id === own.id) return false;
    if (refusalOf(other, this.#options) !== undefined) return true;
    if (other.former.includes(own.id) || refusalOf(own, this.#options) !== undefined) {
      this.#successor = other.id;
      if (this.#member !== undefined) this.#service.fail(new SupersededError(superseded));
    }
    return true;
  }

  /**
   * Reports a fatal error. If the data is damaged, first records that, so that the next start quarantines the
   * directory.
   */
  #fatal(error: ReplicaFailedError): void {
    this.#member?.copyPermit?.leave();
    const { directory, logger } = this.#options;
    const onFatal = (failure: ReplicaFailedError): void => {
      this.#failed.reject(failure);
      this.#options.onFatal(failure);
    };
    const mustQuarantine = needsQuarantine(error, this.#options) || error.cause instanceof SupersededError;
    if (!mustQuarantine || !canBeRebuilt(this.#options)) {
      onFatal(error);
      return;
    }
    this.#saving = this.#saving.then(async () => {
      await requireIdentity(directory);
      await noteDamage(directory, error.message, Date.now(), this.#successor);
    });
    this.#saving.then(
      () => onFatal(error),
      (failure: unknown) => {
        logger.error({ error: String(failure) }, 'the damage could not be recorded in damaged.json');
        onFatal(error);
      },
    );
  }

  #greeting(): Greeting {
    const greeting = greetingOf(this.#identity, {
      configurationDigest: this.#configurationDigest(),
      commands: this.#files.state.newestCommandVersion,
      mustJoin: mustNotFound(this.#options),
    });
    return { ...greeting, list: this.#ownList() };
  }

  /**
   * Returns what this replica tells a restarted one, which asks whether its disk is up to date. Returns undefined if
   * this replica belongs to no cluster yet.
   */
  #answer(asking: ReplicaId): PeerAnswer | undefined {
    const { replicaId } = this.#identity;
    const known = this.#peerMemory.memory.of(asking);
    const member = this.#member;
    if (member !== undefined) {
      const { term, lastTerm, lastIndex, configuration } = member.driver.status();
      return {
        id: replicaId,
        term,
        lastTerm,
        lastIndex,
        configuration,
        takesPart: member.driver.failure === undefined,
        known,
      };
    }
    const { start } = this.#files;
    if (start === undefined) return undefined;
    const { hardState, ...own } = diskContents(replicaId, start);
    return { ...own, term: hardState.term, takesPart: false, known };
  }

  #configurationDigest(): string {
    return configurationDigest(allAddresses(this.#options).filter(({ readReplica }) => readReplica !== true));
  }

  async #close(): Promise<void> {
    this.#closing.abort();
    this.#metrics.remove();
    clearInterval(this.#maintenanceTimer);
    if (!this.#isAbandoned) await this.#entering;
    await this.#member?.handOver();
    await this.#rest?.close();
    if (this.#isAbandoned) {
      await this.#leaveNetwork();
      await this.#entering;
    }
    try {
      await this.#member?.close();
      await this.#maintaining;
    } finally {
      if (!this.#isAbandoned) await this.#leaveNetwork();
      // A failure to save was already reported as fatal. Only wait for the end here.
      await this.#saving.catch(() => undefined);
      await this.#peerMemory.close();
      // The directory can only be opened again if both have released their locks.
      await this.#files.state.close().finally(() => this.#files.storage.close());
    }
  }

  async #leaveNetwork(): Promise<void> {
    await this.#contacts.peers.close();
    await this.#transport?.close();
  }
}

/** Opens the replica's files. Quarantines damaged data. */
function openFiles(options: S3dbServerOptions): Promise<ReplicaFiles> {
  const {
    directory,
    id: slot,
    logger,
    logSegmentBytes,
    commandForms,
    memory,
    fileSystem,
    canFailAlone,
  } = options;
  return openReplicaFiles({
    directory,
    slot,
    hasPeers: canBeRebuilt(options),
    logger,
    nowMs: Date.now(),
    ...given({ logSegmentBytes, commandForms, memory, fileSystem, canFailAlone }),
  });
}

function openPeerMemory({ directory, logger }: S3dbServerOptions): Promise<PeerMemoryFile> {
  return PeerMemoryFile.open(directory, logger, { beforeSave: () => requireIdentity(directory) });
}

const superseded = 'a recovery has replaced the database of this replica';
const keptBecause = {
  superseded,
  givenUp: 'an operator has accepted an older state',
  unproven: "the other replicas can't show that they have all changes of this one, so its files are kept",
};
const readyStepMs = 500;
/** Interval of the periodic tasks (`#maintain`). */
const maintainEveryMs = 500;
