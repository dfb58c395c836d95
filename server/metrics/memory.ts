import type { Registry } from 'prom-client';
import type { TransferMemory } from '../../s3/transfer_memory.ts';
import { readCounter, readGauge } from './instruments.ts';

export function budgetMetric(registry: Registry, budgetBytes: number): void {
  readGauge(registry, {
    name: 's3d_memory_budget_bytes',
    help: 'Memory that the process plans with',
    read: () => [[{}, budgetBytes]],
  });
}

export function transferMetrics(registry: Registry, memory: Pick<TransferMemory, 'stats'>): void {
  const gauges = [
    ['limitBytes', 's3d_transfers_limit_bytes', 'Part of the memory budget for uploads and downloads'],
    [
      'reservedBytes',
      's3d_transfers_reserved_bytes',
      'Memory that running uploads and downloads have reserved',
    ],
    ['waiting', 's3d_transfers_waiting', 'Uploads and downloads that wait for memory'],
  ] as const;
  for (const [field, name, help] of gauges)
    readGauge(registry, { name, help, read: () => [[{}, memory.stats()[field]]] });
  readCounter(registry, {
    name: 's3d_transfers_refused_total',
    help: 'Uploads and downloads that got SlowDown for lack of memory',
    read: () => [[{}, memory.stats().refused]],
  });
}
