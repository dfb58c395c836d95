import { afterEach, expect, it } from 'vitest';
import { formatAddress } from '../../base/http/address.ts';
import { until } from '../testing/driver_cluster.ts';
import { TestCluster } from '../testing/test_cluster.ts';

let cluster: TestCluster;

afterEach(async () => {
  await cluster.close();
  expect(cluster.failures).toEqual([]);
});

/** Returns how the log should name a replica: with the address at which this one tries to reach it. */
function nameOf(id: number): string {
  const { host, raftPort } = cluster.addresses[id - 1]!;
  return `db ${id} at ${formatAddress({ host, port: raftPort })}`;
}

/** Waits for a message of replica 1 and returns it. */
async function messageWith(text: string): Promise<string> {
  const find = (): string | undefined => cluster.log.find((line) => line.includes(text));
  await until(`the log has '${text}'`, () => find() !== undefined, 20_000);
  return find() ?? '';
}

it('a replica that waits for others names them with their addresses', async () => {
  cluster = await TestCluster.create({ size: 3 });
  await cluster.startServer(1);
  const founding = await messageWith('no cluster yet');
  expect(founding).toContain(nameOf(2));
  expect(founding).toContain(nameOf(3));

  await Promise.all([cluster.startServer(2), cluster.startServer(3)]);
  await Promise.all([...cluster.servers.values()].map((server) => server.ready(60_000)));
  for (const id of [1, 2, 3]) await cluster.stopServer(id);
  await cluster.startServer(1);
  const returning = await messageWith('that its disk is up to date');
  expect(returning).toContain(nameOf(2));
  expect(returning).toContain(nameOf(3));
});
