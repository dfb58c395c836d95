import { createHash, randomBytes } from 'node:crypto';
import { open, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  CreateBucketCommand,
  DeleteObjectsCommand,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { makeCertificates } from '../../cmd/commands/setup/certs.ts';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { parseFlags } from '../../server/config/flags.ts';
import type { Cluster } from '../harness/cluster.ts';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';
import type { Endpoint } from '../harness/endpoint.ts';
import { putRandom, sha256OfObject } from './clients/objects.ts';
import { clusterStatus } from '../harness/cluster_status.ts';
import { damageBytes, findBytes } from '../harness/stored_bytes.ts';
import { startDistributed } from './servers.ts';

const MiB = 1 << 20;

describe('a cluster of three database and five shard processes, RS(3,2)', () => {
  let store: Awaited<ReturnType<typeof startDistributed>>;
  /** The SHA-256 of each acknowledged object, by its key. */
  const acknowledged = new Map<string, string>();

  const endpoint = (id: number): Endpoint => store.cluster.endpoint(id);
  /** One client for each gateway, so that requests share connections. A restart doesn't change the gateway's URL. */
  let clients: S3Client[];
  const gateway = (id: number): S3Client => clients[id]!;
  const put = async (id: number, key: string, sizeBytes: number): Promise<void> => {
    acknowledged.set(key, await putRandom(gateway(id), { bucket: 'failures', key, sizeBytes }));
  };
  /** Returns how many objects are short of shards; undefined while the databases don't answer. */
  const short = async (): Promise<number | undefined> => (await clusterStatus(endpoint(0))).repair?.objects;
  /** Resolves once no object is short of shards: what may be lost counts from there. */
  const whole = (): Promise<void> =>
    vi.waitFor(async () => expect(await short()).toBe(0), { timeout: 120_000, interval: 200 });
  const expectAllRight = async (id: number): Promise<void> => {
    const s3 = gateway(id);
    for (const [key, sha256] of acknowledged) {
      expect(await sha256OfObject(s3, { bucket: 'failures', key }), key).toBe(sha256);
    }
  };

  beforeAll(async () => {
    store = await startDistributed(3, '[scrub]\nrate = "1GiB/s"');
    clients = store.endpoints.map((one) => awsSdk({ ...one, attempts: attemptsUnderFaults }));
    await gateway(0).send(new CreateBucketCommand({ Bucket: 'failures' }));
    for (const sizeBytes of [0, 1, 100_000, 3 * MiB, 20 * MiB])
      await put(sizeBytes % 5, `size-${sizeBytes}`, sizeBytes);
    // Far more than the buffers between the shard nodes and the client hold.
    await put(0, 'big', 72 * MiB);
    await whole();
  });
  afterAll(async () => {
    await store.stop();
  });
  /** Whatever a test killed is started again, on the data it left. */
  afterEach(async () => {
    const { cluster } = store;
    await Promise.all(
      [...cluster.databases].filter(([, s]) => !s.running).map(([id]) => cluster.startDatabase(id)),
    );
    await Promise.all([...cluster.nodes].filter(([, s]) => !s.running).map(([id]) => cluster.startNode(id)));
    await whole();
  });

  /** Kills shard nodes and the leading database at the same moment. */
  const killWithLeader = async (nodes: readonly number[]): Promise<void> => {
    // The role of a database that takes more than a second to answer is unknown.
    const leader = await vi.waitUntil(
      async () => (await clusterStatus(endpoint(0))).db.find(({ role }) => role === 'leader'),
      { timeout: 60_000 },
    );
    await Promise.all([
      store.cluster.databases.get(leader.id)?.kill('SIGKILL'),
      ...nodes.map(async (id) => store.cluster.nodes.get(id)?.kill('SIGKILL')),
    ]);
  };
  /** Reads the big object through gateway 0 and calls `action` once, when a part of it has arrived. */
  const downloadDuring = async (action: () => Promise<void>): Promise<void> => {
    let called = false;
    const sha256 = await sha256OfObject(gateway(0), {
      bucket: 'failures',
      key: 'big',
      onBytes: async (bytes) => {
        if (called || bytes < 8 * MiB) return;
        called = true;
        await action();
      },
    });
    expect(called).toBe(true);
    expect(sha256).toBe(acknowledged.get('big'));
  };

  // It comes first, because only the objects of a small store are counted exactly.
  test('objects that lack a shard count as short until they are deleted, also while the node is down', async () => {
    // Deleted objects would still count as short while an undo window keeps them, so the test turns it off.
    const window = ['admin', 'undo', 'window', 'failures', 'off', '-config', store.configFile];
    expect(await runInProcess(window)).toMatchObject({ code: 0 });
    await store.cluster.nodes.get(2)?.kill('SIGKILL');
    // The earlier objects lack their shards on this node too.
    const earlier = await vi.waitUntil(short, { timeout: 60_000, interval: 200 });
    const keys = Array.from({ length: 20 }, (_, i) => `short-${i}`);
    for (const key of keys) await putRandom(gateway(0), { bucket: 'failures', key, sizeBytes: 10_000 });
    await expect.poll(short, { timeout: 60_000, interval: 500 }).toBe(earlier + keys.length);
    const Objects = keys.map((Key) => ({ Key }));
    await gateway(0).send(new DeleteObjectsCommand({ Bucket: 'failures', Delete: { Objects } }));
    await expect.poll(short, { timeout: 60_000, interval: 500 }).toBe(earlier);
    expect(await runInProcess(window.with(4, 'default'))).toMatchObject({ code: 0 });
  });

  test('two shard processes and the leading database killed at once during a download: reads go on', async () => {
    await downloadDuring(() => killWithLeader([3, 4]));
    await expectAllRight(1);
  });

  test('one shard process and the leading database killed at once under load: reads and writes go on', async () => {
    const enough = new AbortController();
    const write = async (worker: number): Promise<void> => {
      for (let i = 0; !enough.signal.aborted; i++)
        await put(worker, `degraded-${worker}-${i}`, (i % 4) * 700_000);
    };
    const writers = Promise.all([0, 1, 3].map(write));
    // A failed write is an error of this test, and must end the others.
    writers.catch(() => enough.abort());
    try {
      await downloadDuring(() => killWithLeader([2]));
      const before = acknowledged.size;
      await expect.poll(() => acknowledged.size - before, { timeout: 60_000 }).toBeGreaterThanOrEqual(10);
    } finally {
      enough.abort();
      await writers;
    }
    await expectAllRight(0);
  });

  test.each([1, 2, 3])('database process %i killed: writes and reads go on', async (id) => {
    await store.cluster.databases.get(id)?.kill('SIGKILL');
    for (let i = 0; i < 5; i++) await put(i, `without-db-${id}-${i}`, 10_000);
    await expectAllRight(id);
  });

  test('new certificates for all processes at once: clients notice nothing', async () => {
    const { cluster } = store;
    const all = [...cluster.nodes.values(), ...cluster.databases.values()];
    const enough = new AbortController();
    const failures: unknown[] = [];
    let requests = 0;
    const work = async (worker: number): Promise<void> => {
      const s3 = awsSdk(endpoint(worker));
      for (let i = 0; !enough.signal.aborted; i++) {
        const target = { bucket: 'failures', key: `renewed-${worker}-${i % 10}` };
        try {
          const sha256 = await putRandom(s3, { ...target, sizeBytes: (i % 4) * 400_000 });
          expect(await sha256OfObject(s3, target)).toBe(sha256);
        } catch (error) {
          failures.push(error);
        }
        requests += 1;
      }
      s3.destroy();
    };
    const workers = Promise.all([0, 1, 2, 3, 4].map(work));
    const before = await Promise.all(all.map(({ name }) => reloads(cluster, name)));
    await rm(join(cluster.config.base_path, 'certs/127.0.0.1.pem'));
    await makeCertificates(parseFlags(['-config', cluster.config.file], {}));
    for (const server of all) server.signal('SIGHUP');
    const pending = async (): Promise<string[]> => {
      const now = await Promise.all(all.map(({ name }) => reloads(cluster, name)));
      return all.filter((_, i) => now[i] === before[i]).map(({ name }) => name);
    };
    try {
      await expect.poll(pending, { timeout: 120_000, interval: 500 }).toEqual([]);
      const reloaded = requests;
      await expect.poll(() => requests, { timeout: 120_000 }).toBeGreaterThan(reloaded + 50);
    } finally {
      enough.abort();
      await workers;
    }
    expect(failures).toEqual([]);
  });

  test('everything killed by -9 at once under load: every acknowledged object is there and right', async () => {
    const stop = new AbortController();
    const load = async (worker: number): Promise<void> => {
      for (let i = 0; !stop.signal.aborted; i++) {
        // What is not acknowledged may or may not be there; what is, must be.
        await put(worker % 5, `load-${worker}-${i}`, (i % 4) * 400_000 + 1).catch(() => sleep(20));
      }
    };
    const before = acknowledged.size;
    const workers = Array.from({ length: 10 }, (_, worker) => load(worker));
    try {
      await expect.poll(() => acknowledged.size - before, { timeout: 90_000 }).toBeGreaterThanOrEqual(100);
      await store.cluster.killAll();
    } finally {
      stop.abort();
      await Promise.all(workers);
    }
    await store.cluster.startAll();
    await expectAllRight(2);
  });

  test('the scrubber finds a flipped bit that nobody reads, and the shard is repaired', async () => {
    const { cluster } = store;
    const body = randomBytes(300_000);
    await gateway(0).send(new PutObjectCommand({ Bucket: 'failures', Key: 'scrubbed', Body: body }));
    await whole();
    // The first bytes of the object are in its first data shard, as they are.
    const start = body.subarray(0, 1000);
    const inspected = await runInProcess([
      'admin',
      'object',
      'inspect',
      'failures',
      'scrubbed',
      '-json',
      '-config',
      cluster.config.file,
    ]);
    const { parts } = JSON.parse(inspected.stdout) as { parts: [{ shards: [{ node: number }] }] };
    const holder = cluster.config.nodes.find(({ id }) => id === parts[0].shards[0].node);
    if (holder === undefined) throw new Error('no node has the first data shard');
    await cluster.nodes.get(holder.id)?.kill('SIGTERM');
    await damageBytes(holder.path, start);
    expect(await findBytes(holder.path, start)).toEqual([]);
    // Without this file, a scrub is due at the start instead of a week after the last one.
    await rm(join(holder.path, 'scrub.json'));
    await cluster.startNode(holder.id);
    await expect
      .poll(() => findBytes(holder.path, start), { timeout: 120_000, interval: 1000 })
      .not.toEqual([]);
    await whole();
    // With two other nodes down, the object can't be read without the repaired shard.
    const others = [1, 2, 3, 4].filter((id) => id !== holder.id).slice(0, 2);
    await Promise.all(others.map(async (id) => cluster.nodes.get(id)?.kill('SIGKILL')));
    const sha256 = createHash('sha256').update(body).digest('hex');
    expect(await sha256OfObject(gateway(0), { bucket: 'failures', key: 'scrubbed' })).toBe(sha256);
  });

  test('flipped bytes in the segments of two nodes are never served', async () => {
    for (const id of [1, 2]) {
      const node = store.cluster.config.nodes.find((entry) => entry.id === id);
      const flips = await flipBytes(node?.path ?? '');
      expect(flips).toBeGreaterThan(100);
    }
    await expectAllRight(0);
    await expectAllRight(1);
  });
});

/** Returns how often a process has read the certificate of its listener for other processes again, after SIGHUP. */
async function reloads(cluster: Cluster, name: string): Promise<number> {
  const log = await readFile(cluster.logFileOf(name), 'utf8');
  return [...log.matchAll(/"part":"(?:transport|database)[^"]*".*"read again"/g)].length;
}

/** Flips one bit in every 64 KiB of every segment file of a node, while it runs. */
async function flipBytes(directory: string): Promise<number> {
  let flips = 0;
  for (const file of await segmentsOf(directory)) {
    const size = await writtenBytes(file);
    const places: number[] = [];
    for (let at = 40_000; at < size; at += 65_536) places.push(at);
    await flipBits(file, places);
    flips += places.length;
  }
  return flips;
}

/** Flips one bit at each of the positions. */
async function flipBits(path: string, places: readonly number[]): Promise<void> {
  const file = await open(path, 'r+');
  try {
    const byte = Buffer.alloc(1);
    for (const at of places) {
      await file.read(byte, 0, 1, at);
      byte[0] = (byte[0] ?? 0) ^ 0x10;
      await file.write(byte, 0, 1, at);
    }
  } finally {
    await file.close();
  }
}

/** Returns about how much of a segment is in use. It has its full size from the start, and the rest is a hole. */
async function writtenBytes(file: string): Promise<number> {
  const { size, blocks } = await stat(file);
  return Math.min(size, blocks * 512);
}

async function segmentsOf(directory: string): Promise<string[]> {
  const log = join(directory, 'log');
  return (await readdir(log)).filter((name) => name.endsWith('.seg')).map((name) => join(log, name));
}
