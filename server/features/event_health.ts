/** Reports delayed, dropped and refused events to `health` and to Prometheus. */
import type { Registry } from 'prom-client';
import type { Suggestion } from '../../admin/cluster/api.ts';
import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import { readIncidents } from '../../backend/notifications/incidents.ts';
import { deadLetters, destinationsUnder, oldestEventMs } from '../../backend/notifications/queue_rows.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { readableDuration } from '../../base/text/durations.ts';
import { readGauge } from '../metrics/instruments.ts';
import { sharedReading } from '../metrics/reading.ts';
import { warnsOfLossMs } from './backlog_mark.ts';
import { healthReading } from './feature.ts';

const lateMs = 5 * 60_000;

interface Ports {
  readonly state: GlobalState;
  readonly clock: () => number;
}

interface DeliveryState {
  readonly incidents: Awaited<ReturnType<typeof readIncidents>>;
  /** Names of the destinations with dead letters. */
  readonly refusing: readonly string[];
}

export interface EventHealth {
  warnings(): Promise<Problem[]>;
  notes(): Promise<Suggestion[]>;
}

async function readDelivery(state: GlobalState): Promise<DeliveryState> {
  const [incidents, refusing] = await Promise.all([
    readIncidents(state),
    destinationsUnder(state, deadLetters.key),
  ]);
  return { incidents, refusing };
}

/**
 * Returns warnings for the faults of destinations, and notes for what one account can cause alone.
 * @param names returns the names of the destinations
 */
export function deliveryHealth({ state, clock }: Ports, names: () => readonly string[]): EventHealth {
  const read = sharedReading(async () => {
    const [delivery, oldestMs] = await Promise.all([readDelivery(state), oldestEventMs(state, names())]);
    return { ...delivery, oldestMs };
  }, healthReading);
  const isRecent = (incident: { readonly atMs: number } | undefined): boolean =>
    incident !== undefined && Math.abs(clock() - incident.atMs) < warnsOfLossMs;
  return {
    async warnings() {
      const found = await read();
      if (found === undefined) return names().length === 0 ? [] : [unread('the queue of events')];
      const { dropped, refusing } = found.incidents;
      const waitedMs = clock() - found.oldestMs;
      const problems: Problem[] = [];
      if (waitedMs > lateMs)
        problems.push(
          `events have waited ${readableDuration(waitedMs / 1000)} for a destination; the log says why`,
        );
      if (isRecent(dropped))
        problems.push(
          'events were dropped in the last hour, because a destination did not take them; the log names it',
        );
      if (isRecent(refusing) && found.refusing.some((name) => name === refusing?.destination))
        problems.push(
          "a destination has refused the events of several accounts; see 's3d admin events list'",
        );
      return problems;
    },
    async notes() {
      const { incidents, refusing = [] } = (await read()) ?? {};
      const notes = refusing.map((name) => ({
        problem: `the destination ${name} has refused events, which are kept`,
        remedy: "'s3d admin events list' says why; then resend or discard them",
      }));
      if (isRecent(incidents?.excess)) {
        notes.push({
          problem: `events of reads, or refused ones, were dropped in the last hour: ${incidents?.excess?.destination} has too many`,
          remedy: 'have the owners of the buckets ask for fewer events, or raise [events] queue_limit',
        });
      }
      return notes;
    },
  };
}

/** Registers gauges that are read from the metadata, so that a restart hides no loss from the alerts. */
export function deliveryMetrics(registry: Registry, ports: Pick<Ports, 'state'>): void {
  const read = sharedReading(() => readDelivery(ports.state));
  readGauge(registry, {
    name: 's3d_notification_last_drop_timestamp_seconds',
    help: 'When events were last dropped from a queue, or 0. The cause is the `destination`, or the `excess` of an account',
    labelNames: ['cause'],
    read: async () => {
      const incidents = (await read())?.incidents;
      return (
        incidents && [
          [{ cause: 'destination' }, (incidents.dropped?.atMs ?? 0) / 1000],
          [{ cause: 'excess' }, (incidents.excess?.atMs ?? 0) / 1000],
        ]
      );
    },
  });
  readGauge(registry, {
    name: 's3d_notification_has_refused_events',
    help: '1 for each destination with refused events that nobody has resent or discarded',
    labelNames: ['destination'],
    read: async () => (await read())?.refusing.map((destination) => [{ destination }, 1]),
  });
}
