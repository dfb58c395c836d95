import { randomBytes } from 'node:crypto';
import { Counter, Gauge, type Registry } from 'prom-client';
import { eventRoutes } from '../../admin/events/routes.ts';
import type { EnginePorts } from '../../backend/engine/engine.ts';
import { findDestination } from '../../backend/notifications/configuration.ts';
import { DeadLetters } from '../../backend/notifications/dead_letters.ts';
import { DeliveryWorker } from '../../backend/notifications/delivery_worker.ts';
import type { QueueObservation } from '../../backend/notifications/destination_queue.ts';
import { missingNatsPackages } from '../../backend/notifications/destinations/nats.ts';
import { eventObserver } from '../../backend/notifications/event_observer.ts';
import { eventReporter } from '../../backend/notifications/event_reporter.ts';
import type { Config } from '../config/config.ts';
import { connectionKey } from '../config/connections.ts';
import type { Settings } from '../config/settings.ts';
import { decodeValues, valuesRow } from '../config/stored_values.ts';
import { UsageError } from '../errors.ts';
import { BacklogMark } from './backlog_mark.ts';
import { openDestination } from './event_destinations.ts';
import { deliveryHealth, deliveryMetrics, type EventHealth } from './event_health.ts';
import type { Feature, FeatureThread } from './feature.ts';
import { FollowingDelivery } from './following_delivery.ts';
import { idleRuleHealth } from './event_rules.ts';
import { formatAddress } from '../../base/http/address.ts';

const lossWarningMinutes = 60;

/** Records the events of buckets, and delivers them to their destinations. */
export const events: Feature<
  FollowingDelivery & { hasLostEvents(): boolean; readonly mark: BacklogMark },
  () => EventHealth[]
> = {
  check: ({ config }) => {
    const missing = config.notifications.some(({ type }) => type === 'nats') ? missingNatsPackages() : [];
    if (missing.length > 0) {
      throw new UsageError(
        `${config.file}: notifications: type "nats" needs optional packages; install them beside s3d: npm install ${missing.join(' ')}`,
      );
    }
  },
  observer: observerOf,
  worker: (engine, thread) => {
    const { context, registry, jobs, holder } = thread;
    const { config, settings, logger } = context;
    const lossMinute = (context.threads ?? context.mainThread)?.eventLossMinute ?? new Int32Array(1);
    const minute = (): number => Math.floor(engine.clock() / 60_000);
    const hasLostEvents = (): boolean => {
      const last = Atomics.load(lossMinute, 0);
      return last > 0 && minute() - last <= lossWarningMinutes;
    };
    const mark = new BacklogMark('events', { context, holder });
    const reportEvent = eventReporter({
      state: engine.state,
      rowsOf: observerOf(engine, thread),
      onBacklog: (isWaiting) => void mark.set(isWaiting),
      onLoss: (error, count) => {
        unqueuedCounter(registry).inc(count);
        const now = minute();
        if (Atomics.exchange(lossMinute, 0, now) === now) return;
        logger.warn({ err: error }, 'events were dropped: they could not be queued');
        mark.noteLoss();
      },
    });
    // The metrics exist only once there is a destination.
    let observe: ReturnType<typeof queueMetrics> | undefined;
    const open = (destinations: Config['notifications']): DeliveryWorker =>
      new DeliveryWorker({
        ...engine,
        destinations: destinations.map((one) => openDestination(one, config.base_path)),
        holder,
        maxQueued: config.events.queue_limit,
        retentionMs: config.events.retention,
        observe: (observe ??= queueMetrics(registry)),
      });
    return Object.assign(new FollowingDelivery({ settings, jobs, logger, open }), {
      reportEvent,
      hasLostEvents,
      mark,
    });
  },
  ownHealth: ({ worker }) => ({
    obstacles: () => [],
    warnings: () => [
      ...(worker.hasLostEvents()
        ? ['events of reads, tags or locks were dropped in the last hour; the log says why']
        : []),
      ...(worker.mark.hasEarlierLoss
        ? ['events of reads, tags or locks may have been lost before a restart in the last hour']
        : []),
    ],
  }),
  prepare: async (_, { worker }) => {
    await worker.mark.recover();
    return [];
  },
  open: ({ context: { settings }, engine }) => {
    const names = (): string[] => settings.current.notifications.map(({ name }) => name);
    const ofDelivery = deliveryHealth(engine, names);
    const ofRules = idleRuleHealth(engine, notificationTypes(settings));
    return () => {
      const { api, disks } = settings.current.minio;
      const mayHaveRules = api || disks.length > 0 || settings.dialect.minioEventRules || names().length > 0;
      return mayHaveRules ? [ofDelivery, ofRules] : [ofDelivery];
    };
  },
  warnings:
    ({ part }) =>
    async () =>
      (await Promise.all(part().map((check) => check.warnings()))).flat(),
  suggestions:
    ({ part }) =>
    async () =>
      (await Promise.all(part().map((check) => check.notes()))).flat(),
  metrics: ({ registry, engine }) => {
    unqueuedCounter(registry);
    deliveryMetrics(registry, engine);
  },
  routes: (_admin, { context: { settings }, engine: { state, clock } }) =>
    eventRoutes(new DeadLetters({ state, clock, randomBytes }), (name) =>
      hasDestination(name, { settings, state }),
    ),
  start: ({ context }) => ({ eventTargets: () => context.settings.current.notifications }),
};

function observerOf(
  { state, logger, clock }: EnginePorts,
  { context: { settings, identity }, registry }: FeatureThread,
): ReturnType<typeof eventObserver> {
  const config = settings.fromFile;
  const types = notificationTypes(settings);
  return eventObserver({
    ...{ state, clock, randomBytes, logger },
    region: config.region,
    source: config.events.source,
    site: {
      region: config.any_region ? '' : config.region,
      deploymentId: identity.clusterId,
      endpoint: config.proxy.s3_url ?? `${config.tls ? 'https' : 'http'}://${formatAddress(config)}`,
    },
    types,
    isIndex: (rule) => {
      const name = findDestination(rule, types);
      return settings.current.notifications.some(
        (one) => one.name === name && 'format' in one && one.format === 'namespace',
      );
    },
    onDrop: () => unqueuedCounter(registry).inc(),
    hasDestination: (name) => hasDestination(name, { settings, state }),
  });
}

/** A bucket can name a new destination before this gateway has heard of it, and its events must not be lost. */
async function hasDestination(
  name: string,
  { settings, state }: { readonly settings: Settings; readonly state: EnginePorts['state'] },
): Promise<boolean> {
  if (settings.current.notifications.some((one) => one.name === name)) return true;
  const key = connectionKey({ kind: 'notifications', name });
  // Nothing would deliver or limit the queue of a destination that can't be used.
  return !settings.ignored.has(key) && key in decodeValues(await state.get(valuesRow.table, valuesRow.key));
}

/**
 * Returns the type of each notification destination by its name. Owners of buckets select destinations by these names.
 */
export function notificationTypes(settings: Settings): ReadonlyMap<string, string> {
  const types = new Map<string, string>();
  const follow = ({ notifications }: Config): void => {
    types.clear();
    for (const { name, type } of notifications) types.set(name, type);
  };
  follow(settings.current);
  settings.onChange(follow);
  return types;
}

/** Returns the counter of the events that never reached a queue. The first call in a thread registers it. */
function unqueuedCounter(registry: Registry): Counter {
  const name = 's3d_notification_unqueued_events_total';
  const help =
    'Events that were dropped at once, because their destination was removed or the metadata did not take them';
  const known = registry.getSingleMetric(name);
  return known instanceof Counter ? known : new Counter({ name, help, registers: [registry] });
}

/** Registers the metrics of event notifications, and returns the function that feeds them. */
export function queueMetrics(registry: Registry): (observation: QueueObservation) => void {
  const registers = [registry];
  const events = new Counter({
    name: 's3d_notification_events_total',
    help: 'Events by destination and what became of them: delivered, failed (and tried again), refused (and kept), dropped',
    labelNames: ['destination', 'outcome'],
    registers,
  });
  const queued = new Gauge({
    name: 's3d_notification_events_queued',
    help: 'Events that wait, as last counted by the gateway that delivers',
    labelNames: ['destination'],
    registers,
  });
  return (observation) => {
    const { destination } = observation;
    for (const outcome of ['delivered', 'failed', 'refused', 'dropped'] as const) {
      const count = observation[outcome];
      if (count !== undefined && count > 0) events.inc({ destination, outcome }, count);
    }
    if (observation.queued !== undefined) queued.set({ destination }, observation.queued);
  };
}
