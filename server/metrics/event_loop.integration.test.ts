import { setTimeout as sleep } from 'node:timers/promises';
import { collectDefaultMetrics, Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { createRegistry } from './registry.ts';

/** Returns the values of all series. */
async function scrape(registry: Registry): Promise<Map<string, number>> {
  const lines = (await registry.metrics()).split('\n').filter((line) => /^\w\S+ \S+$/.test(line));
  return new Map(lines.map((line) => line.split(' ') as [string, string]).map(([k, v]) => [k, Number(v)]));
}

function blockMs(ms: number): void {
  const endMs = performance.now() + ms;
  while (performance.now() < endMs);
}

it('shows by how much the event loop was blocked since the last scrape', async () => {
  const registry = createRegistry();
  await sleep(20);
  setTimeout(() => blockMs(200), 5);
  await sleep(50);
  await sleep(5);
  const values = await scrape(registry);
  expect(values.get('s3d_nodejs_eventloop_lag_max_seconds')).toBeGreaterThan(0.1);
  expect(values.get('s3d_thread_event_loop_lag_max_seconds{thread="main"}')).toBeGreaterThan(0.1);
  expect(values.get('s3d_nodejs_eventloop_lag_p50_seconds')).toBeLessThan(0.1);
  expect(values.get('s3d_nodejs_eventloop_lag_min_seconds')).toBeLessThan(0.1);
});

it('keeps the names of all default metrics', async () => {
  const usual = new Registry();
  collectDefaultMetrics({ register: usual, prefix: 's3d_' });
  const names = (registry: Registry): string[] =>
    registry
      .getMetricsAsArray()
      .map(({ name }) => name)
      .sort();
  expect(names(createRegistry())).toEqual(expect.arrayContaining(names(usual)));
});
