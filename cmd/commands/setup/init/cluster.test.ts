import { X509Certificate } from 'node:crypto';
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { hostFiles } from '../../../../server/certificates/hosts.ts';
import { runInProcess } from '../../testing/run_in_process.ts';
import { parseFlags } from '../../../../server/config/flags.ts';
import { loadConfig } from '../../../../server/config/load.ts';
import { chooseRoles } from '../../../../server/config/roles.ts';
import { allOrNothing } from '../../../../provision/plan/created_paths.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-init-'));
});
afterEach(() => rm(folder, { recursive: true }));

const at = (...names: readonly string[]): string => join(folder, ...names);
const everything = async (path = folder): Promise<string[]> =>
  (await readdir(path, { recursive: true })).toSorted();
const init = (...args: readonly string[]) =>
  runInProcess([
    'init',
    '-config',
    at('etc/cluster.toml'),
    '-base-path',
    at('var/data'),
    '-out',
    at('hosts'),
    ...args,
  ]);

test('each host gets its own key and roles, and no key of the CA or of another host', async () => {
  const hosts = ['a.test', '192.0.2.1', '2001:db8::1', 'd.test'];
  const made = await init('-hosts', hosts.join(','), '-disks', '/mnt/d{1...2}', '-port', '9000', '-json');
  expect(JSON.parse(made.stdout)).toMatchObject({
    rs: { data: 4, parity: 2 },
    survives: { hosts_for_reads: 1, hosts_for_writes: 1, disks: 2 },
    copy: expect.stringContaining('"[$h]:s3d-host"') as unknown,
  });
  const own = await loadConfig(at('etc/cluster.toml'));
  const authority = new X509Certificate(await readFile(at('var/data/certs/ca.pem')));
  const keys = new Set([await readFile(at('var/data/certs/ca.key'), 'utf8')]);
  for (const [position, host] of hosts.entries()) {
    const basePath = at('hosts', host);
    const { certFile, keyFile } = hostFiles('certs', host);
    const secrets = [keyFile, 'cluster.secret', 'cluster.toml', 'metrics.token', 'recovery.json'];
    expect(await everything(basePath)).toEqual(
      [...secrets, certFile, 'certs', 'certs/ca.pem', 'start'].toSorted(),
    );
    for (const secret of secrets) expect((await stat(join(basePath, secret))).mode & 0o777).toBe(0o600);
    keys.add(await readFile(join(basePath, keyFile), 'utf8'));
    const config = await loadConfig(join(basePath, 'cluster.toml'), { basePath });
    expect(config).toMatchObject({ host, port: 9000, auth: own.auth });
    const { nodes, dbs } = chooseRoles(parseFlags(['-node-host', host], {}), config);
    expect(nodes.map(({ path }) => path)).toEqual(['/mnt/d1', '/mnt/d2']);
    expect(dbs.map(({ id }) => id)).toEqual(position < 3 ? [position + 1] : []);
    const certificate = new X509Certificate(await readFile(join(basePath, certFile)));
    expect(certificate.verify(authority.publicKey)).toBe(true);
    expect(certificate.subjectAltName?.match(/node-\d+/g)).toEqual(nodes.map(({ id }) => `node-${id}`));
  }
  expect(keys.size).toBe(hosts.length + 1);
  expect((await runInProcess(['certs', '-config', own.file])).stdout).toContain('nothing to do');
  await runInProcess(['certs', 'bundle', 'a.test', '-config', own.file]);
  expect(await readdir(at('var/data/bundles/a.test'))).toContain('metrics.token');
});

test('flags choose the code, the databases and the address for clients', async () => {
  const { stdout } = await init('-hosts', 'n{1...5}', '-code', '4+1', '-databases', '3', '-host', '::');
  expect(stdout).toContain('Reads go on with any 1 host down, but writes stop while any host is down');
  const config = await loadConfig(at('hosts/n5/cluster.toml'));
  expect([config.rs, config.db.length, config.host]).toEqual([{ data: 4, parity: 1 }, 3, '::']);
  expect((await runInProcess(['env', '-config', at('etc/cluster.toml')])).stdout).toContain(
    'https://n1:8443',
  );
});

test('the code and the databases survive a zone, and each node has the zone and rack of its host', async () => {
  const { stdout } = await init(
    ...'-hosts n{1...6} -zone a=n1,n2 -zone b=n{3...4} -zone c=N5,n6 -rack 1=n1,n3,n5 -rack 2=n2,n4,n6'.split(
      ' ',
    ),
    ...['-databases', '3', '-json'],
  );
  expect(JSON.parse(stdout)).toMatchObject({
    rs: { data: 3, parity: 2 },
    survives: { zones_for_reads: 1, zones_for_writes: 1, racks_for_reads: 1, hosts_for_reads: 1 },
  });
  const { db, nodes } = await loadConfig(at('hosts/n6/cluster.toml'));
  expect(db.map(({ host }) => host)).toEqual(['n1', 'n3', 'n5']);
  expect(nodes.map(({ zone, rack }) => `${zone}${rack}`)).toEqual(['a1', 'a2', 'b1', 'b2', 'c1', 'c2']);
});

test.each([
  ['-hosts a,b,c,d -zone x=a,b -zone y=c,d', 'may stop with one zone down, because one zone has a majority'],
  ['-hosts n{1...6} -rack x=n{1...4} -rack y=n5 -rack z=n6', 'less than 33% of the space is usable'],
  ['-hosts n{1...6} -rack x=n1,n2 -rack y=n3,n4 -rack z=n5,n6 -code 4+2', 'may stop while a rack is down'],
])('%s says what it lacks', async (args, sentence) => {
  expect((await init(...args.split(' '))).stdout).toContain(sentence);
});

test.each([
  ['-hosts a,b,c -zone x', 'expected NAME=HOST,HOST'],
  ['-hosts a,b,c -zone x=a,y=b,c', 'the flag once for each zone'],
  ['-hosts a,b,c -zone x/y=a,b,c', 'expected a name'],
  ['-hosts a,b,c -zone x=a,b', "'c' is in no zone"],
  ['-hosts a,b,c -rack x=a,b,c,d', "'d' is not one of -hosts"],
  ['-hosts a,b,c -rack x=a,b -rack y=b,c', 'a host is in one rack'],
  ['-hosts n{1...6} -zone x=n1,n2 -zone y=n3,n4 -zone z=n5,n6 -code 5+1', 'a zone has up to 2 shards'],
  ['-hosts a,b', 'at least 3 hosts'],
  ['-hosts a,b,A', "'a' is given twice"],
  ['-hosts a,2001:db8::1,2001:db8:0:0::1', 'is given twice'],
  ['-hosts a,,b,c', 'has an empty entry'],
  ['-hosts a,b,c:9000', 'give no user, port or zone'],
  ['-hosts a,b,../c', 'neither an IP address nor a host name'],
  ['-hosts a,b,192.0.2.300', 'neither an IP address nor a host name'],
  ['-hosts a,b,0.0.0.0', 'names no host'],
  ['-hosts a,b,localhost', "can't reach 'localhost'"],
  ['-hosts us,eu,ca', "the name of the CA's files"],
  ['-hosts n{1...9999}', 'at most 1024'],
  ['-hosts n{1...600} -disks /a,/b', 'at most 1024'],
  ['-hosts a,b,c -disks 4', 'give mount points'],
  ['-hosts a,b,c -disks /dev/sdb', 'at which a disk is mounted'],
  ['-hosts a,b,c -disks /a,/a/', 'given twice'],
  ['-hosts a,b,c -disks /a,/a/b', "inside '/a'"],
  ['-hosts a,b,c -code 3+2', 'needs 5 disks, one for each shard, but there are 3; 1+2 fits'],
  ['-hosts a,b,c -code 3+0', 'would lose objects'],
  ['-hosts a,b,c -disks /a,/b -code 5+1', 'would lose objects'],
  ['-hosts a,b,c -code 0+2', 'expected DATA+PARITY'],
  ['-hosts a,b,c,d -databases 5', '5 databases need 5 hosts'],
  ['-hosts a,b,c -port 8990', 'needs port 9990'],
  ['-hosts a,b,c -host a', 'expected 0.0.0.0 or ::'],
  ['-hosts a,b,c -backend filesystem', 'needs the distributed backend'],
  ['-hosts a,b,c -out FOLDER/var', 'must contain neither'],
  ['-hosts a,b,c -db-disks /a', '-db-disks is for one machine'],
])('%s is refused, and nothing is made', async (args, reason) => {
  const { code, stderr } = await init(...args.split(' ').map((arg) => arg.replace('FOLDER', folder)));
  expect([code, stderr]).toEqual([78, expect.stringContaining(reason)]);
  expect(await everything()).toEqual([]);
});

test.each(['etc/cluster.toml', 'var/data', 'hosts'])('%s is never replaced', async (name) => {
  await mkdir(at(name, '..'), { recursive: true });
  await writeFile(at(name), 'mine');
  const before = await everything();
  expect((await init('-hosts', 'a,b,c')).stderr).toContain(`${at(name)} exists already`);
  expect([await everything(), await readFile(at(name), 'utf8')]).toEqual([before, 'mine']);
});

test('a failure halfway leaves nothing behind', async () => {
  // The name is valid, but too long for the name of its certificate's file.
  const tooLong = `${'a'.repeat(60)}.`.repeat(4) + 'b'.repeat(9);
  const { code, stderr } = await init('-hosts', `a,b,${tooLong}`);
  expect([code, stderr]).toEqual([78, expect.stringContaining('ENAMETOOLONG')]);
  expect(await everything()).toEqual([]);
});

test('a signal halfway leaves nothing behind', async () => {
  const interrupted = allOrNothing(async (create) => {
    await create.folder(at('a/b'));
    process.emit('SIGHUP', 'SIGHUP');
    await create.file(at('c'), { text: '', mode: 0o600 });
  });
  await expect(interrupted).rejects.toThrow('ended by SIGHUP');
  expect(await everything()).toEqual([]);
});
