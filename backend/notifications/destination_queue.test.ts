import { randomBytes } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { maxRowLocks } from '../../s3db/database.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { DeadLetters } from './dead_letters.ts';
import { UndeliverableError } from './destination.ts';
import { DestinationQueue, type QueueOptions } from './destination_queue.ts';
import { readIncidents } from './incidents.ts';
import { queuedEvents, queueKey, queuePrefix } from './queue_rows.ts';

const never = new AbortController().signal;

interface Sent {
  readonly key: string;
  /** Place in the queue. */
  readonly at: number;
}

function open(deliver: (event: Sent) => unknown, options: Partial<QueueOptions> = {}) {
  const state = new MemoryState();
  const ports = { state, clock: () => 1_000_000, randomBytes };
  const queue = new DestinationQueue(
    {
      ...{ name: 'bus', type: 'kafka', maxInFlight: 256, close: () => Promise.resolve() },
      deliver: async ({ body }) => {
        await deliver(JSON.parse(body) as Sent);
      },
    },
    { ...ports, logger: quietLogger, maxQueued: 100_000, retentionMs: 86_400_000, ...options },
  );
  const add = (sent: Sent, { account = 'a', eventName = 'ObjectCreated:Put' } = {}): Promise<void> => {
    const s3 = { bucket: { name: 'b', ownerIdentity: { principalId: account } }, object: { key: sent.key } };
    const body = JSON.stringify({ ...sent, Records: [{ eventName, s3 }] });
    return queuedEvents
      .withKey(queueKey('bus', { atMs: sent.at, unique: new Uint8Array(8) }))
      .write(state, { body });
  };
  const drain = async (): Promise<void> => {
    while ((await state.scan({ table: 'state', prefix: queuePrefix(), limit: 1 })).items.length > 0) {
      queue.endBackOff();
      await queue.pass(never);
    }
  };
  return { state, queue, add, drain, letters: new DeadLetters(ports) };
}

test('a broker gets 256 events at a time, but one of each key, in order, also if some fail', async () => {
  const [running, failed, taken] = [new Set<string>(), new Set<number>(), new Array<Sent>()];
  const most = { running: 0, overlaps: 0 };
  const { state, add, drain } = open(async (sent) => {
    if (running.has(sent.key)) most.overlaps += 1;
    most.running = Math.max(most.running, running.add(sent.key).size);
    await setImmediate();
    running.delete(sent.key);
    if (sent.at % 997 === 996 && failed.size < failed.add(sent.at).size) throw new Error('busy');
    taken.push(sent);
  });
  for (let at = 0; at < 3000; at++) await add({ key: at % 10 === 0 ? 'hot' : `k${at % 701}`, at });
  const batches = vi.spyOn(state, 'batch');
  await drain();
  expect([most, taken.length]).toEqual([{ running: 256, overlaps: 0 }, 3000]);
  for (const ofKey of Map.groupBy(taken, ({ key }) => key).values())
    expect(ofKey).toEqual(ofKey.toSorted((a, b) => a.at - b.at));
  expect(Math.max(...batches.mock.calls.map(([{ operations }]) => operations.length))).toBeLessThanOrEqual(
    maxRowLocks,
  );
});

test('an event that is committed behind the reader is not overtaken by a later one of its key', async () => {
  const taken: number[] = [];
  const { add, drain } = open(async ({ key, at }) => {
    if (key === 'late') taken.push(at);
    if (at === 10) for (const place of [1, 5000]) await add({ key: 'late', at: place });
  });
  for (let at = 10; at < 1500; at++) await add({ key: `k${at}`, at });
  await drain();
  expect(taken).toEqual([1, 5000]);
});

test('an event that always fails delays no other key, but an outage makes all wait', async () => {
  const tried: string[] = [];
  const { queue, add } = open(
    ({ key }) => tried.push(key) > 0 && key !== 'good' && Promise.reject(new Error('500')),
    { backOffMs: { first: 3_600_000, longest: 3_600_000 } },
  );
  await add({ key: 'bad', at: 1 });
  await queue.pass(never);
  await add({ key: 'good', at: 2 });
  await queue.pass(never);
  expect(tried.splice(0)).toEqual(['bad', 'good']);
  for (let at = 10; at < 200; at++) await add({ key: `k${at}`, at });
  await vi.waitUntil(() => queue.pass(never).then(() => tried.length > 0));
  expect(tried.splice(0).length).toBeLessThan(16);
  await queue.pass(never);
  expect(tried).toEqual([]);
});

test('dead letters keep the limit of the queue, and one account does not displace those of another', async () => {
  const refuse = ({ key }: Sent) => key !== 'good' && Promise.reject(new UndeliverableError('too large'));
  const { state, add, drain, letters } = open(refuse, { maxQueued: 3 });
  await add({ key: 'quiet', at: 1 }, { account: 'other' });
  for (const at of [2, 3, 4, 5]) await add({ key: 'busy', at });
  await add({ key: 'good', at: 6 });
  await drain();
  const { items } = await letters.list({ destination: 'bus' });
  expect(items.map(({ body }) => (JSON.parse(body) as Sent).at)).toEqual([1, 4, 5]);
  expect(await readIncidents(state)).toMatchObject({ dropped: undefined, excess: { destination: 'bus' } });
});

test('a resend of many pages ends, although its events are refused again, and keeps their IDs', async () => {
  const { add, drain, letters } = open(() => Promise.reject(new UndeliverableError('too large')));
  for (let at = 0; at < 300; at++) await add({ key: 'k', at });
  await drain();
  const before = await letters.list({ destination: 'bus' });
  let [count, cursor] = [0, undefined as string | undefined];
  do {
    const page = await letters.resend({ destination: 'bus', cursor });
    [count, cursor] = [count + page.items.length, page.next];
    await drain();
  } while (cursor !== undefined);
  expect([count, await letters.list({ destination: 'bus' })]).toEqual([300, before]);
});

test.each([
  ['ObjectAccessed:Get', true, 'excess'],
  ['ObjectAccessed:Get', false, 'dropped'],
  ['ObjectCreated:Put', true, 'dropped'],
])('a surplus of %s, while the destination works (%s), counts as %s', async (eventName, works, kind) => {
  const { state, queue, add } = open(({ at }) => (works && at === 1) || Promise.reject(new Error('busy')), {
    maxQueued: 1,
  });
  for (const at of [1, 2, 3]) await add({ key: 'k', at }, { eventName });
  await queue.pass(never);
  expect(Object.entries(await readIncidents(state)).flatMap(([name, one]) => (one ? name : []))).toEqual([
    kind,
  ]);
});
