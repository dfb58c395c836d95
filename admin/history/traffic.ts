import { percentileMs } from '../../base/latency_histogram.ts';
import type { TrafficHistory } from './api.ts';
import { addTraffic, noTraffic, trafficIntervalMs, type TrafficRow } from './source.ts';

/** Adds up rows by interval and by gateway. Percentiles come from the added histograms. */
export function summarizeTraffic(
  rows: readonly TrafficRow[],
  { nowMs, gateway }: { readonly nowMs: number; readonly gateway?: string | undefined },
): Pick<TrafficHistory, 'intervals' | 'total' | 'gateways'> {
  const chosen = rows.filter((row) => gateway === undefined || row.gateway === gateway);
  return {
    intervals: [...Map.groupBy(chosen, ({ startMs }) => startMs)]
      .sort(([a], [b]) => a - b)
      .map(([startMs, same]) => ({
        start: new Date(startMs).toISOString(),
        seconds: Math.max(1, Math.min(trafficIntervalMs, nowMs - startMs) / 1000),
        gateways: new Set(same.map((row) => row.gateway)).size,
        ...figuresOf(same),
      })),
    total: figuresOf(chosen),
    gateways: [...Map.groupBy(rows, (row) => row.gateway)]
      .map(([name, same]) => ({ name, ...figuresOf(same) }))
      .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true })),
  };
}

function figuresOf(rows: readonly TrafficRow[]): TrafficHistory['total'] {
  const sum = noTraffic();
  for (const { traffic } of rows) addTraffic(sum, traffic);
  const percentile = (share: number): number | null => percentileMs(sum.latencyMs, share) || null;
  return {
    requests: sum.requests,
    client_errors: sum.clientErrors,
    server_errors: sum.serverErrors,
    received_bytes: sum.receivedBytes,
    sent_bytes: sum.sentBytes,
    p50_ms: percentile(0.5),
    p99_ms: percentile(0.99),
  };
}
