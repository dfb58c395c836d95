import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { alice, anyone, bytesOf, patternOf, put, region } from '../../tests/contract/requests.ts';
import { steadyClock } from '../../base/testing/steady_clock.ts';
import { openEngine, type Engine } from '../engine/engine.ts';
import { currentKey } from '../engine/rows/row_keys.ts';
import { decodeContent, encodeContent } from '../engine/rows/content_row.ts';
import { decodeVersion } from '../engine/rows/version_row.ts';
import { LocalState } from '../filesystem/local_state.ts';
import { DistributedDataStore } from './data_store.ts';
import { decodeLocator, encodeLocator } from './locator.ts';
import { quickTiming } from './testing/cluster.ts';
import { hasRepairs } from './transfer/repair_rows.ts';
import { MemoryNode } from './testing/memory_node.ts';

const where = { bucket: 'moving', key: 'k' };
const content = patternOf(24 * 1024 * 1024);

/** More shards than the parity can replace leave their nodes after a reader has read the placement. */
describe('content that moves while it is read', () => {
  let directory: string;
  let state: LocalState;
  let nodes: MemoryNode[];
  let members: MemoryNode[];
  let data: DistributedDataStore;
  let engine: Engine;

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 's3d-moved-'));
    state = await LocalState.open(directory);
    nodes = [0, 1, 2, 3, 4, 5].map((id) => new MemoryNode(id));
    members = nodes.slice(0, 3);
    data = await DistributedDataStore.open({
      rs: { data: 2, parity: 1 },
      nodes: () => members,
      state,
      clock: steadyClock,
      logger: quietLogger,
      randomBytes,
      holder: 'test',
      timing: quickTiming,
    });
    engine = await openEngine({
      type: 'distributed',
      state,
      data,
      region,
      logger: quietLogger,
      gcDelayMs: 0,
    });
    await engine.createBucket({ bucket: where.bucket, owner: alice, region });
    await put(engine, where, content);
    members = nodes;
  });
  afterEach(async () => {
    await engine.close();
    await state.close();
    await rm(directory, { recursive: true });
  });

  /** Moves the shards of this many nodes, as the rebalancer does, and deletes the old ones. */
  async function move(count: number): Promise<void> {
    const current = await state.get('objects', currentKey(where.bucket, where.key));
    const { contentId } = decodeVersion(current!);
    const row = decodeContent((await state.get('objects', contentId))!);
    const layout = decodeLocator(row.locator!);
    const placement = layout.placement.map((id, index) => {
      if (index >= count) return id;
      const from = nodes[id!]!;
      const to = nodes[(id! + 3) % 6]!;
      for (const [name, shard] of from.shards) to.shards.set(name, shard);
      from.shards.clear();
      return to.id;
    });
    const locator = encodeLocator({ ...layout, layout: layout.layout + 1, placement });
    await state.set('objects', contentId, encodeContent({ ...row, locator }));
  }

  it.each([1, 2, 3])('is read to its end where %i of three shards went', async (count) => {
    const read = await engine.getObject({ ...where, authorize: anyone });
    await move(count);
    expect((await bytesOf(read)).equals(content)).toBe(true);
    // Closing waits for the reports of damage.
    await data.close();
    expect(await hasRepairs(state)).toBe(false);
  });

  it.each([2, 3])('is found by a gateway that remembers where %i of its shards were', async (count) => {
    const warm = await engine.getObject({ ...where, authorize: anyone, range: { start: 0, end: 1 } });
    expect((await bytesOf(warm)).length).toBe(2);
    await move(count);
    const range = { start: 1_000_000, end: 20_000_000 };
    const read = await engine.getObject({ ...where, authorize: anyone, range });
    expect((await bytesOf(read)).equals(content.subarray(range.start, range.end + 1))).toBe(true);
  });

  it('is found where the nodes that it left are no members any more', async () => {
    await bytesOf(await engine.getObject({ ...where, authorize: anyone, range: { start: 0, end: 1 } }));
    await move(3);
    members = nodes.slice(3);
    expect((await bytesOf(await engine.getObject({ ...where, authorize: anyone }))).equals(content)).toBe(
      true,
    );
  });

  it.each([
    ['are down', 'down', 0],
    ['have just failed', 'up', 1],
  ])('is found without waiting for the nodes that it left, if they %s', async (_, current, attempts) => {
    await bytesOf(await engine.getObject({ ...where, authorize: anyone, range: { start: 0, end: 1 } }));
    await move(3);
    const left = nodes.slice(0, 3);
    for (const node of left) Object.assign(node, { current, gets: 0 }).die();
    const read = await engine.getObject({ ...where, authorize: anyone, range: { start: 0, end: 99 } });
    expect((await bytesOf(read)).equals(content.subarray(0, 100))).toBe(true);
    expect(Math.max(...left.map((node) => node.gets))).toBe(attempts);
  });

  it('is refused, and not cut off, where it is lost indeed', async () => {
    for (const node of nodes.slice(0, 2)) node.shards.clear();
    await expect(engine.getObject({ ...where, authorize: anyone })).rejects.toMatchObject({
      code: 'InternalError',
    });
  });
});
