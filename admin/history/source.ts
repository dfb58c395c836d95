import { addHistogram, type LatencyHistogram } from '../../base/latency_histogram.ts';
import type { DescribedJob } from '../jobs/api.ts';
import type { EventTarget } from './api.ts';

export const trafficIntervalMs = 300_000;
export const capacityIntervalMs = 6 * 3_600_000;
export const dayMs = 86_400_000;

export const counters = ['requests', 'clientErrors', 'serverErrors', 'receivedBytes', 'sentBytes'] as const;
export type Traffic = Record<(typeof counters)[number], number> & { readonly latencyMs: LatencyHistogram };

/** The requests that one process has finished in one interval. */
export interface TrafficRow {
  readonly startMs: number;
  readonly gateway: string;
  readonly traffic: Traffic;
}

/** Space of the whole store. A figure is null if it couldn't be read. */
export interface Capacity {
  readonly atMs: number;
  readonly storedBytes: number | null;
  readonly usedBytes: number | null;
  readonly freeBytes: number | null;
}

/** The state of a gateway, as it has last described it. */
export interface GatewayReport {
  readonly name: string;
  readonly adminUrl: string;
  /** Where other gateways ask it instead, if it has `[admin] relay_port`. */
  readonly relayUrl?: string;
  readonly servesS3: boolean;
  /** Newest format version that the gateway reads. Absent before version 3. */
  readonly format?: number;
  readonly atMs: number;
  /** Without the progress that is kept in the metadata, which each gateway can read for itself. */
  readonly jobs: readonly DescribedJob[];
  readonly eventTargets: readonly EventTarget[];
}

/** Reads what the gateways have recorded, together with the present figures of this one. `server/` implements it. */
export interface HistorySource {
  nowMs(): number;
  traffic(fromMs: number): Promise<{ readonly rows: readonly TrafficRow[]; readonly isTruncated: boolean }>;
  /** Returns the samples, oldest first. The last is of this moment. */
  capacity(fromMs: number): Promise<readonly Capacity[]>;
  /** Returns the report of this gateway first. */
  reports(): Promise<readonly [GatewayReport, ...GatewayReport[]]>;
}

export function noTraffic(): Traffic {
  return { requests: 0, clientErrors: 0, serverErrors: 0, receivedBytes: 0, sentBytes: 0, latencyMs: {} };
}

export function addTraffic(into: Traffic, other: Traffic): void {
  for (const name of counters) into[name] += other[name];
  addHistogram(into.latencyMs, other.latencyMs);
}

export function startOf(timeMs: number, intervalMs: number): number {
  return Math.floor(timeMs / intervalMs) * intervalMs;
}
