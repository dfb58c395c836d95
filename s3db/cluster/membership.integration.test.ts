import { rm } from 'node:fs/promises';
import { afterEach, describe, expect, it } from 'vitest';
import { inspectReplica } from '../backup/recover.ts';
import type { ReadOptions } from '../database.ts';
import { UnavailableError } from '../errors.ts';
import type { StatusInfo } from '../server/database_service.ts';
import type { S3dbServerOptions } from '../server/server_options.ts';
import { until } from '../testing/driver_cluster.ts';
import { TestCluster } from '../testing/test_cluster.ts';
import { listedReplica } from './replica_list.ts';

let cluster: TestCluster;
afterEach(() => cluster.close());

const key = Buffer.from('key');
const patient = { deadlineMs: 60_000 };
const statusOf = (id: number): StatusInfo => cluster.servers.get(id)!.status();
const entryOf = (id: number, at: number) => listedReplica(statusOf(at).replica_list ?? undefined, id);
const count = (text: string): number => cluster.log.filter((line) => line.includes(text)).length;

/** Starts replicas whose configurations name exactly these. */
async function found(...ids: number[]): Promise<void> {
  const peers = cluster.addresses.filter(({ id }) => ids.includes(id));
  await Promise.all(ids.map((id) => cluster.startServer(id, { peers, discovery: {} })));
  await until('there is a list', () => ids.every((id) => entryOf(id, id) !== undefined));
}

/** Starts a replica that knows no other one. */
async function startAlone(id: number, options: Partial<S3dbServerOptions> = {}): Promise<void> {
  await cluster.startServer(id, { peers: [], discovery: { mustJoin: 'it has seeds' }, ...options });
}

/** Sends a request to each replica in turn until one gives a final answer. */
async function post(path: string, json: object): Promise<string> {
  for (;;) {
    for (const id of cluster.servers.keys()) {
      const { status, body } = await cluster.send(id, {
        method: 'POST',
        path,
        body: Buffer.from(JSON.stringify(json)),
      });
      if (status < 500) return status === 200 ? 'ok' : Buffer.from(body).toString();
    }
  }
}

function announce(id: number, more: object = {}): Promise<string> {
  const { host, port, raftPort } = cluster.addresses[id - 1]!;
  return post('/v1/join', { id, host, port, raft_port: raftPort, ...more });
}

async function write(id: number, text: string): Promise<void> {
  const operations = [{ type: 'put', table: 't', key, value: Buffer.from(text) } as const];
  await cluster.servers.get(id)!.database().batch({ conditions: [], operations }, patient);
}

async function read(id: number, options: ReadOptions = patient): Promise<string> {
  return Buffer.from((await cluster.servers.get(id)!.database().get('t', key, options)) ?? []).toString();
}

describe('a read replica', () => {
  it('serves both kinds of reads, and is no part of any quorum', async () => {
    cluster = await TestCluster.create({ size: 3 });
    const peers = cluster.addresses.map((address) => ({ ...address, readReplica: address.id === 1 }));
    await Promise.all([2, 3].map((id) => cluster.startServer(id, { peers, discovery: {} })));
    await write(2, 'without it');
    await cluster.startServer(1, { peers, readReplica: true });
    for (let i = 0; i < 20; i++) {
      await write(2, `value ${i}`);
      expect(await read(1)).toBe(`value ${i}`);
    }
    expect(statusOf(1)).toMatchObject({ role: 'learner', read_replicas: [1] });
    await cluster.stopServer(3);
    await expect(read(1, { deadlineMs: 300 })).rejects.toThrow(UnavailableError);
    expect(await read(1, { consistency: 'stale' })).toBe('value 19');
    await cluster.stopServer(1);
    expect(await inspectReplica(cluster.directoryOf(1), 1)).toMatchObject({ voters: 2, isLearner: true });
  });

  it('keeps its role with an empty disk and no key in its config, until it leaves', async () => {
    cluster = await TestCluster.create({ size: 2 });
    await found(1);
    expect(await announce(2, { read_replica: 'yes' })).toContain('read_replica must be true or false');
    expect(await announce(1, { read_replica: true })).toContain('db 1 is a voter');
    expect(await announce(2, { read_replica: true })).toBe('ok');
    for (const round of [1, 2]) {
      await startAlone(2);
      await until('it is admitted', () => count('is a read replica now') === round);
      expect(statusOf(1)).toMatchObject({ voters: [1], learners: [2], read_replicas: [2] });
      await cluster.stopServer(2);
      await rm(cluster.directoryOf(2), { recursive: true });
    }
    expect(await announce(2)).toContain('db 2 is a read replica');
    expect(await post('/v1/transfer', { id: 2 })).toContain("can't lead");
    expect(await post('/v1/leave', { id: 2 })).toBe('ok');
    expect(await announce(2)).toBe('ok');
    await startAlone(2);
    await until('it votes', () => statusOf(1).voters.includes(2));
  });

  it('is not admitted in the place of a voter', async () => {
    cluster = await TestCluster.create({ size: 2 });
    await found(1);
    await announce(2);
    await startAlone(2, { readReplica: true });
    await until('it is refused', () => count('the cluster expects a voter') > 0);
    expect(statusOf(1)).toMatchObject({ voters: [1], learners: [] });
  });
});

describe('the replica list', () => {
  it('makes a removed replica refuse even stale reads, without ending its process', async () => {
    cluster = await TestCluster.create({ size: 2 });
    await found(1, 2);
    await post('/v1/transfer', { id: 1 });
    expect(await post('/v1/leave', { id: 2 })).toBe('ok');
    await until('it knows', () => entryOf(2, 2) === undefined);
    await expect(read(2, { consistency: 'stale' })).rejects.toThrow('db 2 has left the cluster');
    expect(cluster.failures).toEqual([]);
  });

  it('leads a replica that was down to a leader that joined meanwhile', async () => {
    cluster = await TestCluster.create({ size: 5 });
    await found(1, 2, 3, 5);
    await cluster.stopServer(3);
    await announce(4);
    await startAlone(4);
    await until('it votes', () => entryOf(4, 4)?.voter === true);
    expect(await post('/v1/transfer', { id: 4 })).toBe('ok');
    await write(4, 'new');
    await cluster.startServer(3, { peers: cluster.addresses.filter(({ id }) => id !== 4), discovery: {} });
    expect(await read(3)).toBe('new');
  });

  it('lets a new leader remove a dead replica that it has never met', async () => {
    cluster = await TestCluster.create({ size: 5 });
    await found(1, 2, 5);
    await announce(3);
    await startAlone(3);
    await until('3 votes', () => entryOf(3, 1)?.voter === true);
    await cluster.stopServer(3);
    await announce(4);
    await startAlone(4);
    await until('4 votes', () => entryOf(4, 4)?.voter === true);
    await post('/v1/transfer', { id: 4 });
    expect(await post('/v1/leave', { id: 3 })).toBe('ok');
    await expect.poll(() => statusOf(4).replica_list?.left).toEqual([3]);
    expect(statusOf(4).voters.toSorted()).toEqual([1, 2, 4, 5]);
  });

  it.each(['its disk', 'an empty disk'])(
    'has a new address only once the replica runs there with %s',
    async (disk) => {
      cluster = await TestCluster.create({ size: 4 });
      await found(1, 2, 3);
      await cluster.stopServer(3);
      if (disk === 'an empty disk') await rm(cluster.directoryOf(3), { recursive: true });
      const { port, raftPort } = cluster.addresses[3]!;
      await announce(3, { port, raft_port: raftPort });
      await announce(2);
      await until('a later list is published', () => entryOf(2, 1)?.announced === true);
      expect(entryOf(3, 1)).toMatchObject(cluster.addresses[2]!);
      await startAlone(3, { port, raftPort });
      await expect.poll(() => entryOf(3, 1)).toMatchObject({ port, raftPort, voter: true });
    },
  );
});

describe('the replica list', () => {
  it('shows a join or a leave as soon as it is answered', async () => {
    cluster = await TestCluster.create({ size: 2 });
    await found(1);
    for (let round = 0; round < 20; round++) {
      expect(await announce(2)).toBe('ok');
      expect(entryOf(2, 1)).toBeDefined();
      expect(await post('/v1/leave', { id: 2 })).toBe('ok');
      expect(entryOf(2, 1)).toBeUndefined();
    }
  });
});
