import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { randomBytes } from 'node:crypto';
import { appendFile, cp, mkdtemp, rename, rm, truncate } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { systemClock } from '../../base/clock.ts';
import { decodePosition, positionKey } from '../../backend/distributed/repair/node_position.ts';
import { PositionKeeper } from '../../backend/distributed/repair/position_keeper.ts';
import { pendingComparisons } from '../../backend/distributed/repair/scan_cursor.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { ShardStore } from '../../shards/store/shard_store.ts';
import { identifyLogFiles } from './log_files.ts';
import { doubtOfRecovery } from './node_positions.ts';
import { segmentFileName } from '../../wal/format.ts';
import { diskOf, openStampedStore } from './shard_nodes.ts';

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
async function start(everyMs = 5, { hasBooted = false } = {}): Promise<RunningNode> {
  const before = await startsKnown();
  const store = await openStampedStore(directory, { clusterId: 'c', nodeId: 1 });
  const keeper = PositionKeeper.open({
    node: 1,
    opened: diskOf(store),
    disk: () => diskOf(store),
    files: async (segment) =>
      hasBooted ? randomBytes(16) : identifyLogFiles({ directory, segment }, quietLogger),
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

const segmentIn = (place: string): string => join(place, 'log', segmentFileName(1));

/**
 * Runs a node that acknowledges writes after its last recorded position and is then killed. Resolves with a copy of its
 * directory at that position.
 */
async function killAfterWrites(): Promise<{ readonly copy: string; readonly recordedBytes: number }> {
  await stop(await start(60_000));
  const copy = join(root, 'copy');
  await cp(directory, copy, { recursive: true });
  const node = await start(60_000);
  const recordedBytes = node.store.log.end.offset;
  await put(node.store);
  await kill(node);
  await reasons();
  return { copy, recordedBytes };
}

async function reasonOfNextStart(options = { hasBooted: false }): Promise<string> {
  await stop(await start(60_000, options));
  return reasons();
}

test('a node whose process was killed asks for nothing where the system can tell that', async () => {
  await killAfterWrites();
  expect(await reasonOfNextStart()).toMatch(
    process.platform === 'linux' ? /^none$/ : /did not stop in order/,
  );
});

test('a node asks after a power failure', async () => {
  await killAfterWrites();
  expect(await reasonOfNextStart({ hasBooted: true })).toContain('it did not stop in order');
});

test.each<[string, (before: Awaited<ReturnType<typeof killAfterWrites>>) => Promise<unknown>]>([
  ['files were overwritten by an older copy', ({ copy }) => cp(copy, directory, { recursive: true })],
  ['last segment was replaced by an older copy', ({ copy }) => rename(segmentIn(copy), segmentIn(directory))],
  ['log was cut between two records', ({ recordedBytes }) => truncate(segmentIn(directory), recordedBytes)],
  ['log ends with a torn record', () => appendFile(segmentIn(directory), randomBytes(100))],
  ['index is gone', () => rm(join(directory, 'index'), { recursive: true })],
])('a killed node asks if its %s', async (_, change) => {
  await change(await killAfterWrites());
  expect(await reasonOfNextStart()).toMatch(/^node 1: /);
});

test('a node asks after its index was rebuilt, although it stopped in order', async () => {
  const node = await start();
  await put(node.store);
  await stop(node);
  await reasons();
  await rm(join(directory, 'index'), { recursive: true });
  expect(await reasonOfNextStart()).toContain('its index was rebuilt');
});

test('a node asks after its disk has failed', async () => {
  const node = await start(60_000);
  await kill(node);
  await node.keeper.noteFailure();
  await reasons();
  expect(await reasonOfNextStart()).toContain('it did not stop in order');
});
