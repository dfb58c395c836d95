import { createHash } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { alice, put, region } from '../../../tests/contract/requests.ts';
import { encodeLifecycle } from '../../lifecycle/rules.ts';
import { deletedKey } from '../rows/row_keys.ts';
import { encodeDeleted } from '../rows/deleted_row.ts';
import { openFixture } from '../testing/fixture.ts';
import { countGarbage, countLifecyclePasses } from './backlogs.ts';

const dayMs = 24 * 60 * 60 * 1000;

test('counts little garbage exactly, and estimates much of it from one page', async () => {
  const { state, engine, close } = await openFixture({ gcDelayMs: dayMs });
  onTestFinished(close);
  await engine.createBucket({ bucket: 'waste', owner: alice, region });
  for (let i = 0; i < 3; i += 1) await put(engine, { bucket: 'waste', key: 'k' }, Buffer.alloc(100_000));
  expect(await countGarbage(state, 0)).toEqual({ pending: 2, due: 0 });
  await state.batch({
    conditions: [],
    operations: Array.from({ length: 5000 }, (_, i) => ({
      type: 'put',
      table: 'objects',
      key: deletedKey(createHash('sha256').update(String(i)).digest()),
      value: encodeDeleted({ deletedMs: i % 2 === 0 ? Date.now() : Date.now() - 3_600_000 }),
    })),
  });
  const { pending, due } = await countGarbage(state, Date.now() - 1_800_000);
  expect(Math.abs(pending - 5000)).toBeLessThan(500);
  expect(Math.abs(due - 2500)).toBeLessThan(400);
});

test('a bucket with lifecycle rules is pending from midnight until its pass is complete', async () => {
  let nowMs = Date.UTC(2026, 0, 1, 12);
  const clocks = { clock: () => nowMs, monotonicClock: () => nowMs };
  const { state, engine, close } = await openFixture({ ...clocks, lifecycle: { tickMs: 3_600_000 } });
  onTestFinished(close);
  const rules = encodeLifecycle([
    { id: 'r', enabled: true, filter: { form: 'filter' }, expiration: { days: 1 } },
  ]);
  await engine.createBucket({
    bucket: 'rules',
    owner: alice,
    region,
    settings: new Map([['lifecycle', rules]]),
  });
  await engine.runLifecycle();
  expect(await countLifecyclePasses(state, nowMs)).toEqual({ buckets: 1, pending: 0 });
  nowMs += dayMs;
  expect(await countLifecyclePasses(state, nowMs)).toEqual({ buckets: 1, pending: 1 });
  await engine.runLifecycle();
  expect(await countLifecyclePasses(state, nowMs)).toEqual({ buckets: 1, pending: 0 });
});
