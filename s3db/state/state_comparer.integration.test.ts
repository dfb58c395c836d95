import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import type { DatabaseClient } from '../client/client.ts';
import { encodeKey, openBytesLevel, sealValue } from '../tables/level_tables.ts';
import type { S3dbServer } from '../server/server.ts';
import { TestCluster } from '../testing/test_cluster.ts';

const comparison = { firstMs: 0, everyMs: 100, retryMs: 100, pauseMs: 20 };
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));

let cluster: TestCluster;
let client: DatabaseClient;

afterEach(async () => {
  await client.close();
  await cluster.close();
});

/** Starts replicas that compare their states all the time. `changed` has other values of one row, by replica. */
async function start(changed: Record<number, string> = {}): Promise<void> {
  cluster = await TestCluster.create({ size: 3 });
  const ids = cluster.addresses.map(({ id }) => id);
  const never = { ...comparison, firstMs: Infinity };
  await Promise.all(ids.map((id) => cluster.startServer(id, { comparison: never })));
  client = await cluster.client();
  for (let i = 0; i < 10; i++) await put(`key-${i}`, 'value');
  for (const id of ids) await expect.poll(() => rowOf(id, 'key-9')).toBe('value');
  // No comparison may see only some of the changes.
  await Promise.all(ids.map((id) => cluster.stopServer(id)));
  for (const [id, value] of Object.entries(changed)) await setRowBehindItsBack(Number(id), value);
  await Promise.all(ids.map((id) => cluster.startServer(id, { comparison })));
}

async function rowOf(id: number, key: string): Promise<string | undefined> {
  const through = await cluster.client([id]);
  try {
    const value = await through.get('t', bytes(key), { consistency: 'stale' });
    return value && Buffer.from(value).toString();
  } finally {
    await through.close();
  }
}

async function put(key: string, value: string): Promise<void> {
  await client.batch({
    conditions: [],
    operations: [{ type: 'put', table: 't', key: bytes(key), value: bytes(value) }],
  });
}

/** Changes a row on one replica's disk, as a stale read of LevelDB or a reappeared row would. */
async function setRowBehindItsBack(id: number, value: string): Promise<void> {
  const names = (await readdir(cluster.directoryOf(id))).filter((name) => name.startsWith('state-'));
  const level = await openBytesLevel(join(cluster.directoryOf(id), names.sort().at(-1)!));
  const key = encodeKey('t', bytes('key-3'));
  await level.batch([{ type: 'put', key, value: sealValue(key, bytes(value)) }]);
  await level.close();
}

/** Waits for a condition. Log time is that of the last write, so it writes to let time pass. */
async function until(what: () => boolean): Promise<void> {
  await expect
    .poll(
      async () => {
        await put('clock', String(performance.now()));
        return what();
      },
      { timeout: 60_000, interval: 50 },
    )
    .toBe(true);
}

const verdictOf = (server: S3dbServer | undefined): string | null =>
  server?.status().state.comparison ?? null;

describe('a comparison of the replicas', () => {
  it('finds what equal replicas hold equal', async () => {
    await start();
    await until(() => [...cluster.servers.values()].every((server) => verdictOf(server) === 'equal'));
    expect(cluster.failures).toEqual([]);
  });

  it('has a replica that differs from the majority take its state from the others', async () => {
    await start({ 2: 'an older value' });
    await until(() => cluster.failures.length > 0);
    expect(cluster.failures.map(({ message }) => message)).toEqual([
      expect.stringContaining('differ from those of the majority'),
    ]);
    await cluster.stopServer(2);
    await cluster.startServer(2, { comparison });
    await until(
      () =>
        cluster.servers.get(2)?.status().role === 'follower' && verdictOf(cluster.servers.get(2)) === 'equal',
    );
    expect(await rowOf(2, 'key-3')).toBe('value');
  });

  it('replaces nothing where no majority agrees, and names the row', async () => {
    await start({ 1: 'one', 2: 'two' });
    const named = bytes('t\0key-3');
    await until(() =>
      [...cluster.servers.values()].some((server) =>
        server.status().state.differing_rows.includes(Buffer.from(named).toString('hex')),
      ),
    );
    expect(cluster.failures).toEqual([]);
  });
});

it('a read replica stops if its rows differ from those of the voters', async () => {
  cluster = await TestCluster.create({ size: 3 });
  const peers = cluster.addresses.map((address) => ({ ...address, readReplica: address.id === 3 }));
  const timing = { ...comparison, everyMs: 2000 };
  await Promise.all(peers.map((own) => cluster.startServer(own.id, { ...own, peers, comparison: timing })));
  client = await cluster.client([1, 2]);
  await put('key-3', 'value');
  await expect.poll(() => rowOf(3, 'key-3')).toBe('value');
  await cluster.stopServer(3);
  expect(cluster.failures).toEqual([]);
  await setRowBehindItsBack(3, 'other');
  const replica = await cluster.startServer(3, { readReplica: true, peers, comparison: timing });
  await until(() => cluster.failures.length > 0);
  expect(replica.status().failure).toMatch(/rows of this replica differ/);
  expect(cluster.failures).toHaveLength(1);
});
