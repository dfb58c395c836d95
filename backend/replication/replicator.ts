import type { Turn } from '../../base/async/pace.ts';
import { Job } from '../../base/async/job.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { Waiters } from '../../base/async/waiting.ts';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import { readBucket } from '../engine/read_bucket.ts';
import { queueEntries, routeName, routeProgress } from '../engine/rows/replication_rows.ts';
import { mintEpoch } from '../engine/versions/replication_queue.ts';
import type { LeasedRun } from '../jobs/lease.ts';
import { LeasedLoop } from '../jobs/leased_loop.ts';
import { routesOf, type ReplicationReports, type Route } from '../replication_configuration.ts';
import { ClientPriority, watchLoad, type Demand } from './client_priority.ts';
import { comparePage } from './compare.ts';
import type { ComparePage, CompareRequest, ReplicationControl, RouteStatus } from './control.ts';
import { openDestination } from './destination.ts';
import { DestinationWatch } from './destination_watch.ts';
import { asStore } from './local_versions.ts';
import { ReadThrough } from './read_through.ts';
import { RouteSender, type RemoteLanes } from './route_sender.ts';
import { routesUnder } from './routes.ts';
import { readStatus, updateProgress } from './status.ts';
import { TombstoneSweep } from './tombstone_sweep.ts';

const leaseMs = 10_000;
const pollMs = { idle: 1000, sending: 500 };
const routesAtOnce = 4;

/**
 * The background job that sends queued versions. The gateway with the lease runs a sender for each route that has work.
 * The loop never waits for a destination, so one that hangs delays neither the lease nor other routes.
 */
export class Replicator implements ReplicationControl {
  readonly job = new Job({
    name: 'replication',
    scope: 'store',
    unit: 'versions',
    pauseRisk: 'new versions get no copy at the other site',
  });
  /** Totals since this process started. */
  readonly counts = { sent: 0, sentBytes: 0, errors: 0 };
  readonly replication: ReplicationReports = this;
  readonly otherSite: ReadThrough;
  readonly #context: EngineContext;
  readonly #loop: LeasedLoop;
  readonly #priority: ClientPriority;
  readonly #watch: DestinationWatch;
  readonly #tombstones: TombstoneSweep;
  readonly #senders = new Map<string, RouteSender>();
  readonly #lanes = new Map<string, RemoteLanes>();

  constructor(context: EngineContext) {
    const { state, holder, logger, randomBytes } = context;
    const isLoaded = watchLoad();
    this.#context = context;
    this.otherSite = new ReadThrough(context);
    this.#watch = new DestinationWatch(context, (error) => this.job.failed(error));
    this.#tombstones = new TombstoneSweep(context);
    const demand = (): Demand => {
      if (this.job.admission?.hasClients !== true) return 'none';
      return isLoaded() ? 'high' : 'low';
    };
    // Transfers run between the job's rounds, so they ask the admission themselves.
    const turn: Turn = (signal) => this.job.admission?.turn({ isRepair: true, signal });
    this.#priority = new ClientPriority(context, { demand, turn });
    this.#loop = new LeasedLoop({
      name: 'replication',
      key: Buffer.from('replication:lease'),
      state,
      holder,
      logger,
      randomBytes,
      leaseMs,
      // A store without replication writes nothing.
      takesLeaseItself: true,
      jobs: [this.job],
      turn: (run) => {
        // Keeps the sample short, so that a burst after a quiet hour counts.
        isLoaded();
        return this.job.isPaused ? this.#keepOnly([]) : this.job.round(() => this.#turn(run));
      },
      pauseMs: () => (this.#senders.size === 0 ? pollMs.idle : pollMs.sending),
      failure: 'could not read the replication queue; replication continues with the next run',
    });
  }

  start(): void {
    this.#loop.start();
  }

  async close(): Promise<void> {
    await this.#loop.close();
    await Promise.all([this.#watch.close(), this.#keepOnly([])]);
  }

  /** Looks at each destination, sweeps each queue once, and waits for the transfers. What is in its backoff stays. */
  async runNow(): Promise<void> {
    await this.#eachSender((sender) => sender.settled());
    if (!this.job.isPaused) await this.#watch.runNow();
    // A turn can fail after it has woken the senders.
    await this.#loop.runNow().finally(() => this.#eachSender((sender) => sender.settled()));
    await this.#eachSender((sender) => sender.report());
  }

  async status(bucket?: string): Promise<RouteStatus[]> {
    const context = this.#context;
    const routes =
      bucket === undefined
        ? await routesUnder(context.state, routeProgress.key)
        : routesOf((await readBucket(context, { ...asStore, bucket })).row);
    return mapConcurrently(routes, routesAtOnce, (route) => readStatus(context, route));
  }

  async check(bucket: string, signal: AbortSignal): Promise<void> {
    const source = await this.#source(bucket);
    await mapConcurrently(routesOf(source), routesAtOnce, (route) =>
      openDestination(this.#context, { route, source, signal, isUrgent: true }),
    );
  }

  async retry(bucket: string): Promise<void> {
    const epoch = mintEpoch(this.#context);
    for (const route of routesOf(await this.#source(bucket)))
      await updateProgress(this.#context, route, { epoch });
    this.#loop.wake();
  }

  async compare(request: CompareRequest): Promise<ComparePage> {
    return comparePage(this.#context, await this.#source(request.bucket), request);
  }

  async #source(bucket: string): Promise<LoadedBucket> {
    const { row } = await readBucket(this.#context, { ...asStore, bucket });
    if (routesOf(row).length === 0) refuse('InvalidRequest', 'The bucket has no enabled replication rule.');
    return row;
  }

  async #turn(run: LeasedRun): Promise<void> {
    this.#watch.wake();
    let mine: Route[] = [];
    try {
      const routes = await routesUnder(this.#context.state, queueEntries.key);
      if (routes.length > 0 && (await run.keep())) mine = routes;
      await this.#eachSender((sender) => sender.report());
    } finally {
      // Without the metadata, the lease may pass to another gateway unnoticed.
      await this.#keepOnly(mine);
    }
    for (const route of mine) this.#senderOf(route).wake();
    await this.#tombstones.step(run);
  }

  async #eachSender(call: (sender: RouteSender) => Promise<void>): Promise<void> {
    await mapConcurrently([...this.#senders.values()], routesAtOnce, call);
  }

  async #keepOnly(routes: readonly Route[]): Promise<void> {
    const kept = new Set(routes.map(routeName));
    const ended = [...this.#senders].filter(([name]) => !kept.has(name));
    for (const [name] of ended) this.#senders.delete(name);
    await Promise.all(ended.map(([, sender]) => sender.close()));
  }

  #senderOf(route: Route): RouteSender {
    const known = this.#senders.get(routeName(route));
    if (known !== undefined) return known;
    const lanes = this.#lanes.get(route.remote) ?? { running: 0, freed: new Waiters() };
    this.#lanes.set(route.remote, lanes);
    const sender = new RouteSender(this.#context, {
      route,
      lanes,
      priority: this.#priority,
      onSent: (sizeBytes) => {
        this.counts.sent++;
        this.counts.sentBytes += sizeBytes;
        this.job.did(1);
      },
      onError: (error) => {
        this.counts.errors++;
        this.job.failed(error);
      },
    });
    this.#senders.set(routeName(route), sender);
    return sender;
  }
}
