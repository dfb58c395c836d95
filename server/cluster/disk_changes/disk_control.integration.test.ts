import { once } from 'node:events';
import { mkdir, readdir, rename, symlink, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { NodeView } from '../../../admin/cluster/cluster_view.ts';
import { finishRecoding, withCode } from '../../../backend/distributed/members/code_changes.ts';
import { MemberRegistry } from '../../../backend/distributed/members/member_registry.ts';
import {
  activateMember,
  addMember,
  emptyMember,
  finishEmptying,
  seedMembers,
} from '../../../backend/distributed/members/members.ts';
import { auditHaltedKey } from '../../../backend/state/lineage.ts';
import { MemoryState } from '../../../backend/testing/memory_state.ts';
import { quietLogger as logger } from '../../../base/testing/quiet_logger.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { RetiredError } from '../../../s3db/cluster/bootstrap.ts';
import { writeTestConfig } from '../../../tests/harness/test_config.ts';
import { hostsOf } from '../../certificates/hosts.ts';
import { entryOf, readDiskEntries } from '../../config/disks_file.ts';
import { parseFlags } from '../../config/flags.ts';
import { loadConfig } from '../../config/load.ts';
import { chooseRoles } from '../../config/roles.ts';
import { Settings } from '../../config/settings.ts';
import * as history from '../../history/stored_history.ts';
import type { ProcessContext } from '../../process/context.ts';
import { Shutdown } from '../../process/shutdown.ts';
import type { NearbyNode } from '../../shard_host/own_node.ts';
import { nodeDirectoryIds } from '../../disks/directories.ts';
import * as marks from '../../disks/marks.ts';
import { OwnDisks, type DiskContext } from '../../disks/own_disks.ts';
import { startDiskControl } from './disk_control.ts';
import { offerDisk } from './offers.ts';
import { DiskRemover, type RemoverParts } from './remove_disk.ts';

/** A process of a store with three nodes and an offered disk. Its directories are real, but its nodes store nothing. */
async function setUp(...argv: string[]) {
  const files = await writeTestConfig({
    nodes: 3,
    databases: 1,
    rs: { data: 2, parity: 1 },
    extra: '[disks]\noffered = ["new"]',
  });
  const config = await loadConfig(files.file);
  const flags = parseFlags(argv, {});
  const roles = chooseRoles(flags, config);
  const shutdown = new Shutdown(logger);
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await shutdown.close(5000);
    await files.remove();
  });
  const identity = { clusterId: 'c' };
  const services = { settings: new Settings(config), shutdown, logger, clock: Date.now, fatal: vi.fn() };
  const context = { config, flags, roles, identity, ...services } as unknown as ProcessContext;
  for (const node of config.nodes) await marks.markNode(node, { config, ...identity });
  const state = new MemoryState();
  const registry = await MemberRegistry.open({
    state,
    clock: systemClock,
    logger,
    seeds: seedMembers(config.nodes),
    onChange: () => undefined,
  });
  shutdown.add('members', () => registry.close());
  const disks = await OwnDisks.check(config, roles);
  const usage = { shards: 0 };
  const open = vi.fn(async () => ({ store: { usage: async () => usage } }) as NearbyNode);
  const own = await disks.run(context, { role: 'node', members: roles.nodes, open });
  const parts = {
    ...{ state, disks, own, registry },
    code: { followGrowth: async () => true },
    nodes: vi.fn<RemoverParts['nodes']>(async () => []),
    vacate: vi.fn<RemoverParts['vacate']>(async () => undefined),
    removeNode: async (id: number) => {
      await registry.change((set) => emptyMember(set, { id, remove: true, shards: 3 }));
    },
  };
  const control = startDiskControl(context, parts);
  const path = join(config.base_path, 'new');
  await mkdir(path);
  return {
    ...parts,
    ...{ context, config, control, path, open, usage },
    add: (more: object = {}) => control.addDisk({ node: 0, path, allowsSystemDisk: false, ...more }),
    /** Each call stands for another start of the process. */
    remover: () => new DiskRemover(context, parts),
    state,
    stateOf: (id: number) => registry.current.members.find((member) => member.id === id)?.state,
    emptied: (id: number) => registry.change((set) => finishEmptying(set, [id])),
  };
}

test('a disk gets an ID and a port that are free in the cluster, once', async () => {
  const { add, registry, config, own, context } = await setUp('-node', '0');
  const ids = nodeDirectoryIds(context.roles);
  await ids();
  await registry.change((set) => addMember(set, { id: 7, host: 'elsewhere', port: 1 }));
  const other = createServer().listen(config.port + 43, '127.0.0.1');
  onTestFinished(() => void other.close());
  await once(other, 'listening');
  const added = { node: 8, port: config.port + 44 };
  expect(await Promise.all([add(), add()])).toMatchObject([added, added]);
  const { members } = await registry.change((set) => set);
  expect(members.at(-1)).toMatchObject({ id: 8, state: 'active', certifiedAs: 0 });
  expect(own.ids).toEqual([0, 8]);
  expect(await ids()).toHaveLength(2);
  expect(hostsOf({ ...config, nodes: config.nodes.slice(1) })[0]?.nodes).toContain(0);
});

test('a path is taken only while it is offered on the host', async () => {
  const { add, config, path: listed } = await setUp();
  const path = join(config.base_path, 'other');
  await mkdir(path);
  await (
    await offerDisk(config, path)
  )();
  for (const one of [path, `${listed}/../other`])
    await expect(add({ path: one })).rejects.toMatchObject({ code: 'not_offered' });
  await offerDisk(config, path);
  const later = vi.spyOn(Date, 'now').mockReturnValue(new Date().getTime() + 3_600_000);
  await expect(add({ path })).rejects.toMatchObject({ code: 'not_offered' });
  later.mockRestore();
  expect(await readdir(path)).toEqual([]);
  expect(await add({ path })).toMatchObject({ node: 3 });
});

test('no disk changes beside an older version', async () => {
  const { add, control, path } = await setUp();
  vi.spyOn(history, 'readReports').mockResolvedValue([
    { name: 'old', format: 6, atMs: Date.now(), jobs: [] } as never,
  ]);
  await expect(add()).rejects.toThrow('An older version runs on old');
  await expect(control.removeDisk({ node: 0, path })).rejects.toThrow('An older version');
});

type Fixture = Awaited<ReturnType<typeof setUp>>;

test.each<[string, (fixture: Fixture) => Promise<unknown>]>([
  ['is no folder', ({ path }) => rename(path, `${path}-gone`)],
  ["isn't empty", ({ path }) => mkdir(join(path, 'shards/mine'), { recursive: true })],
  ['is a directory of a store', ({ path }) => writeFile(join(path, 'stamp.json'), '')],
  ['leads into', ({ path, config }) => symlink(config.nodes[1]!.path, join(path, 'shards'))],
  [
    'is marked for another',
    ({ path, config }) =>
      marks.markNode({ ...config.nodes[1]!, id: 9, path: join(path, 'shards') }, { config, clusterId: 'x' }),
  ],
])('a disk that %s is refused', async (message, spoil) => {
  const fixture = await setUp();
  await spoil(fixture);
  await expect(fixture.add()).rejects.toThrow(message);
  expect(await readDiskEntries(fixture.config)).toEqual([]);
  expect(fixture.registry.current.members).toHaveLength(3);
});

test("a folder on another node's disk needs consent", async () => {
  const { add, config } = await setUp('-node', '0');
  vi.spyOn(marks, 'isOnSystemDisk').mockResolvedValue(false);
  for (const { path } of config.nodes.slice(1)) await rename(path, `${path}-gone`);
  await expect(add()).rejects.toMatchObject({ code: 'system_disk' });
  expect((await add({ allowsSystemDisk: true })).warnings[0]).toContain('would be lost with it');
});

test('an addition that fails halfway gets no shards, ends no process, and can be repeated', async () => {
  const { add, disks, open, stateOf, own, context } = await setUp();
  vi.spyOn(disks, 'place').mockRejectedValueOnce(new Error('killed'));
  await expect(add()).rejects.toThrow('killed');
  open.mockRejectedValueOnce(new Error('its port is in use'));
  await expect(add()).rejects.toThrow('its port is in use');
  expect(stateOf(3)).toBe('removed');
  expect(context.fatal).not.toHaveBeenCalled();
  await vi.waitUntil(() => own.current.has(3), 30_000);
  expect(await add()).toMatchObject({ node: 3 });
  expect(stateOf(3)).toBe('active');
});

test('a disk is let go only when its shards have left, and its ID is not used again', async () => {
  const { add, remover, path, own, emptied, control } = await setUp();
  await add();
  await remover().begin(path);
  await remover().goOn();
  expect(own.current.has(3)).toBe(true);
  await emptied(3);
  await remover().goOn();
  expect([own.current.has(3), (await control.diskChanges()).removals]).toEqual([false, []]);
  await rename(join(path, 'shards'), join(path, 'kept'));
  expect(await add()).toMatchObject({ node: 4 });
});

test('a node that was removed does not come back with its old shards', async () => {
  const { add, removeNode, emptied, usage } = await setUp();
  await add();
  await removeNode(3);
  await emptied(3);
  usage.shards = 1;
  await expect(add()).rejects.toThrow('which was removed');
});

test('a disk is kept until its replica has left', async () => {
  const { add, remover, path, own, emptied, control, vacate, disks, context, config, stateOf } =
    await setUp();
  await add();
  const moveTo = (to: string) =>
    disks.place(context, [entryOf(config, 'db', { ...config.db[0]!, path: to })]);
  await moveTo(join(path, 'db'));
  vacate.mockResolvedValueOnce('no other disk');
  await expect(remover().begin(path)).rejects.toMatchObject({ code: 'replica_stays' });
  expect(stateOf(3)).toBe('active');
  await remover().begin(path);
  await emptied(3);
  vacate.mockResolvedValue('no other disk');
  await remover().goOn();
  expect((await control.diskChanges()).removals).toMatchObject([{ path, obstacle: 'no other disk' }]);
  await moveTo(`${path}-db`);
  await remover().goOn();
  expect(own.ids).toEqual([0, 1, 2]);
});

test('the only replica of the start no longer ends the process once there is another', async () => {
  const { disks, context, config, path } = await setUp();
  const [first] = config.db;
  const second = { ...first!, id: 2, port: 1, raft_port: 2, beside: 0, path: join(path, 'db') };
  for (const db of [first!, second]) await marks.markReplica(db, { mayFound: false });
  const open = async (session: DiskContext) => session;
  const replicas = await disks.run(context, { role: 'db', members: config.db, open });
  await disks.place(context, [entryOf(config, 'db', second)]);
  const outcome = Promise.withResolvers<unknown>();
  vi.mocked(context.fatal).mockImplementation(outcome.resolve);
  const session = replicas.current.get(1)!;
  session.signal.addEventListener('abort', () => outcome.resolve('closed alone'));
  session.fatal(new RetiredError('it has moved'));
  expect(await outcome.promise).toBe('closed alone');
});

test('a removal says that it may wait for the old copies of a wider code', async () => {
  const { add, remover, path, registry, config } = await setUp();
  await add();
  await registry.change((set) => withCode(set, { code: config.rs, configured: { data: 2, parity: 2 } }));
  await registry.change((set) => finishRecoding(set, set.version));
  expect((await remover().begin(path)).warnings).toEqual([expect.stringMatching(/2\+2.*next backup/)]);
});

test('activating the node cancels its removal', async () => {
  const { add, remover, path, own, registry, control } = await setUp();
  await add();
  await remover().begin(path);
  await registry.change((set) => activateMember(set, 3));
  await remover().goOn();
  expect([own.current.has(3), (await control.diskChanges()).removals]).toEqual([true, []]);
});

test.each([
  ['unknown_disk', 'nothing'],
  ['last_disk', 'shards/node-0'],
  ['several_disks', '.'],
  ['other_process', 'shards'],
  ['no_room', 'new'],
])('a removal is refused with %s', async (code, name) => {
  const { add, remover, config, nodes, control, registry } = await setUp('-node', '0');
  if (code !== 'last_disk') await add();
  nodes.mockResolvedValue(
    [0, 1, 2, 3].map((id) => ({ id, membership: 'active', usedBytes: 10, freeBytes: 3 }) as NodeView),
  );
  const before = registry.current;
  await expect(remover().begin(join(config.base_path, name))).rejects.toMatchObject({ code });
  expect([registry.current, (await control.diskChanges()).removals]).toEqual([before, []]);
});

test('a disk with the encryption keys is not removed, also if a link leads to them', async () => {
  const { add, remover, config, path } = await setUp();
  await add();
  config.encryption.key_file = join(config.base_path, 'keys');
  await writeFile(join(path, 'keys'), '');
  await symlink(join(path, 'keys'), config.encryption.key_file);
  await expect(remover().begin(path)).rejects.toMatchObject({ code: 'other_files' });
});

test('no disk is removed while deletion is halted', async () => {
  const { add, remover, state, stateOf, path } = await setUp();
  const { node } = await add();
  await state.set('state', auditHaltedKey, Buffer.from('restored'));
  await expect(remover().begin(path)).rejects.toMatchObject({ code: 'audit_halted' });
  expect(stateOf(node!)).toBe('active');
});

test("the mount point of another process's dead node is not marked", async () => {
  const { add, config, path } = await setUp('-node', '0');
  config.nodes[1]!.path = join(path, 'shards');
  await expect(add()).rejects.toThrow('disk replace');
  expect(await readdir(path)).toEqual([]);
});
