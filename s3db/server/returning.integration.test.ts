import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { inspectReplica, recoverFrom } from '../backup/recover.ts';
import { SupersededError } from '../cluster/bootstrap.ts';
import { UnavailableError } from '../errors.ts';
import { loadIdentity, saveIdentity } from '../replica/replica_identity.ts';
import { noteDamage, removeOutlived, setAside } from '../replica/set_aside.ts';
import { until } from '../testing/driver_cluster.ts';
import { TestCluster } from '../testing/test_cluster.ts';
import type { RecoveredCluster } from './server_options.ts';

let cluster: TestCluster;
let recovered: RecoveredCluster;
const key = new Uint8Array([1]);

async function recoverFirst(): Promise<RecoveredCluster> {
  for (const id of [1, 2, 3]) await cluster.stopServer(id);
  await recoverFrom(await inspectReplica(cluster.directoryOf(1), 1), Date.now());
  return { id: (await loadIdentity(cluster.directoryOf(1), 1)).cluster!.id, file: 'db-recovered.json' };
}

const allVote = (): Promise<void> =>
  until('all vote', () => cluster.servers.get(1)?.status().voters.length === 3, 30_000);

beforeEach(async () => {
  cluster = await TestCluster.start({ size: 3 });
  recovered = await recoverFirst();
});
afterEach(() => cluster.close());

describe('a majority of the old cluster that returns after a recovery', { timeout: 60_000 }, () => {
  it.each(['known', 'unknown'])('is refused on a recovered host, to which it is %s', async (kind) => {
    if (kind === 'unknown') {
      const identity = await loadIdentity(cluster.directoryOf(1), 1);
      await saveIdentity(cluster.directoryOf(1), {
        ...identity,
        cluster: { ...identity.cluster!, former: [] },
      });
    }
    const old = await Promise.all([2, 3].map((id) => cluster.startServer(id, { recovered })));
    await until('both say why they wait', () =>
      old.every((server) => JSON.stringify(server.status()).includes('so it is not used')),
    );
    await cluster.startServer(1, { recovered });
    await allVote();
    expect(cluster.failures).toEqual([]);
  });

  it('serves no recovered gateway, and keeps its files for good', async () => {
    const old = await Promise.all([2, 3].map((id) => cluster.startServer(id)));
    await old[0]!.ready(30_000);
    const [unaware, gateway] = [cluster.laneClient(), cluster.laneClient(undefined, undefined, recovered.id)];
    for (const client of [unaware, gateway]) onTestFinished(() => client.close());
    await unaware.batch({ conditions: [], operations: [{ type: 'put', table: 't', key, value: key }] });
    await expect(gateway.get('t', key, { deadlineMs: 500 })).rejects.toThrow(UnavailableError);

    // The gateway's host misses this second recovery.
    await recoverFrom(await inspectReplica(cluster.directoryOf(1), 1), Date.now());
    await cluster.startServer(1);
    await until('both stop', () => cluster.failures.length === 2);
    for (const { cause } of cluster.failures) expect(cause).toBeInstanceOf(SupersededError);
    expect(await gateway.get('t', key)).toBeUndefined();

    await cluster.stopServer(2);
    const directory = cluster.directoryOf(2);
    for (let i = 0; i < 4; i++) {
      await setAside(directory, 2, await noteDamage(directory, 'damage', 0));
      await removeOutlived(directory);
    }
    expect(await readdir(join(directory, 'damaged-000001'))).toContain('log');
    expect(await readdir(directory)).not.toContain('damaged-000002');
  });

  it('gets no empty replica of a recovered host as a member', async () => {
    await rm(cluster.directoryOf(3), { recursive: true });
    await cluster.startServer(2);
    const empty = await cluster.startServer(3, { recovered });
    await expect(empty.ready(500)).rejects.toThrow(UnavailableError);
    expect((await loadIdentity(cluster.directoryOf(3), 3)).cluster).toBeUndefined();
    await cluster.startServer(1);
    await allVote();
  });
});

it('founds no empty cluster on a recovered host', async () => {
  await rm(cluster.directoryOf(1), { recursive: true });
  const empty = await cluster.startServer(1, { recovered, peers: [] });
  await expect(empty.ready(500)).rejects.toThrow("run 's3d recover'");
});
