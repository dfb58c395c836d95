import { Histogram, Registry } from 'prom-client';
import { expect, test } from 'vitest';
import { QuickHistogram } from './quick_histogram.ts';

test("a quick histogram shows the same as prom-client's", async () => {
  const metric = { name: 'seconds', help: 'Time', labelNames: ['disk'], buckets: [0.5, 1, 4] };
  const [ours, theirs] = [new Registry(), new Registry()];
  const quick = new QuickHistogram(ours, metric);
  const usual = new Histogram({ ...metric, registers: [theirs] });
  quick.observer({ disk: 'unused' });
  for (const [at, value] of [0, 0.5, 0.75, 1, 4, 4.5, 100].entries()) {
    quick.observer({ disk: `d${at % 2}` })(value);
    usual.observe({ disk: `d${at % 2}` }, value);
  }
  expect(await ours.metrics()).toBe(await theirs.metrics());
  expect(await theirs.getMetricsAsJSON()).toMatchObject(await ours.getMetricsAsJSON());
});
