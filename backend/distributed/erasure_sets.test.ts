import { createHash, randomBytes } from 'node:crypto';
import { afterEach, describe, expect, it } from 'vitest';
import { systemClock } from '../../base/time/clock.ts';
import { Pace } from '../../base/async/pace.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { encodeContent } from '../engine/rows/content_row.ts';
import { EngineContentIndex } from './content_index.ts';
import { decodeLocator } from './locator.ts';
import {
  addMember,
  emptyMember,
  encodeMembers,
  membersKey,
  seedMembers,
  type MemberSet,
} from './members/members.ts';
import { changeErasureSet } from './members/set_changes.ts';
import { rebalanceRow, type RebalanceRow } from './rebalance/rebalance_row.ts';
import { Rebalancer } from './rebalance/rebalancer.ts';
import { chunks, get, openCluster, type TestCluster } from './testing/cluster.ts';
import { MemoryNode } from './testing/memory_node.ts';

const { signal } = new AbortController();
const pace = new Pace({ perSecond: 1e10, clock: systemClock });
const downMs = 60_000;
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, i) => from + i);
const address = (id: number) => ({ id, host: `host-${id}`, port: 1, weight: 1 });

let cluster: TestCluster;
let contents: EngineContentIndex;
let members: MemberSet;
let clock: ManualClock;
let rebalancer: Rebalancer;
let emptied: number[];
let bodies: Map<Uint8Array, Buffer>;
/** Progress row as it was when the first object moved. */
let firstProgress: RebalanceRow | undefined;

/** Opens a cluster with RS(3,2). By default, nodes 0 to 4 are set 0, and nodes 5 to 9 are set 1. */
async function open(first = seedMembers(range(0, 10).map(address), 5)): Promise<void> {
  cluster = await openCluster(
    { data: 3, parity: 2 },
    {
      count: 0,
      membersVersion: () => members.version,
      epochs: { lingerMs: 0, leaseMs: 300 },
      storageClasses: new Map([['NARROW', { data: 2, parity: 1 }]]),
      timing: { unavailableMs: 100 },
    },
  );
  await follow(first);
  contents = new EngineContentIndex(cluster.state);
  clock = new ManualClock();
  emptied = [];
  bodies = new Map();
  firstProgress = undefined;
  const { mover } = cluster.store.repairTools({ contents, pace });
  rebalancer = new Rebalancer({
    mover: {
      placeMany: async (...batch) => {
        firstProgress ??= await progress();
        return mover.placeMany(...batch);
      },
    },
    holder: 'test',
    randomBytes,
    contents,
    clock,
    pace,
    downMs,
    state: cluster.state,
    nodes: () => cluster.nodes,
    members: () => members,
    onEmptied: async (list) => void emptied.push(...list.map(({ id }) => id)),
    logger: quietLogger,
  });
}

afterEach(() => cluster.store.close());

const node = (id: number): MemoryNode => cluster.nodes.find((candidate) => candidate.id === id)!;
const progress = async () => (await rebalanceRow.read(cluster.state))!;
const turn = () => rebalancer.turn({ signal, keep: async () => true, turnMs: 10_000 });
const settle = () => expect.poll(turn, { interval: 20 }).toBe('settled');

async function follow(next: MemberSet): Promise<void> {
  members = next;
  for (const { id, set, state } of next.members) {
    if (!cluster.nodes.some((known) => known.id === id)) {
      cluster.nodes.push(Object.assign(new MemoryNode(id), { set, setSize: next.setSize, freeBytes: 1e12 }));
    }
    node(id).emptying = state !== 'active';
  }
  await cluster.state.set('state', membersKey, encodeMembers(next));
}

async function join(ids: readonly number[], set?: number): Promise<void> {
  await follow(ids.reduce((before, id) => addMember(before, { ...address(id), set }), members));
}

function kill(ids: readonly number[]): void {
  for (const id of ids) Object.assign(node(id), { current: 'down' }).die();
}

function revive(ids: readonly number[]): void {
  for (const id of ids) Object.assign(node(id), { current: 'up' }).resume();
}

/** Writes objects whose IDs are the same in every run. */
async function write(count: number, storageClass = 'STANDARD'): Promise<void> {
  for (let i = 0; i < count; i += 1) {
    const id = createHash('sha256').update(`object ${bodies.size}`).digest();
    const body = randomBytes(100 + i);
    const { locator, sizeBytes, conditions } = await cluster.store.write(id, chunks(body), {
      sizeBytes: body.length,
      storageClass,
    });
    const value = encodeContent({ sizeBytes, locator });
    await cluster.state.batch({
      conditions,
      operations: [{ type: 'put', table: 'objects', key: id, value }],
    });
    bodies.set(id, body);
  }
}

function placements(): Promise<(readonly (number | null)[])[]> {
  return Promise.all(
    [...bodies.keys()].map(async (id) => decodeLocator((await contents.find(id))!).placement),
  );
}

/** Returns the set of each object, and checks that all its shards are on different nodes of that set. */
async function sets(): Promise<number[]> {
  return (await placements()).map((placement) => {
    const found = [
      ...new Set(placement.map((id) => members.members.find((member) => member.id === id)!.set!)),
    ];
    expect(found).toHaveLength(1);
    expect(new Set(placement).size).toBe(placement.length);
    return found[0]!;
  });
}

async function expectAllReadable(): Promise<void> {
  for (const [id, body] of bodies) {
    expect((await get(cluster.store, (await contents.find(id))!)).equals(body)).toBe(true);
  }
}

describe('a third set', () => {
  it('takes a third of the objects, nothing else moves, and then every set survives M losses at once', async () => {
    await open();
    await write(900);
    const before = await placements();
    await join(range(10, 15));
    await settle();
    const after = await sets();
    const stays = (_: unknown, i: number): boolean => after[i] !== 2;
    expect((await placements()).filter(stays)).toEqual(before.filter(stays));
    const moved = after.filter((set) => set === 2).length;
    expect(Math.abs(moved / 900 - 1 / 3)).toBeLessThan(0.04);
    expect((await progress()).movedObjects).toBe(moved);
    const { transfers, objects } = firstProgress!.ahead!;
    expect(transfers!.filter(({ from, to }) => from! >= 10 || to < 10)).toEqual([]);
    // The transfers are those of the content that was read so far, and the objects are estimated from it.
    expect(transfers!.reduce((sum, { shards }) => sum + shards, 0) / 5).toSatisfy(
      (read: number) => Number.isInteger(read) && read > 0 && read <= objects,
    );
    expect(Math.abs(objects / moved - 1)).toBeLessThan(0.25);
    kill([0, 1, 6, 8, 13, 14]);
    await expectAllReadable();
  });

  it('gets nothing while it is incomplete', async () => {
    await open();
    await write(30);
    await join(range(10, 14));
    await write(30, 'NARROW');
    await settle();
    expect(range(10, 14).map((id) => node(id).puts)).toEqual([0, 0, 0, 0]);
    expect((await progress()).movedObjects).toBe(0);
  });

  it.each([
    ['is down', () => kill([12])],
    ['fails after taking a shard', () => (node(12).onStored = 'fail')],
  ])('gets no part of an object while one of its nodes %s', async (_, fault) => {
    await open();
    await write(30);
    const before = await placements();
    await join(range(10, 15));
    fault();
    expect(await turn()).toBe('waiting');
    expect(await placements()).toEqual(before);
    revive([12]);
    await settle();
    expect(await sets()).toContain(2);
    await expectAllReadable();
  });

  it('does not hold up rebalancing while a node is lost, and is filled when it is back', async () => {
    await open();
    await write(30);
    const before = await placements();
    await join(range(10, 15));
    kill([12]);
    await turn();
    await clock.advance(downMs);
    await settle();
    expect(await placements()).toEqual(before);
    revive([12]);
    await settle();
    expect(await sets()).toContain(2);
  });
});

describe('a write', () => {
  it.each([
    ['is down', () => kill([1, 6])],
    ['fails', () => [1, 6].forEach((id) => node(id).die())],
    ['stalls', () => [1, 6].forEach((id) => (node(id).onStored = 'stall'))],
  ])('borrows no node of another set for one that %s', async (_, fault) => {
    await open();
    fault();
    await write(3);
    expect(await sets()).toHaveLength(3);
    revive([1, 6]);
    await expectAllReadable();
  });

  it('of a narrow storage class uses the other nodes of its set as spares', async () => {
    await open();
    node(1).die();
    await write(60, 'NARROW');
    expect(new Set(await sets())).toEqual(new Set([0, 1]));
    expect(new Set((await placements()).flat())).toEqual(new Set([0, ...range(2, 10)]));
  });

  it('goes to the next set if its own lacks a quorum, and fails if all sets do', async () => {
    await open();
    kill([0, 1]);
    await write(20);
    expect(await sets()).not.toContain(0);
    kill([5, 6]);
    await expect(write(1)).rejects.toThrow(UnavailableError);
    await expectAllReadable();
  });

  it('avoids a set with a full node, and so does rebalancing', async () => {
    await open();
    node(3).freeBytes = 1000;
    await write(30);
    await settle();
    // The first write to the set makes the gateway ask for its free space.
    expect((await sets()).filter((set) => set === 0)).toHaveLength(1);
  });
});

it('repair stays in the set that has the object, also if that is not its home set', async () => {
  await open();
  kill(range(0, 5));
  await write(20);
  revive(range(0, 5));
  await join([10], 1);
  cluster.nodes.splice(7, 1);
  const { repairer } = cluster.store.repairTools({ contents, pace });
  for (const id of bodies.keys()) expect(await repairer.repair(id, { suspected: [], signal })).toBe('whole');
  expect(await sets()).not.toContain(0);
  kill([5, 6]);
  await expectAllReadable();
});

it('the shards of a lost node wait for a replacement in its set, and only they move', async () => {
  await open();
  await write(40);
  const before = await placements();
  kill([2]);
  await settle();
  await clock.advance(downMs);
  await settle();
  expect(await placements()).toEqual(before);
  await join([10], 0);
  await follow(emptyMember(members, { id: 2, remove: true, shards: 5 }));
  await settle();
  expect(emptied).toEqual([2]);
  expect(await placements()).toEqual(before.map((ids) => ids.map((id) => (id === 2 ? 10 : id))));
  kill([0, 1]);
  await expectAllReadable();
});

it('a set that has lost M nodes is drained, but not before another set can take whole objects', async () => {
  await open();
  await write(20);
  await write(10, 'NARROW');
  kill([5]);
  await follow(changeErasureSet(members, { id: 0, change: 'drain' }));
  await turn();
  await clock.advance(downMs);
  expect(await turn()).toBe('waiting');
  expect((await progress()).waiting).toBeGreaterThan(0);
  expect(await sets()).toContain(0);
  kill([0, 1]);
  await join([10], 1);
  await settle();
  expect(emptied).toEqual(range(0, 5));
  expect(await sets()).not.toContain(0);
  kill(range(0, 5));
  await expectAllReadable();
});

it.each([
  ['in a set', 5, 0],
  ['on the free ring', undefined, undefined],
])('%s, a node is not called empty when a lost node has taken the only spare', async (_, setSize, set) => {
  await open(seedMembers(range(0, 5).map(address), setSize));
  await write(1);
  const [lost, leaving] = (await placements())[0]!;
  kill([lost!]);
  await settle();
  await clock.advance(downMs);
  await join([5], set);
  await follow(emptyMember(members, { id: leaving!, remove: true, shards: 5 }));
  await turn();
  expect((await placements())[0]!.slice(0, 2)).toEqual([5, leaving]);
  expect((await progress()).waiting).toBe(1);
  expect(emptied).toEqual([]);
});
