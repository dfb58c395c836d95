import { execFileSync } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import type { Call } from '../client/client_endpoint.ts';
import { ClusterReplica } from '../cluster/cluster_replica.ts';
import { essential, type Operation } from '../database.ts';
import { StorageFullError } from '../errors.ts';
import { until } from '../testing/driver_cluster.ts';
import { TestCluster } from '../testing/test_cluster.ts';

let cluster: TestCluster;

afterEach(async () => {
  await cluster.close();
  expect(cluster.failures).toEqual([]);
});

const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));

const get = (path: string): Omit<Call, 'headers'> => ({ method: 'GET', path });

/** Resolves when each of three replicas has had four more rounds of the tasks in which a leader hands over. */
async function chancesToHandOver(): Promise<void> {
  using maintain = vi.spyOn(ClusterReplica.prototype, 'maintain');
  const rounds = () => [...Map.groupBy(maintain.mock.contexts, (replica) => replica).values()];
  await expect.poll(() => rounds().filter(({ length }) => length > 4).length).toBe(3);
}

it('status and metrics say what an operator needs, to those who sign', async () => {
  cluster = await TestCluster.start({ size: 3 });
  const client = await cluster.client();
  for (let i = 0; i < 20; i++) {
    const put = { type: 'put' as const, table: 't', key: bytes(`k${i}`), value: bytes('v') };
    await client.batch({ conditions: [], operations: [put] });
    await client.get('t', bytes(`k${i}`));
  }
  const leader = [...cluster.servers.values()].find((server) => server.status().role === 'leader')!;
  const { id } = leader.status();
  const down = id === 3 ? 2 : 3;
  await cluster.stopServer(down);
  await until('the free space is known', () => leader.status().disk.free_bytes !== null);
  await until('it is seen to be down', () =>
    leader.status().peers.some((peer) => peer.id === down && peer.connection === 'down'),
  );
  // A replica counts only the writes that it was asked for, and the client may have asked others.
  await leader.database().batch({
    conditions: [],
    operations: [{ type: 'put', table: 't', key: bytes('more'), value: bytes('v') }],
  });
  const answer = await cluster.send(id, get('/status'));
  const status = JSON.parse(Buffer.from(answer.body).toString()) as ReturnType<typeof leader.status>;
  expect(status).toMatchObject({ id, role: 'leader', leader_id: id, failure: null });
  expect(status.cluster_id).toMatch(/^[0-9a-f]{32}$/);
  expect(status.log).toMatchObject({ durable_index: status.last_index, snapshot_index: 0, segments: 1 });
  expect(status.log.bytes).toBeGreaterThan(1000);
  expect(status.disk).toMatchObject({ reserve_bytes: 256 * 1024 * 1024 });
  expect(status.queue.writes_undecided).toBe(0);
  expect(Date.parse(status.state.log_time!)).toBeGreaterThan(Date.now() - 60_000);
  const gone = status.peers.find((peer) => peer.id === down)!;
  expect(gone).toMatchObject({ member: 'voter', connection: 'down', command_version: null });
  expect(gone.lag_entries).toBeGreaterThan(0);
  expect(gone.last_contact_ms).toBeGreaterThan(0);
  const there = status.peers.find((peer) => peer.id !== down)!;
  expect(there).toMatchObject({ member: 'voter', connection: 'up', lag_entries: 0, progress: 'replicate' });

  const text = Buffer.from((await cluster.send(id, get('/metrics'))).body).toString();
  expect(text).toContain(`s3d_db_role{db="${id}",role="leader"} 1`);
  expect(text).toMatch(new RegExp(`s3d_db_writes_total\\{db="${id}",outcome="applied"\\} \\d+`));
  expect(text).toContain(`s3d_db_peer_up{db="${id}",peer="${down}"} 0`);
  expect(text).toContain(`s3d_db_commit_index{db="${id}"} ${leader.status().commit_index}`);
  expect(text).toContain('s3d_db_write_seconds_bucket');
  expect(text).toMatch(/s3d_db_row_cache_misses\{.*\} [1-9]/);
  expect((await cluster.send(id, get('/metrics'), { signed: false })).status).toBe(403);
  expect((await cluster.send(id, get('/status'), { signed: false })).status).toBe(403);
  expect(cluster.log.filter((line) => line.includes('database login failed'))).toEqual([
    expect.stringContaining('"client":"127.0.0.1","method":"GET","path":"/metrics"'),
    expect.stringContaining('"path":"/status"'),
  ]);
  await client.close();
});

it('leadership goes to the replica that is preferred, and comes back to it', async () => {
  cluster = await TestCluster.create({ size: 3 });
  const preference = { settleMs: 300, pauseMs: 500 };
  const start = (id: number) => cluster.startServer(id, { preferredLeaders: [2], preference });
  await Promise.all([1, 2, 3].map(start));
  const leads = (id: number): boolean =>
    [...cluster.servers.values()].every((server) => server.status().leader_id === id);
  await until('the preferred one leads', () => leads(2));
  const client = await cluster.client();
  await cluster.stopServer(2);
  await until('another leads', () => leads(1) || leads(3));
  await start(2);
  await until('the preferred one leads again', () => leads(2));
  const { term } = cluster.servers.get(2)!.status();
  await chancesToHandOver();
  expect(cluster.servers.get(2)!.status()).toMatchObject({ role: 'leader', term });
  await client.close();
});

/** Creates a small file system; undefined if that is not possible here. */
async function smallMount(sizeMiB: number): Promise<string | undefined> {
  const path = await mkdtemp(join(tmpdir(), 's3db-small-'));
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${sizeMiB}m`, 'tmpfs', path], { stdio: 'pipe' });
    return path;
  } catch {
    await rm(path, { recursive: true });
    return undefined;
  }
}

it('leadership stays where an operator has put it, although another replica is preferred', async () => {
  cluster = await TestCluster.create({ size: 3 });
  const preference = { settleMs: 200, pauseMs: 300 };
  const start = (id: number) => cluster.startServer(id, { preferredLeaders: [2], preference });
  await Promise.all([1, 2, 3].map(start));
  const leads = (id: number): boolean =>
    [...cluster.servers.values()].every((server) => server.status().leader_id === id);
  await until('the preferred one leads', () => leads(2));
  const body = Buffer.from(JSON.stringify({ id: 3 }));
  expect((await cluster.send(2, { method: 'POST', path: '/v1/transfer', body })).status).toBe(200);
  await until('the chosen one leads', () => leads(3));
  const { term } = cluster.servers.get(3)!.status();
  await chancesToHandOver();
  expect(cluster.servers.get(3)!.status()).toMatchObject({ role: 'leader', term });
  // If that replica goes away, the preferred one leads again.
  await cluster.stopServer(3);
  await until('the preferred one leads again', () => leads(2));
});

it('leadership goes to a replica with free space, and leases are renewed until then', async ({ skip }) => {
  cluster = await TestCluster.create({ size: 3 });
  const mount = await smallMount(72);
  if (mount === undefined) {
    skip('a file system cannot be mounted here');
    return;
  }
  try {
    // The other replicas are never preferred, but this one is: without its full disk, leadership would come back.
    const common = { preferredLeaders: [1], preference: { settleMs: 200, pauseMs: 300 } };
    const reserveBytes = 32 * 1024 * 1024;
    await Promise.all([
      cluster.startServer(1, { ...common, directory: join(mount, 'db'), reserveBytes }),
      cluster.startServer(2, { ...common, reserveBytes }),
      cluster.startServer(3, { ...common, reserveBytes }),
    ]);
    const full = cluster.servers.get(1)!;
    await until('the one with the small disk leads', () => full.status().role === 'leader');
    await writeFile(join(mount, 'other'), Buffer.alloc(50 * 1024 * 1024));
    const client = await cluster.client();
    const lease: Operation = { type: 'put', table: 't', key: bytes('lease'), value: bytes('1') };
    await client.batch({ conditions: [essential], operations: [lease] });
    await until('another one leads', () => full.status().role === 'follower');
    const { index } = await client.batch({
      conditions: [],
      operations: [{ type: 'put', table: 't', key: bytes('k'), value: bytes('v') }],
    });
    expect(index).toBeGreaterThan(0);
    await chancesToHandOver();
    expect(full.status().role).toBe('follower');
    await client.close();
    await cluster.stopServer(1);
  } finally {
    execFileSync('umount', ['--lazy', mount]);
    await rm(mount, { recursive: true });
  }
}, 60_000);

it('writes are refused when the followers that a majority needs are below their reserve', async () => {
  cluster = await TestCluster.create({ size: 3 });
  // No disk has this much free space.
  const full = { preferredLeaders: [1], reserveBytes: 2 ** 50 };
  const [leader] = await Promise.all([
    cluster.startServer(1, { preferredLeaders: [1] }),
    cluster.startServer(2, { preferredLeaders: [1] }),
    cluster.startServer(3, full),
  ]);
  await until('one with room leads', () => [1, 2].includes(leader.status().leader_id ?? 0));
  const client = await cluster.client();
  const key = { table: 't', key: bytes('k') };
  const put = (): Promise<unknown> =>
    client.batch({ conditions: [], operations: [{ type: 'put', ...key, value: bytes('v') }] }).then(
      () => 'stored',
      (error: unknown) => error,
    );
  expect(await put()).toBe('stored');
  await cluster.stopServer(2);
  await cluster.startServer(2, full);
  await expect
    .poll(async () => String(await put()), { timeout: 30_000 })
    .toContain('followers are nearly full');
  await client.batch({ conditions: [], operations: [{ type: 'delete', ...key }] });
  await cluster.stopServer(2);
  await cluster.startServer(2, { preferredLeaders: [1] });
  await expect.poll(put, { timeout: 30_000 }).toBe('stored');
  await client.close();
}, 90_000);

it('below the reserve of free space writes are refused, deletes go on, and their space comes back', async ({
  skip,
}) => {
  const mount = await smallMount(72);
  cluster = await TestCluster.create({ size: 1 });
  if (mount === undefined) {
    skip('a file system cannot be mounted here');
    return;
  }
  try {
    const reserveBytes = 40 * 1024 * 1024;
    const small = { directory: join(mount, 'db'), reserveBytes, logSegmentBytes: 1024 * 1024 };
    const retention = { entries: 10, bytes: 64 * 1024 };
    const server = await cluster.startServer(1, { ...small, retention });
    const client = await cluster.client();
    const value = (i: number): Uint8Array =>
      new Uint8Array(Buffer.alloc(100_000, `${i} ${Math.random()}`)).map(() =>
        Math.floor(Math.random() * 256),
      );
    let written = 0;
    await expect(async () => {
      for (; written < 1000; written++) {
        const put = { type: 'put' as const, table: 't', key: bytes(`k${written}`), value: value(written) };
        await client.batch({ conditions: [], operations: [put] }, { deadlineMs: 10_000 });
        // The free space is checked once a second. In this time, the writes must not use up the reserve.
        await new Promise((resolve) => setTimeout(resolve, 30));
      }
    }).rejects.toThrow(StorageFullError);
    expect(written).toBeGreaterThan(50);
    await until('it says so', () => server.status().disk.low);
    for (let i = 0; i < written; i++) {
      await client.batch({
        conditions: [],
        operations: [{ type: 'delete', table: 't', key: bytes(`k${i}`) }],
      });
    }
    expect(await client.get('t', bytes('k1'))).toBeUndefined();
    expect((await client.scan({ table: 't', prefix: bytes(''), limit: 10 })).items).toEqual([]);
    // No further compaction begins above 9/8 of the reserve, and one may get there before the last row is deleted.
    await expect
      .poll(() => server.status().disk.free_bytes, { timeout: 30_000 })
      .toBeGreaterThanOrEqual(reserveBytes + Math.min(written * 25_000, reserveBytes / 8));
    expect(server.status()).toMatchObject({ role: 'leader', failure: null });
    await client.close();
    await cluster.stopServer(1);
  } finally {
    execFileSync('umount', ['--lazy', mount]);
    await rm(mount, { recursive: true });
  }
}, 60_000);
