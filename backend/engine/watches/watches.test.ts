import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import type { Watch, WatchScope } from '../../change_feed.ts';
import { BackendError } from '../../errors.ts';
import { openEngineAndContext, type EngineOptions } from '../engine.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';
import type { FeedLimits } from './feed.ts';
import { Watches } from './watches.ts';

const owner = { id: 'ann', displayName: 'ann' };
const authorize = (): void => undefined;
const patience = { timeout: 20_000 };
let fixture: Fixture;
let stack: AsyncDisposableStack;

beforeEach(async () => {
  stack = new AsyncDisposableStack();
  fixture = await openFixture({ runsBackgroundJobs: false });
  stack.defer(() => fixture.close());
  await create('one');
});
afterEach(() => stack.disposeAsync());

async function create(bucket: string, of = owner): Promise<void> {
  await fixture.engine.createBucket({ bucket, owner: of, region: 'eu-test-1' });
}

async function put(key: string, bucket = 'one'): Promise<void> {
  const body = { stream: ReadableStream.from([Buffer.from('x')]), sizeBytes: 1 };
  await fixture.engine.putObject({ bucket, key, owner, authorize, body, metadata: { system: {}, user: {} } });
}

/** Opens the watches of a second gateway. */
async function gateway(
  limits: Partial<FeedLimits> = {},
  more: Partial<EngineOptions> = {},
): Promise<Watches> {
  const { state, data } = fixture;
  const options = { state, data, region: 'eu-test-1', logger: quietLogger, gcDelayMs: 1, ...more };
  const { engine, context } = await openEngineAndContext({
    ...options,
    type: 'filesystem',
    runsBackgroundJobs: false,
  });
  stack.defer(() => engine.close());
  return stack.adopt(new Watches(context, { pollMs: 5, ...limits }), (watches) => watches.close());
}

function watch(
  watches: Watches,
  scope: WatchScope = { bucket: 'one' },
  signal = new AbortController().signal,
): Promise<Watch> {
  return watches.watch({ scope, wants: () => true, signal });
}

async function next(from: Watch, count: number): Promise<string[]> {
  const seen: string[] = [];
  while (seen.length < count)
    seen.push(...(await from.take(1000)).map(({ event, bucket, key }) => `${event} ${bucket}/${key}`));
  return seen;
}

async function rows(): Promise<string[]> {
  const keys = await Array.fromAsync(fixture.state.listKeys('state', Buffer.from('watch:')));
  return keys.map((key) => Buffer.from(key).toString('latin1'));
}

async function isMarked(bucket: string): Promise<boolean> {
  return (await fixture.engine.headBucket({ bucket, authorize })).settings.has('watch');
}

/** Holds the next batch back. Resolves with the function that lets it go. */
function holdBatch(): Promise<() => void> {
  return new Promise((held) => {
    fixture.state.onBatch = async (_batch, apply) => {
      fixture.state.onBatch = (_later, applyLater) => applyLater();
      await new Promise<void>((release) => held(release));
      return apply();
    };
  });
}

it('costs a write no read and no row while nobody watches', async () => {
  const tables: string[] = [];
  fixture.state.onGet = async (table) => void tables.push(table);
  await put('a');
  expect(tables).not.toContain('state');
  expect(await rows()).toEqual([]);
});

it('reports a write that was on its way when the watch began', async () => {
  const watches = await gateway();
  const holding = holdBatch();
  const writing = put('early');
  const release = await holding;
  const changes = await watch(watches);
  release();
  await writing;
  expect(await next(changes, 1)).toEqual(['ObjectCreated:Put one/early']);
});

it('reports only what was committed, in order, to each gateway', async () => {
  const both = [await watch(await gateway()), await watch(await gateway())];
  const { onBatch } = fixture.state;
  fixture.state.onBatch = () => Promise.reject(new Error('lost'));
  await expect(put('lost')).rejects.toThrow();
  fixture.state.onBatch = onBatch;
  const expected = [];
  for (let round = 0; round < 10; round++) {
    await put('a');
    await fixture.engine.deleteObject({ bucket: 'one', key: 'a', authorize });
    expected.push('ObjectCreated:Put one/a', 'ObjectRemoved:Delete one/a');
  }
  for (const changes of both) expect(await next(changes, 20)).toEqual(expected);
});

it('follows a bucket that the config of another gateway creates', async () => {
  const changes = await watch(await gateway(), { account: owner.id });
  await gateway({}, { buckets: [{ name: 'two', owner, public: false }] });
  expect(await isMarked('two')).toBe(true);
  await put('a', 'two');
  expect(await next(changes, 2)).toEqual(['BucketCreated:* two/', 'ObjectCreated:Put two/a']);
});

it("follows an account's buckets, also one whose creation was on its way", async () => {
  const watches = await gateway();
  const holding = holdBatch();
  const creating = create('two');
  const release = await holding;
  const changes = await watch(watches, { account: owner.id });
  release();
  await creating;
  await create('theirs', { id: 'bob', displayName: 'bob' });
  await put('a', 'theirs');
  await put('a', 'two');
  await fixture.engine.deleteBucket({ bucket: 'one', authorize });
  expect(await next(changes, 3)).toEqual([
    'BucketCreated:* two/',
    'ObjectCreated:Put two/a',
    'BucketRemoved:* one/',
  ]);
  expect(await isMarked('theirs')).toBe(false);
});

it('removes the marks that no watch needs, and at last all its rows', async () => {
  await create('two');
  const watches = await gateway({ lingerMs: 10 });
  const [ofAll, ofOne] = [new AbortController(), new AbortController()];
  await watch(watches, { account: owner.id }, ofAll.signal);
  const changes = await watch(watches, { bucket: 'one' }, ofOne.signal);
  ofAll.abort();
  await vi.waitFor(async () => expect(await isMarked('two')).toBe(false), patience);
  await put('a');
  expect(await next(changes, 1)).toEqual(['ObjectCreated:Put one/a']);
  ofOne.abort();
  await vi.waitFor(async () => expect(await rows()).toEqual([]), patience);
  expect(await isMarked('one')).toBe(false);
  const again = await watch(watches);
  await put('b');
  expect(await next(again, 1)).toEqual(['ObjectCreated:Put one/b']);
});

it('lets a writer clear the feed of a stalled gateway, whose watch then fails', async () => {
  const resumed = Promise.withResolvers<undefined>();
  stack.defer(() => resumed.resolve(undefined));
  fixture.state.onScan = ({ prefix, limit }) =>
    limit > 1000 && Buffer.from(prefix).toString().endsWith('/c') ? resumed.promise : undefined;
  const changes = await watch(await gateway({ leaseMs: 60 }));
  fixture.state.timeMs = () => Date.now() + 60_000;
  await put('a');
  await vi.waitFor(async () => expect(await rows()).toEqual([]), patience);
  expect(await isMarked('one')).toBe(false);
  resumed.resolve(undefined);
  await expect(next(changes, 1)).rejects.toMatchObject({ code: 'ServiceUnavailable' });
});

it('fails when the queue cannot be read', async () => {
  const changes = await watch(await gateway());
  fixture.state.onScan = () => Promise.reject(new Error('no leader'));
  await expect(next(changes, 1)).rejects.toMatchObject({ code: 'ServiceUnavailable' });
});

it.each([{ watchBytes: 1000 }, { totalBytes: 1000 }])(
  'ends only the watch of a slow reader: %o',
  async (limits) => {
    const watches = await gateway(limits);
    const [slow, quick] = [await watch(watches), await watch(watches)];
    for (let count = 0; count < 10; count++) {
      await put('a');
      await next(quick, 1);
    }
    await expect(slow.take(0)).rejects.toMatchObject({ code: 'SlowDown' });
  },
);

it('refuses to begin beside an older gateway, or for a missing bucket', async () => {
  const requireFormat = (): Promise<void> =>
    Promise.reject(new BackendError('ServiceUnavailable', 'Upgrade'));
  await expect(watch(await gateway({}, { requireFormat }))).rejects.toThrow('Upgrade');
  expect(await rows()).toEqual([]);
  await expect(watch(await gateway(), { bucket: 'none' })).rejects.toMatchObject({ code: 'NoSuchBucket' });
});
