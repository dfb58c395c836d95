import { cp, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { auditHalted, givenUpReplicas, reasonOfOutdated } from '../backup/restore.ts';
import type { Database } from '../database.ts';
import { UnavailableError } from '../errors.ts';
import { Replica } from '../replica/replica.ts';
import { loadIdentity } from '../replica/replica_identity.ts';
import { until } from '../testing/driver_cluster.ts';
import { TestCluster } from '../testing/test_cluster.ts';

let cluster: TestCluster;
const key = new Uint8Array([1]);
const database = (id = 1): Database => cluster.servers.get(id)!.database();
const isWaiting = (id: number): boolean =>
  cluster.servers.get(id)?.status().failure?.includes("run 's3d recover'") === true;

async function start(...ids: number[]): Promise<void> {
  const servers = await Promise.all(ids.map((id) => cluster.startServer(id)));
  await Promise.any(servers.map((server) => server.ready(30_000)));
}

async function stop(...ids: number[]): Promise<void> {
  await Promise.all(ids.map((id) => cluster.stopServer(id)));
}

async function write(text: string, times: number): Promise<void> {
  const operations = [{ type: 'put', table: 't', key, value: Buffer.from(text) }] as const;
  for (let left = times; left > 0; left--) await database().batch({ conditions: [], operations });
}

/** Returns the first answer. A replica refuses reads while it receives a snapshot. */
async function valueAt3(): Promise<string> {
  const value = await vi.waitFor(() => database(3).get('t', key), { timeout: 30_000 });
  return Buffer.from(value!).toString();
}

/** Leaves replicas 1 and 2 running from older copies, with writes of their own. */
async function fork(writes: number): Promise<void> {
  const directories = [1, 2].map((id) => cluster.directoryOf(id));
  await stop(1, 2, 3);
  for (const one of directories) await cp(one, `${one}.old`, { recursive: true });
  await start(1, 2, 3);
  await write('newer', 20);
  await database(3).get('t', key);
  await stop(1, 2, 3);
  for (const one of directories) await rm(one, { recursive: true }).then(() => rename(`${one}.old`, one));
  await start(1, 2);
  await write('fork', writes);
}

afterEach(() => cluster.close());

describe('a replica that returns to a majority of older copies', { timeout: 90_000 }, () => {
  beforeEach(async () => {
    cluster = await TestCluster.start({ size: 3 });
  });

  it("waits for as long as the others can't compare their logs", async () => {
    await fork(40);
    const barrier = vi
      .spyOn(Replica.prototype, 'readBarrier')
      .mockRejectedValue(new UnavailableError('busy'));
    onTestFinished(() => barrier.mockRestore());
    await cluster.startServer(3);
    await until('both were asked twelve times', () => barrier.mock.calls.length >= 24, 30_000);
    barrier.mockRestore();
    await until('it waits', () => isWaiting(3), 30_000);
    expect(cluster.failures).toEqual([]);
  });

  it.each([1, 40])('waits, and they record that they are outdated after %i writes', async (writes) => {
    await fork(writes);
    await cluster.startServer(3);
    await until('it waits', () => isWaiting(3), 30_000);
    const halt = await database().get(auditHalted.table, auditHalted.key);
    expect(reasonOfOutdated(halt!)).toContain('database 3');
    expect(cluster.failures).toEqual([]);
  });

  it('waits if all start together', async () => {
    await fork(40);
    await stop(1, 2);
    // Their term is now higher than any that the third remembers, so Raft alone would overwrite it.
    for (let starts = 0; starts < 2; starts++)
      await start(1, 2)
        .then(() => write('fork', 1))
        .then(() => stop(1, 2));
    await start(1, 2, 3);
    await until('it waits', () => isWaiting(3), 30_000);
    await expect
      .poll(() => database().get(auditHalted.table, auditHalted.key), { timeout: 30_000 })
      .toBeDefined();
    expect(cluster.failures).toEqual([]);
  });

  it('keeps its files and is filled anew if an operator has given it up', async () => {
    await fork(1);
    const value = Buffer.from(String((await loadIdentity(cluster.directoryOf(3), 3)).replicaId));
    await database().batch({ conditions: [], operations: [{ type: 'put', ...givenUpReplicas, value }] });
    await start(3);
    expect(await valueAt3()).toBe('fork');
    expect(await readdir(cluster.directoryOf(3))).toContain('damaged-000001');
    expect(await database().get(auditHalted.table, auditHalted.key)).toBeUndefined();
  });
});

describe('a replica that returns to logs that were compacted past its end', { timeout: 90_000 }, () => {
  const hasDamaged = async () => (await readdir(cluster.directoryOf(3))).includes('damaged-000001');
  const compact = () => write('long'.repeat(1000), 60);

  beforeEach(async () => {
    const retention = { entries: 2, bytes: 16 * 1024 };
    cluster = await TestCluster.start({ size: 3, retention, logSegmentBytes: 16 * 1024 });
  });

  it('waits if they are of another history', async () => {
    await fork(1);
    // Their term is then not lower than that of the third, which would give them away.
    await stop(1, 2).then(() => start(1, 2));
    await compact();
    await stop(1, 2).then(() => start(1, 2));
    await cluster.startServer(3);
    await until('it waits', () => isWaiting(3), 30_000);
    expect(await database().get(auditHalted.table, auditHalted.key)).toBeDefined();
  });

  it.each([
    ['catches up if they are of its history', false],
    ["keeps its files if they can't show that", true],
  ])('%s', async (_, hasForgotten) => {
    await write('first', 3);
    await cluster.caughtUp();
    await stop(3);
    await compact();
    await write('last', 1);
    await stop(1, 2);
    for (const id of hasForgotten ? [1, 2] : []) await rm(join(cluster.directoryOf(id), 'peers.json'));
    await start(1, 2);
    await start(3);
    expect(await valueAt3()).toBe('last');
    expect(await hasDamaged()).toBe(hasForgotten);
  });
});
