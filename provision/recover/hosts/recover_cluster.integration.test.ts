import { appendFile, mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { encodeMembers, membersKey, seedMembers } from '../../../backend/distributed/members/members.ts';
import { ReplicaListFile } from '../../../s3db/client/replica_list_file.ts';
import { until } from '../../../s3db/testing/driver_cluster.ts';
import { TestCluster } from '../../../s3db/testing/test_cluster.ts';
import { makeIdentity } from '../../../server/certificates/cluster_identity.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { recoveredCluster } from '../../../server/database/recovered_cluster.ts';
import { markNode } from '../../../server/disks/marks.ts';
import { runCommand } from '../../../cmd/commands/run.ts';
import { copyBundle } from '../../plan/bundle.ts';

let cluster: TestCluster;
const ids = [1, 2, 3];
const hostOf = (id: number): string => `127.0.0.${id}`;
const baseOf = (id: number): string => join(cluster.directory, `host-${id}`);
const replicaOf = (id: number): string => join(baseOf(id), `db-${id}`);
const addressOf = (id: number) => ({ ...cluster.addresses[id - 1]!, host: hostOf(id) });
/** Database 3 has joined later, so only its own host has it in the config. */
const replicasOf = (id: number) => (id === 3 ? ids : [1, 2]).map(addressOf);
/** A host that only the metadata knows. */
const lost = ['-without', hostOf(4)];

async function writeConfig(id: number, replicas = replicasOf(id)): Promise<string> {
  const keys = 'access_key_id = "key-of-the-test"\nsecret_access_key = "secret-of-the-test-0123456789"';
  const text = [
    `version = "1.0"\nregion = "r"\nbackend = "distributed"\nbase_path = "${baseOf(id)}"\n[rs]\ndata = 1\nparity = 2`,
    '[transport]\ndriver = "http2"',
    ...replicas.map(
      (db) =>
        `[[db]]\nid = ${db.id}\nhost = "${db.host}"\nport = ${db.port}\nraft_port = ${db.raftPort}\npath = "db-${db.id}"\n${keys}`,
    ),
    ...ids.map(
      (node) =>
        `[[nodes]]\nid = ${node}\nhost = "${hostOf(node)}"\nport = ${addressOf(1).port + 40}\npath = "node"`,
    ),
  ];
  await writeFile(`${baseOf(id)}.toml`, text.join('\n'), { mode: 0o600 });
  return `${baseOf(id)}.toml`;
}

function recover(flagsOf: (id: number) => readonly string[]): Promise<Record<string, unknown>[]> {
  return Promise.all(
    ids.map(async (id) => {
      let stdout = '';
      await runCommand(
        ['recover', '-yes', '-json', '-wait', '30s', '-config', `${baseOf(id)}.toml`, ...flagsOf(id)],
        {
          env: {},
          stdout: { write: (text) => (stdout += text) },
          stderr: { write: () => undefined },
        },
      );
      return JSON.parse(stdout) as Record<string, unknown>;
    }),
  );
}

beforeEach(async () => {
  cluster = await TestCluster.start({ size: 3 });
  const value = encodeMembers(seedMembers([...ids, 4].map((id) => ({ id, host: hostOf(id), port: 1 }))));
  const client = cluster.laneClient();
  await client.batch({
    conditions: [],
    operations: [{ type: 'put', table: 'state', key: membersKey, value }],
  });
  await client.close();
  await cluster.caughtUp();
  const authority = await loadConfig(await writeConfig(0, replicasOf(3)));
  const { clusterId } = await makeIdentity(authority);
  for (const id of ids) {
    await cluster.stopServer(id);
    const config = await loadConfig(await writeConfig(id));
    await markNode(config.nodes[id - 1]!, { config, clusterId });
    await copyBundle(authority, { host: hostOf(id), folder: baseOf(id) });
    await rename(cluster.directoryOf(id), replicaOf(id));
  }
});
afterEach(() => cluster.close());

test(
  'the last replica founds the database, although no other config has it',
  { timeout: 120_000 },
  async () => {
    for (const id of [1, 2]) await rm(replicaOf(id), { recursive: true });
    const results = await recover(() => lost);
    const database = results[0]?.['database'];
    for (const result of results)
      expect(result).toMatchObject({ source: 'replica', built_on: hostOf(3), database });

    // Host 1 was interrupted before it had changed anything.
    for (const name of ['db-1', 'db-recovered.json', 'db-replicas.json'])
      await rm(join(baseOf(1), name), { recursive: true });
    for (const result of await recover(() => lost))
      expect(result).toMatchObject({ source: 'majority', database });

    for (const id of ids) {
      const list = await new ReplicaListFile(join(baseOf(id), 'db-replicas.json'), (text) =>
        expect.fail(text),
      ).load();
      await cluster.startServer(id, {
        host: hostOf(id),
        directory: replicaOf(id),
        peers: replicasOf(id),
        discovery: { hints: list?.replicas ?? [] },
        recovered: await recoveredCluster({ base_path: baseOf(id) }),
      });
    }
    const listed = () =>
      cluster.servers
        .get(1)
        ?.status()
        .replica_list?.replicas.filter(({ voter }) => voter);
    await until('all vote', () => listed()?.length === 3, 30_000);
    expect(listed()?.map(({ announced }) => announced)).toEqual([false, false, true]);
  },
);

/** Gives a host a disk of MinIO on which a bucket was freed. The metadata is from before the move. */
async function addFreedBucket(id: number): Promise<void> {
  await mkdir(join(baseOf(id), 'minio/.minio.sys/s3d-freed/photos'), { recursive: true });
  await appendFile(`${baseOf(id)}.toml`, '\n[minio]\ndisks = ["minio"]');
}

const freed = "from before MinIO's files of bucket photos were freed";

test("a host warns of MinIO's freed files that the builder can't see", { timeout: 120_000 }, async () => {
  for (const id of [1, 2]) await rm(replicaOf(id), { recursive: true });
  await addFreedBucket(1);
  const [result] = await recover(() => lost);
  expect(result).toMatchObject({ built_on: hostOf(3), content: 'unchecked' });
  expect(result?.['warnings']).toContainEqual(expect.stringContaining(freed));
});

test("'admin db recover' warns of MinIO's freed files before it asks", { timeout: 120_000 }, async () => {
  await addFreedBucket(3);
  let text = '';
  const output = { write: (more: string) => (text += more) };
  const args = ['admin', 'db', 'recover', '-config', `${baseOf(3)}.toml`];
  await runCommand(args, { env: {}, stdout: output, stderr: output });
  expect(text).toMatch(new RegExp(`${freed}.*-yes is needed`, 's'));
});

test('all hosts refuse alike, and change nothing', { timeout: 120_000 }, async () => {
  const refusal = async (flagsOf: (id: number) => readonly string[], text: string): Promise<void> => {
    for (const result of await recover(flagsOf)) expect.soft(JSON.stringify(result)).toContain(text);
  };
  await refusal(() => [], `${hostOf(4)} belongs to the store too`);
  await refusal((id) => [...lost, '-backup', `file-${id}`], 'ask for different states');
  await writeConfig(2, [...replicasOf(2), { ...addressOf(3), host: hostOf(2) }]);
  await refusal(() => lost, 'both claim database 3');
  await writeConfig(2);
  await rename(replicaOf(3), join(baseOf(1), 'copy'));
  await refusal(
    (id) => [...lost, '-disks', baseOf(id), '-node-host', hostOf(id)],
    "doesn't put on that host",
  );
  for (const id of ids) expect(await readdir(baseOf(id))).not.toContain('db-recovered.json');
});
