import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { randomBytes } from 'node:crypto';
import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { systemClock } from '../../base/time/clock.ts';
import { decodePosition, positionKey } from '../../backend/distributed/repair/node_position.ts';
import { PositionKeeper } from '../../backend/distributed/repair/position_keeper.ts';
import { pendingComparisons } from '../../backend/distributed/repair/scan_cursor.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { reindexStore } from '../../shards/store/inspect.ts';
import type { ShardStore } from '../../shards/store/shard_store.ts';
import { diskOf, doubtOfRecovery } from './node_positions.ts';
import { segmentFileName } from '../../wal/format.ts';
import { openStampedStore } from './shard_nodes.ts';

let root: string;
let directory: string;
let state: MemoryState;

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'positions-'));
  directory = join(root, 'node');
  state = new MemoryState();
});

afterEach(async () => {
  await rm(root, { recursive: true });
});

interface RunningNode {
  readonly store: ShardStore;
  readonly keeper: PositionKeeper;
}

/** Opens the directory's store and compares it with the metadata. */
async function start(everyMs = 5): Promise<RunningNode> {
  const before = await startsKnown();
  const store = await openStampedStore(directory, { clusterId: 'c', nodeId: 1 });
  const keeper = PositionKeeper.open({
    node: 1,
    opened: diskOf(store),
    disk: () => diskOf(store),
    found: doubtOfRecovery(store.recovery, diskOf(store)),
    state,
    clock: systemClock,
    logger: quietLogger,
    randomBytes,
    everyMs,
  });
  if (state.failure === undefined) await expect.poll(startsKnown).toBe(before + 1);
  return { store, keeper };
}

async function startsKnown(): Promise<number> {
  const row = state.rows.get(`state:${Buffer.from(positionKey(1)).toString('hex')}`);
  return row === undefined ? 0 : decodePosition(row).starts;
}

async function stop({ store, keeper }: RunningNode): Promise<void> {
  await keeper.close();
  await store.close();
  await keeper.noteStop();
}

/** Ends it without a word in the metadata; the disk has what was acknowledged. */
async function kill({ store, keeper }: RunningNode): Promise<void> {
  await keeper.close();
  await store.close();
}

async function put(store: ShardStore, count = 5): Promise<void> {
  for (let i = 0; i < count; i += 1) {
    const body = (async function* () {
      yield randomBytes(1000);
    })();
    await store.put({ contentId: randomBytes(32), index: 0 }, { epoch: 1n, blockSizeBytes: 1000 }, body);
  }
}

/** Why a comparison is pending; forgets it. */
async function reasons(): Promise<string> {
  const [reason = 'none'] = await pendingComparisons(state);
  await state.delete('state', Buffer.from('scan-wanted/1'));
  return reason;
}

async function replaceBy(copy: string): Promise<void> {
  await rm(directory, { recursive: true });
  await cp(copy, directory, { recursive: true });
}

test('a node that stopped in order and has all that it had asks for nothing', async () => {
  const first = await start();
  expect(await reasons()).toContain('nothing tells what it had before');
  await put(first.store);
  await stop(first);
  for (let i = 0; i < 3; i += 1) {
    const next = await start();
    expect(await reasons()).toBe('none');
    await put(next.store, i);
    await stop(next);
  }
});

test('an older copy of the disk is noticed', async () => {
  const first = await start();
  await put(first.store);
  await stop(first);
  const copy = join(root, 'copy');
  await cp(directory, copy, { recursive: true });
  const second = await start();
  await reasons();
  await put(second.store);
  await stop(second);
  await replaceBy(copy);
  const third = await start();
  expect(await reasons()).toContain(
    'it has less than it had acknowledged, as an older copy of its disk would',
  );
  await stop(third);
});

test('an older copy is noticed as well when it reaches the last place that was written down', async () => {
  const first = await start(60_000);
  await reasons();
  const copy = join(root, 'copy');
  await kill(first);
  await cp(directory, copy, { recursive: true });
  const second = await start(60_000);
  await reasons();
  // Acknowledged after the row was written, and before the power failed.
  await put(second.store);
  await kill(second);
  await replaceBy(copy);
  const third = await start();
  expect(await reasons()).toContain('it did not stop in order');
  await stop(third);
});

test('an empty disk is noticed, also where the database answers later', async () => {
  const first = await start();
  await put(first.store);
  await stop(first);
  await reasons();
  await rm(directory, { recursive: true });
  state.failure = new UnavailableError('no leader');
  const second = await start();
  await put(second.store);
  state.failure = undefined;
  await expect.poll(() => reasons()).toContain('it started with an empty disk');
  await stop(second);
});

test('a restore of the metadata is noticed by a node that goes on running', async () => {
  const node = await start();
  await put(node.store);
  const key = positionKey(1);
  const backup = (await state.get('state', key))!;
  await put(node.store);
  await expect.poll(() => state.get('state', key)).not.toEqual(backup);
  await reasons();
  await state.set('state', key, backup);
  await expect.poll(() => reasons()).toContain('the metadata is not what this node last wrote to');
  await expect.poll(() => state.get('state', key)).not.toEqual(backup);
  expect(await reasons()).toBe('none');
  await stop(node);
});

async function reasonOfNextStart(): Promise<string> {
  await stop(await start(60_000));
  return reasons();
}

test('a node that was killed asks, because its file system may have been rolled back', async () => {
  await kill(await start(60_000));
  await reasons();
  expect(await reasonOfNextStart()).toContain('it did not stop in order');
});

test('a node asks after its index was rebuilt, although it stopped in order', async () => {
  const node = await start();
  await put(node.store);
  await stop(node);
  await reasons();
  await rm(join(directory, 'index'), { recursive: true });
  expect(await reasonOfNextStart()).toContain('its index was rebuilt');
});

test('a node asks after a restore of the metadata while it was stopped', async () => {
  const node = await start(60_000);
  const backup = (await state.get('state', positionKey(1)))!;
  await put(node.store);
  await stop(node);
  await reasons();
  await state.set('state', positionKey(1), backup);
  expect(await reasonOfNextStart()).toMatch(/^node 1: /);
});

test('a node asks after another process has rebuilt its index from less than it had', async () => {
  const log = { segmentSizeBytes: 8192 };
  const store = await openStampedStore(directory, { clusterId: 'c', nodeId: 1 }, { log });
  await put(store, 20);
  await store.close();
  await stop(await start(60_000));
  await reasons();
  await rm(join(directory, 'log', segmentFileName(1)));
  await reindexStore({ directory });
  expect(await reasonOfNextStart()).toMatch(/^node 1: /);
});
