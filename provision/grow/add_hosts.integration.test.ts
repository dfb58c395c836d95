import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { X509Certificate } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { parseFlags } from '../../server/config/flags.ts';
import { loadConfig } from '../../server/config/load.ts';
import { chooseRoles } from '../../server/config/roles.ts';
import { addHosts } from './add_hosts.ts';
import { writeMachine } from '../plan/create.ts';
import { parseLocalDisks } from '../plan/local_disks.ts';

/** Makes a store on three disks. A fourth was added, and has taken over the first replica. */
async function machine({ hasRun = true } = {}) {
  const folder = await mkdtemp(join(tmpdir(), 's3d-add-hosts-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const paths = ['a', 'b', 'c'].map((name) => join(folder, name));
  for (const path of paths) await mkdir(path);
  const disks = await parseLocalDisks(paths.join(), '-disks');
  const [file, basePath, out] = [join(folder, 's3d.toml'), join(folder, 'data'), join(folder, 'hosts')];
  await writeMachine({
    disks,
    dbDisks: disks,
    code: { data: 1, parity: 2 },
    file,
    basePath,
    host: '10.0.0.9',
    port: 8443,
  });
  const place = { host: '127.0.0.1', beside: 0 };
  const entries = [
    { ...place, role: 'node', id: 3, port: 9993, path: '/d/shards' },
    { ...place, role: 'db', id: 4, port: 8519, path: '/d/db' },
    { role: 'db', id: 1, host: '127.0.0.1', port: 8462, path: '/a/db', state: 'released' },
  ];
  await writeFile(join(basePath, 'disks.json'), JSON.stringify({ version: 1, entries }));
  if (hasRun) await writeFile(join(basePath, 'db-replicas.json'), '');
  const grow = (...hosts: string[]) =>
    addHosts({ file, out, hosts, disks: ['/x', '/y'], basePath: undefined });
  return { folder, file, basePath, out, grow };
}

test('the machine runs all that it had under its name, also after more hosts were added', async () => {
  const { file, basePath, out, grow } = await machine();
  await grow('one', 'two', 'three');
  expect(await grow('one', 'two', 'three', 'four')).toMatchObject({ hosts: ['four'], formerFile: undefined });
  const { nodes, dbs, isWholeStore } = chooseRoles(parseFlags([], {}), await loadConfig(file));
  expect([isWholeStore, [...nodes, ...dbs].map(({ id, host }) => `${id}@${host}`).join(' ')]).toEqual([
    false,
    '0@one 1@one 2@one 3@one 2@one 3@one 4@one',
  ]);
  const certificate = new X509Certificate(await readFile(join(basePath, 'certs/one.pem')));
  expect(certificate.checkIP('10.0.0.9')).toBeDefined();

  const other = await loadConfig(join(out, 'four/cluster.toml'), { basePath: join(out, 'four') });
  const roles = chooseRoles(parseFlags(['-node-host', 'four'], {}), other);
  expect([roles.nodes.map(({ path }) => path), roles.dbs]).toEqual([['/x', '/y'], []]);
  expect((await readdir(join(out, 'four/certs'))).sort()).toEqual(['ca.pem', 'four.key', 'four.pem']);
  await expect(grow('two', 'one', 'five')).rejects.toThrow('this machine is one');
});

test('a refusal changes nothing', async () => {
  const { folder, file, grow } = await machine({ hasRun: false });
  const before = [await readFile(file, 'utf8'), await readdir(folder)];
  await expect(grow('one', 'two', 'three')).rejects.toThrow('has never run');
  expect([await readFile(file, 'utf8'), await readdir(folder)]).toEqual(before);
});

test('takes sleep_after out of all configs, because no host would start with it', async () => {
  const { file, out, grow } = await machine();
  await writeFile(file, `${await readFile(file, 'utf8')}\n[disks]\nsleep_after = "1m"\n`);
  expect((await loadConfig(file)).disks.sleep_after).toBe(60_000);
  await grow('one', 'two', 'three');
  const configs = [
    loadConfig(file),
    loadConfig(join(out, 'two/cluster.toml'), { basePath: join(out, 'two') }),
  ];
  expect((await Promise.all(configs)).map(({ disks }) => disks.sleep_after)).toEqual([undefined, undefined]);
});
