import { expect, test, vi } from 'vitest';
import { BackendError } from '../../../backend/errors.ts';
import { MemoryState } from '../../../backend/testing/memory_state.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { StatusInfo } from '../../../s3db/server/database_service.ts';
import { configSchema } from '../../config/schema.ts';
import { moveRow } from './move_row.ts';
import { ReplicaMover, type MoverOptions } from './replica_mover.ts';

/** One machine with four disks. Replica N is on disk N, and the first one leads. */
function machine(change: Partial<MoverOptions> = {}) {
  const state = new MemoryState();
  const world = {
    nowMs: 0,
    slots: [1, 2, 3],
    leader: 1,
    dead: [] as number[],
    others: [] as object[],
    lag: 0,
    left: [] as number[],
    learners: [] as number[],
    room: [4],
  };
  const done: string[] = [];
  const note = async (line: string): Promise<void> => void done.push(line);
  const leader = (): object => ({
    ...{
      id: world.leader,
      role: 'leader',
      log: { bytes: 10 },
      disk: { state_bytes: 100, reserve_bytes: 1000 },
    },
    replica_list: {
      ...{ cluster: 'ours', left: world.left },
      replicas: world.slots.map((id) => ({
        id,
        host: 'a',
        voter: !world.learners.includes(id),
        incarnation: `${id}`,
      })),
    },
    peers: world.slots.map((id) => ({
      ...{ id, last_contact_ms: 0, progress: 'replicate', lag_entries: id === 4 ? world.lag : 0 },
      connection: world.dead.includes(id) ? 'down' : 'up',
    })),
  });
  const disks = [1, 2, 3, 4].map((id) => ({ id, host: 'a', path: `/${id}`, device: id }));
  const options: MoverOptions = {
    state,
    statuses: async () => [...(world.leader === 0 ? [] : [leader()]), ...world.others] as StatusInfo[],
    nodes: () => disks,
    growth: () => undefined,
    nodesUp: () => [1, 2, 3, 4],
    directories: async () =>
      disks.flatMap((disk) => (['node', 'db'] as const).map((role) => ({ ...disk, role }))),
    failedDisks: async () =>
      world.dead.map((id) => ({ role: 'db', id, host: 'a', path: '', state: 'missing', reason: '' })),
    slots: () => ({ own: [1, 2, 3], configured: [1, 2, 3] }),
    settings: () => configSchema.parse({ version: '1.0', metadata: { move_replicas: true } }),
    monotonicMs: () => world.nowMs,
    post: (_, path, body) => note(`${path} ${Object.values(body).join()}`),
    requireFormat: () => Promise.resolve(),
    logger: { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() },
    host: {
      obstacle: undefined,
      isPinned: (slot) => slot === 2,
      hasNode: (id) => id <= 4,
      runs: ({ slot }) => done.includes(`start ${slot}`),
      nodesWithRoom: async () => world.room,
      plan: async (move) => ({ ...move, host: 'a', path: '/4/db', port: 1, raftPort: 2 }),
      start: ({ slot }) => note(`start ${slot}`),
      announcement: ({ slot }) => ({ id: slot }),
      release: (slot) => note(`release ${slot}`),
    },
    ...change,
  };
  const mover = new ReplicaMover(options);
  /** Takes a turn after each of these numbers of seconds. */
  const turns = async (...seconds: number[]): Promise<void> => {
    for (const one of seconds) {
      world.nowMs += 1000 * one;
      await mover.turn();
    }
  };
  return { state, world, done, mover, turns, restarted: () => new ReplicaMover(options) };
}

test('a move that was recorded goes on after a restart', async () => {
  const { world, done, turns, restarted } = machine();
  world.dead = [3];
  await turns(0, 60);
  expect(done).toEqual([]);
  await restarted().turn();
  expect(done).toEqual(['start 3']);
});

test('a disk that returns before the new directory is used keeps its replica', async () => {
  const { state, world, done, turns } = machine();
  world.dead = [3];
  await turns(0, 60);
  world.dead = [];
  await turns(0, 0);
  expect([done, (await moveRow.read(state))?.move]).toEqual([[], undefined]);
});

test('nothing moves without a leader, and the wait begins again afterwards', async () => {
  const { state, world, turns } = machine();
  world.dead = [3];
  await turns(0);
  world.leader = 0;
  await expect(turns(600)).rejects.toThrow(UnavailableError);
  world.leader = 1;
  await turns(0, 59);
  expect(await moveRow.read(state)).toBeUndefined();
});

test.each([
  [
    'an older gateway',
    { requireFormat: () => Promise.reject(new BackendError('ServiceUnavailable', 'older')) },
    [],
  ],
  ['an older database', {}, [{ id: 2, role: 'follower', disk: {} }]],
  ['no other disk', { nodesUp: () => [1, 2] }, []],
])('nothing is stored with %s, and health says why', async (_, change, others) => {
  const { state, world, mover, turns } = machine(change);
  Object.assign(world, { dead: [3], others });
  await turns(0, 60, 0);
  expect(mover.notes[0]?.remedy).toMatch(/older|no other disk/);
  expect(await mover.vacate(3)).toMatch(/older|no other disk/);
  expect(await moveRow.read(state)).toBeUndefined();
});

test('a leader leaves its disk only after a new replica votes and another one leads', async () => {
  const { world, done, mover, turns } = machine();
  expect(await mover.vacate(1)).toBeUndefined();
  await turns(0, 0);
  world.slots = [1, 2, 3, 4];
  await turns(0, 0);
  world.leader = 2;
  await turns(0);
  world.slots = [2, 3, 4];
  await turns(0);
  expect(done).toEqual(['start 4', '/v1/join 4', '/v1/transfer 2', '/v1/leave 1', 'release 1']);
});

test('a new replica that never answers is given up, and its disk is not tried again at once', async () => {
  const { state, mover, turns } = machine();
  await mover.vacate(1);
  await turns(0, 0, 60, 0);
  const row = await moveRow.read(state);
  expect([row?.retired, row?.move]).toEqual([[4], undefined]);
});

test('the record that a restore brings back removes no replica', async () => {
  const { state, done, turns } = machine();
  await moveRow.write(state, { cluster: 'former', serial: 1, retired: [2], leaving: [] });
  await turns(0);
  expect(done).toEqual([]);
});

test('a new replica that answers but never catches up is given up too', async () => {
  const { state, world, mover, turns } = machine();
  await mover.vacate(1);
  await turns(0, 0);
  Object.assign(world, { slots: [1, 2, 3, 4], lag: 50_000 });
  await turns(0, 600);
  expect((await moveRow.read(state))?.retired).toEqual([]);
  await turns(61);
  expect((await moveRow.read(state))?.retired).toEqual([4]);
});

test('a replica that -db-node names is not stopped, and the operator learns why', async () => {
  const { state, world, done, mover, turns } = machine();
  Object.assign(world, { slots: [1, 3, 4], left: [2] });
  await moveRow.write(state, { cluster: 'ours', serial: 1, retired: [2], leaving: [] });
  await turns(0);
  expect([done, await mover.vacate(2)]).toEqual([[], expect.stringContaining('without -db-node')]);
});

/** The nodes of the machine, and one on another host. */
const twoHosts = [1, 2, 3, 4, 5].map((id) => ({ id, host: id === 5 ? 'b' : 'a' }));

test('the only replica leaves when each host has had time to learn of the new one', async () => {
  const up = [1, 2, 3, 4];
  const { world, done, mover, turns } = machine({ nodes: () => twoHosts, nodesUp: () => up });
  world.slots = [1];
  expect(await mover.vacate(1)).toContain('start s3d on b');
  up.push(5);
  expect(await mover.vacate(1)).toBeUndefined();
  await turns(0, 0);
  Object.assign(world, { slots: [1, 4], leader: 4 });
  await turns(0, 0, 9);
  up.pop();
  await turns(600);
  expect(await mover.vacate(1)).toContain('start s3d on b');
  up.push(5);
  await turns(0, 9);
  expect(done).toEqual(['start 4', '/v1/join 4']);
  await turns(1);
  expect(done.at(-1)).toBe('/v1/leave 1');
});

test("the only replica of one machine waits too, because that machine's gateway must learn of the new one", async () => {
  const { world, done, mover, turns } = machine();
  world.slots = [1];
  await mover.vacate(1);
  await turns(0, 0);
  Object.assign(world, { slots: [1, 4], leader: 4 });
  await turns(0, 0, 9);
  expect(done).toEqual(['start 4', '/v1/join 4']);
  await turns(1);
  expect(done.at(-1)).toBe('/v1/leave 1');
});

test.each([
  [[1], true],
  [[1, 2, 3], false],
])(
  'with the replicas %j, another host whose config names only one is in the way: %s',
  async (slots, refuses) => {
    const { world, mover, turns } = machine({
      nodes: () => twoHosts,
      directories: async () => [{ role: 'node', id: 5, host: 'b', path: '/5', needsSeeds: true }],
      settings: () => configSchema.parse({ version: '1.0', metadata: { replicas: 5 } }),
    });
    world.slots = slots;
    await turns(0);
    expect(mover.notes[0]?.remedy.includes('the config of b names only one replica')).toBe(refuses);
  },
);

/** A machine with one replica, whose store has just grown once `grow` is called. */
function growingMachine(change: Partial<MoverOptions> = {}) {
  let step: ReturnType<MoverOptions['growth']>;
  const replicas = (): readonly number[] => grown.world.slots;
  const grown = machine({
    growth: () => step,
    slots: () => ({ own: replicas(), configured: replicas() }),
    ...change,
  });
  Object.assign(grown.world, { slots: [1], room: [2, 3, 4] });
  return { ...grown, grow: (stage: 'open' | 'done' = 'done') => void (step = { sinceVersion: 7, stage }) };
}

test('the replicas are under way from the step of growth on, until the last one votes', async () => {
  const { state, world, mover, turns, grow, restarted } = growingMachine();
  await turns(0);
  expect(await mover.isUnderWay()).toBe(false);
  for (const stage of ['open', 'done'] as const) {
    grow(stage);
    expect([await mover.isUnderWay(), await restarted().isUnderWay()]).toEqual([true, true]);
  }
  await turns(0, 0);
  world.slots = [1, 2];
  await turns(0);
  world.nowMs += 3000;
  expect([(await moveRow.read(state))?.move, await mover.isUnderWay()]).toEqual([undefined, true]);
  await turns(0, 0);
  Object.assign(world, { slots: [1, 2, 3], learners: [3] });
  await turns(0, 3);
  expect(await mover.isUnderWay()).toBe(true);
  world.learners = [];
  expect(await mover.isUnderWay()).toBe(false);
});

test.each([
  ['no disk has room', { room: [] }, {}],
  [
    'a process is too old',
    {},
    { requireFormat: () => Promise.reject(new BackendError('ServiceUnavailable', '')) },
  ],
])('no replica is expected if %s', async (_, facts, change) => {
  const { world, mover, grow } = growingMachine(change);
  Object.assign(world, facts);
  grow();
  expect(await mover.isUnderWay()).toBe(false);
});

test('a replica that another host never takes is expected for two minutes', async () => {
  const nodes = [1, 5, 6].map((id) => ({ id, host: `host ${id}` }));
  const { mover, turns, grow } = growingMachine({ nodes: () => nodes });
  grow();
  await turns(0, 119);
  expect(await mover.isUnderWay()).toBe(true);
  await turns(1);
  expect(await mover.isUnderWay()).toBe(false);
  expect(mover.notes[0]?.problem).toContain('is to get 3');
});
