import { X509Certificate } from 'node:crypto';
import { appendFile, cp, mkdir, readdir, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { writeTestConfig, type TestConfig } from '../../../tests/harness/test_config.ts';
import { loadIdentity } from '../../../server/certificates/identity.ts';
import { loadClusterSecret } from '../../../server/certificates/cluster_secret.ts';
import { parseFlags } from '../../../server/config/flags.ts';
import { UsageError } from '../../../server/errors.ts';
import { runInProcess } from '../testing/run_in_process.ts';
import { makeCertificates } from './certs.ts';

let config: TestConfig;
beforeEach(async () => {
  config = await writeTestConfig({ nodes: 5, databases: 1 });
});
afterEach(async () => {
  await config.remove();
});

/** Runs `s3d certs`. */
async function certs(...args: readonly string[]): Promise<string> {
  return (await makeCertificates(parseFlags(['-config', config.file, ...args], {}))).text;
}

/** Returns the names in a host's certificate, without the suffix of the cluster. */
async function namesOf(host: string): Promise<string[]> {
  const { clusterId } = await loadClusterSecret(join(config.basePath, 'cluster.secret'));
  const certificate = new X509Certificate(await readFile(join(config.basePath, `certs/${host}.pem`)));
  const names = (certificate.subjectAltName ?? '').split(', ').map((name) => name.replace(/^DNS:/, ''));
  return names.map((name) => name.replace(`.${clusterId}.s3d`, ''));
}

test('a node of the config that moves to a new host gets a certificate for it', async () => {
  await certs();
  const output = await certs('-node', '4', '-host', 'new.test');
  expect(output).toContain(`made ${join(config.basePath, 'certs/new.test.pem')}`);
  expect(output).toContain(`${config.file} has node 4 at 127.0.0.1`);
  expect(await namesOf('new.test')).toEqual(expect.arrayContaining(['new.test', 'node-4']));
  // The node can go on at its old host until it is moved.
  expect(await namesOf('127.0.0.1')).toContain('node-4');
  expect(await certs('-node', '4', '-host', 'new.test')).toContain('nothing to do');
  expect(await certs('-node', '4', '-host', '127.0.0.1')).toMatch(/^nothing to do: .*$/);
});

test('without [[db]], the certificate has the name of the database that a process with all nodes adds', async () => {
  const development = await writeTestConfig({ nodes: 5, databases: 0 });
  await makeCertificates(parseFlags(['-config', development.file], {}));
  const certificate = new X509Certificate(await readFile(join(development.basePath, 'certs/127.0.0.1.pem')));
  expect(certificate.subjectAltName).toContain('DNS:db-1.');
  await development.remove();
});

test('a certificate that gets the name of another node keeps those that it has', async () => {
  await certs('-node', '5', '-host', 'new.test');
  await certs('-node', '6', '-host', 'new.test');
  await certs('-node', '4', '-host', 'new.test');
  const names = await namesOf('new.test');
  expect(names).toEqual(expect.arrayContaining(['new.test', 'node-4', 'node-5', 'node-6', 'localhost']));
  expect(new Set(names).size).toBe(names.length);
});

test('a host that can not stand in a certificate is refused', async () => {
  await expect(certs('-node', '5', '-host', 'new test')).rejects.toThrow(UsageError);
  await expect(certs('-node', '5')).rejects.toThrow('give its address with -host');
});

/** Runs `s3d certs bundle` and returns the directory with the files for the host. */
async function bundle(host: string): Promise<string> {
  const { code, output } = await runInProcess(['certs', 'bundle', host, '-config', config.file]);
  if (code !== 0) throw new Error(output);
  const directory = join(config.basePath, 'bundles', host);
  expect(output).toContain(`made ${directory}`);
  return directory;
}

test('a bundle has what one host needs, and no key of another', async () => {
  await certs('-node', '5', '-host', 'new.test');
  for (let times = 0; times < 2; times++) {
    const directory = await bundle('new.test');
    const files = await readdir(directory, { recursive: true });
    expect(files.toSorted()).toEqual([
      ...['certs', 'certs/ca.pem', 'certs/new.test.key', 'certs/new.test.pem', 'cluster.secret'],
    ]);
    for (const secret of ['certs/new.test.key', 'cluster.secret'])
      expect((await stat(join(directory, secret))).mode & 0o777).toBe(0o600);
  }
  await expect(bundle('nowhere.test')).rejects.toThrow('the hosts of');
  for (const name of ['ca', './ca']) await expect(bundle(name)).rejects.toThrow('there is no certificate');
  expect((await runInProcess(['certs', 'bundle'])).stderr).toContain('HOST is missing');
});

test('the CA and all keys can be replaced while the cluster runs', async () => {
  await certs();
  const directory = join(config.basePath, 'certs');
  const host = join(config.directory, 'host');
  await cp(directory, host, { recursive: true });
  const { clusterId } = await loadClusterSecret(join(config.basePath, 'cluster.secret'));
  const files = {
    certFile: join(host, '127.0.0.1.pem'),
    keyFile: join(host, '127.0.0.1.key'),
    caFile: join(host, 'ca.pem'),
  };
  const load = (): Promise<{ readonly key: string }> =>
    loadIdentity(files, { nowMs: Date.now(), names: [`node-1.${clusterId}.s3d`] });
  const before = await load();

  // Each step is one of docs/reference/network.md, "Replacing all keys".
  await mkdir(join(directory, 'old'));
  for (const name of await readdir(directory))
    if (name !== 'old') await rename(join(directory, name), join(directory, 'old', name));
  await certs();
  const newCa = await readFile(join(directory, 'ca.pem'), 'utf8');
  await appendFile(join(directory, 'ca.pem'), await readFile(join(directory, 'old/ca.pem')));
  await cp(join(directory, 'ca.pem'), files.caFile);
  expect(await load()).toMatchObject({ key: before.key });

  await cp(join(await bundle('127.0.0.1'), 'certs'), host, { recursive: true });
  expect((await load()).key).not.toBe(before.key);
  await writeFile(files.caFile, newCa);
  await load();
  await cp(join(directory, 'old'), host, { recursive: true });
  await writeFile(files.caFile, newCa);
  await expect(load()).rejects.toThrow("isn't signed by the CA");
});
