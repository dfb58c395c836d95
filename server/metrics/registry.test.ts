import { Counter } from 'prom-client';
import { afterEach, expect, test, vi } from 'vitest';
import { selectMetrics } from '../../base/deprecated_metrics.ts';
import { readGauge } from './instruments.ts';
import { createRegistry, ProcessRegistry } from './registry.ts';
import { seriesOf } from './testing/series.ts';

afterEach(() => vi.useRealTimers());

test('a metric that fails or hangs is left out and counted, and is not read again while it hangs', async () => {
  vi.useFakeTimers();
  const registry = new ProcessRegistry();
  const hang = vi.fn(() => new Promise<never>(() => undefined));
  readGauge(registry, { name: 'hangs', help: 'h', read: hang });
  readGauge(registry, { name: 'fails', help: 'h', read: () => Promise.reject(new Error('no disk')) });
  readGauge(registry, { name: 'none', help: 'h', read: () => [[{}, null]] });
  readGauge(registry, { name: 'works', help: 'h', read: () => [[{}, 7]] });
  const first = registry.metrics();
  expect(registry.metrics()).toBe(first);
  await vi.advanceTimersByTimeAsync(4000);
  expect(seriesOf(await first)).toEqual({
    works: 7,
    's3d_scrape_failures_total{metric="fails"}': 1,
    's3d_scrape_failures_total{metric="hangs"}': 1,
  });
  expect(seriesOf(await registry.metrics())).toEqual({
    works: 7,
    's3d_scrape_failures_total{metric="fails"}': 2,
    's3d_scrape_failures_total{metric="hangs"}': 2,
  });
  expect(hang).toHaveBeenCalledOnce();
});

test('the series of threads are added to those of the main thread', async () => {
  const [main, thread] = [new ProcessRegistry(), new ProcessRegistry()];
  const counter = (registry: ProcessRegistry): Counter =>
    new Counter({ name: 'calls_total', help: 'h', labelNames: ['peer'], registers: [registry] });
  counter(main).inc({ peer: 'a' }, 2);
  const ofThread = counter(thread);
  ofThread.inc({ peer: 'a' }, 3);
  ofThread.inc({ peer: 'b' }, 4);
  main.addThread(async () => structuredClone(await thread.families()));
  expect(seriesOf(await main.metrics())).toEqual({ 'calls_total{peer="a"}': 5, 'calls_total{peer="b"}': 4 });
});

test('the process has the standard names; the old ones stay unless a scrape does without them', async () => {
  const usedBefore = process.cpuUsage().user / 1e6;
  const text = await createRegistry().metrics();
  const all = seriesOf(text);
  expect(all['process_cpu_seconds_total']).toBeGreaterThanOrEqual(usedBefore);
  expect(all['s3d_process_cpu_seconds_total']).toBe(all['process_cpu_seconds_total']);
  expect(text).toContain('# TYPE s3d_nodejs_active_handles_total gauge');
  const current = seriesOf(selectMetrics(text, { deprecated: false }));
  const isOld = (name: string): boolean => /^s3d_(process_|nodejs_active_\w+_total)/.test(name);
  expect(Object.keys(current)).toEqual(Object.keys(all).filter((name) => !isOld(name)));
});
