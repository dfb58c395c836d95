import { expect, onTestFinished, test } from 'vitest';
import { createHarness } from '../../s3/testing/harness.ts';
import { pacesOfRemotes, progressOf } from './progress.ts';
import type { MigrationRow } from './rows.ts';
import { bucket, openStores, put } from './testing/stores.ts';

test('shows the total, what has arrived and the time left before a page is complete', async () => {
  let nowMs = 0;
  const { source, remotes, worker, start, run } = await openStores({}, { monotonicClock: () => nowMs });
  for (const key of ['a', 'b', 'c']) await put(source, key);
  const gate = Promise.withResolvers<undefined>();
  onTestFinished(() => gate.resolve(undefined));
  remotes.intercept = async ({ key }, apply) => {
    if (key === 'a') nowMs += 3000;
    else if (key !== '') await gate.promise;
    return apply();
  };
  expect((await start()).total).toBeUndefined();
  const running = worker.runNow();
  const total = { versions: 3, bytes: 3 };
  await expect
    .poll(() => worker.control.status(bucket), { timeout: 10_000 })
    .toMatchObject({ versions: 1, total, leftMs: 6000, bytesPerSecond: expect.closeTo(1 / 3) as unknown });
  expect(await worker.control.pause(bucket)).toMatchObject({ leftMs: undefined, bytesPerSecond: undefined });
  gate.resolve(undefined);
  await running;
  await worker.control.resume(bucket);
  expect(await run()).toMatchObject({ ...total, total, leftMs: undefined });
});

test('estimates a bucket that waits for its turn with the pace of its remote', () => {
  const row = (more: Partial<MigrationRow>) =>
    ({ remote: 'old', phase: 'copy', step: 'versions', versions: 0, bytes: 0, ...more }) as MigrationRow;
  const waiting = row({ listed: { versions: 0, bytes: 5000 }, pace: { work: 0, ms: 20 } });
  const verified = row({ phase: 'verify', pace: { work: 1000, ms: 4000 } });
  const others = [waiting, verified, row({ remote: 'other', pace: { work: 1, ms: 1 } })];
  const among = (rows: MigrationRow[]) => progressOf(waiting, pacesOfRemotes(rows).get('old'));
  expect(among([...others, row({ pace: { work: 1000, ms: 2000 } })])).toMatchObject({
    leftMs: 10_000,
    bytesPerSecond: undefined,
  });
  expect(among(others).leftMs).toBe(20_000);
  expect(among([waiting]).leftMs).toBeUndefined();
});

test('continues an interrupted count, and shows no part of it as the total', async () => {
  const { source, remotes, worker, start, run } = await openStores();
  for (const key of ['a', 'b', 'c']) await put(source, key);
  const { send } = createHarness({ backend: source });
  remotes.intercept = ({ query }) =>
    query.has('key-marker')
      ? Promise.reject(new Error('down'))
      : send({ target: `/${bucket}?versions&max-keys=2` });
  await start();
  await expect(run()).rejects.toThrow('down');
  expect((await worker.control.status(bucket))?.total).toBeUndefined();
  remotes.intercept = undefined;
  expect((await run())?.total).toEqual({ versions: 3, bytes: 3 });
});
