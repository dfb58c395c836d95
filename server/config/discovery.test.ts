import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Config } from './config.ts';
import { withEmbeddedDatabase } from './embedded_database.ts';
import { parseFlags } from './flags.ts';
import { loadConfig } from './load.ts';
import { chooseRoles } from './roles.ts';

const keys = 'access_key_id = "k"\nsecret_access_key = "s"\n';
const seeds = `[discovery]\nseeds = ["db{1...2}:6660"]\n${keys}`;
const db = `[[db]]\nid = 1\nhost = "node{0...2}"\nport = 6660\npath = "db"\n${keys}`;
const nodes = '[[nodes]]\nid = 0\nhost = "node{0...4}"\nport = 9990\npath = "/disk{1...4}"\n';
const oneNode = '[[nodes]]\nid = 70\nhost = "127.0.0.1"\nport = 9990\npath = "n"\n';

async function load(text: string): Promise<Config> {
  const directory = await mkdtemp(join(tmpdir(), 's3d-config-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const file = join(directory, 'c.toml');
  await writeFile(file, `version = "1.0"\n${text}`);
  return loadConfig(file, { basePath: directory });
}

function rolesOf(config: Config, ...argv: string[]): number[][] {
  const flags = parseFlags(argv, { NODE_HOST: 'of another program' });
  const roles = chooseRoles(flags, withEmbeddedDatabase(flags, config));
  return [roles.nodes.map(({ id }) => id), roles.dbs.map(({ id }) => id)];
}

test('a config with seeds needs only its own node, and never gets a database of its own', async () => {
  const config = await load(seeds + oneNode);
  expect(config.discovery.seeds).toEqual(['db1', 'db2'].map((host) => ({ host, port: 6660 })));
  expect(rolesOf(config, '-node', '70')).toEqual([[70], []]);
  expect(() => rolesOf(config)).toThrow('has [discovery] seeds, so this process is a part of a cluster');
});

test('-node-host runs all disks of a host, and its database', async () => {
  const config = await load(db + nodes);
  expect(rolesOf(config, '-node-host', 'node1')).toEqual([[4, 5, 6, 7], [2]]);
  expect(rolesOf(config, '-node-host', 'node4')).toEqual([[16, 17, 18, 19], []]);
  expect(() => rolesOf(config, '-node-host', 'node5')).toThrow("no [[nodes]] with host 'node5'");
  expect(() => rolesOf(config, '-node-host', 'node1', '-node', '4')).toThrow("can't be combined");
  expect(() => rolesOf({ ...config, db: [] }, '-node-host', 'node1')).toThrow('names no database');
});

test.each([
  ['discovery.seeds[1]: expected HOST:PORT', `[discovery]\nseeds = ["a{1...3}:1", "db1"]\n${keys}`],
  ["discovery.seeds: 'https://a' is neither", `[discovery]\nseeds = ["https://a:1"]\n${keys}`],
  ['discovery.access_key_id: is missing', '[discovery]\nseeds = ["a:1"]'],
  ['discovery.secret_access_key: differs', `${db}[discovery]\nsecret_access_key = "other"`],
  ['discovery.read_from[0]: too small', '[discovery]\nread_from = [0]'],
  ['discovery.read_from: the [[db]] with id 2 lacks read_replica', `${db}[discovery]\nread_from = [2]`],
  ['db: every [[db]] is a read replica', `${db}read_replica = true`],
  ["db: id 1 is a read replica, which can't lead", `${db}read_replica = true\nleader = true`],
  [/^[^\n]*db\[0\]\.read_replica: [^\n]*boolean[^\n]*$/, `${db}read_replica = "yes"`],
  ['nodes[1].weight: too small', `${nodes}${oneNode}weight = 0`],
  ['nodes: id 7 is given twice', nodes + oneNode.replace('70', '7')],
])('%s', async (message, text) => {
  await expect(load(text)).rejects.toThrow(message);
});
