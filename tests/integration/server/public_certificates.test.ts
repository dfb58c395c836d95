import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { link, mkdir, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { logLines } from '../../harness/log_lines.ts';
import { rawRequest } from '../../harness/raw_request.ts';
import { runS3d } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfig } from '../../harness/test_config.ts';
import {
  createAuthority,
  dayMs,
  issueCertificate,
  type KeyPair,
} from '../../../server/certificates/authority.ts';

/** So many connections that each of the two threads gets some. */
const connections = 24;
let config: TestConfig;
let server: ServerProcess;
let authority: KeyPair;
/** Certificates with which the server starts. */
let [first, wildcard, rsa] = ['', '', ''];

const path = (name: string): string => join(config.basePath, name);
const serial = (pem: string): string => new X509Certificate(pem).serialNumber;
const issue = (names: string[], ageDays = 0): Promise<KeyPair> =>
  issueCertificate(authority, { names, nowMs: Date.now() - ageDays * dayMs });

/** Writes a pair into a new directory, and points the link `..data` at it, as Kubernetes does. */
async function publishSecret(version: string, pair: KeyPair): Promise<void> {
  await mkdir(path(`secret/${version}`), { recursive: true });
  await writeFile(path(`secret/${version}/tls.crt`), pair.certificatePem);
  await writeFile(path(`secret/${version}/tls.key`), pair.privateKeyPem, { mode: 0o600 });
  await symlink(version, path('secret/..data_tmp'));
  await rename(path('secret/..data_tmp'), path('secret/..data'));
}

async function shown(servername: string, port = config.port): Promise<string> {
  const socket = connect({ host: '127.0.0.1', port, servername, rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}

/** Returns the serial numbers that the threads and the admin listener show for a name. */
async function shownByAll(name: string): Promise<string[]> {
  const ofS3 = Array.from({ length: connections }, () => shown(name));
  return [...new Set(await Promise.all([...ofS3, shown(name, config.port + 1000)]))];
}

async function refusals(reason: string): Promise<number> {
  const lines = await logLines(join(config.directory, 'log'));
  return lines.filter((line) => line['part'] === 'tls' && JSON.stringify(line).includes(reason)).length;
}

beforeAll(async () => {
  const extra = `[tls]
cert = "secret/tls.crt"
key = "secret/tls.key"
ca = "issuer.pem"
[[tls.certificates]]
cert = "wild/cert.pem"
key = "wild/key.pem"
[[tls.certificates]]
cert = "rsa.pem"
key = "rsa.key"`;
  config = await writeTestConfig({
    nodes: 1,
    databases: 1,
    rs: { data: 1, parity: 0 },
    top: 'gateways = 2',
    extra,
  });
  // The gateway's own name is one that a certificate of [tls] covers.
  const text = await readFile(config.file, 'utf8');
  await writeFile(config.file, text.replace('host = "127.0.0.1"', 'host = "localhost"\nbind = "127.0.0.1"'));
  authority = await createAuthority({ clusterId: 'public', nowMs: Date.now() });
  const pairs = await Promise.all([issue(['s3.test', 'localhost']), issue(['*.s3.test'], 690)]);
  [first, wildcard] = [pairs[0].certificatePem, pairs[1].certificatePem];
  await publishSecret('..1', pairs[0]);
  for (const name of ['tls.crt', 'tls.key']) await symlink(`..data/${name}`, path(`secret/${name}`));
  await writeFile(path('issuer.pem'), authority.certificatePem);
  await mkdir(path('wild'));
  await writeFile(path('wild/cert.pem'), wildcard);
  await writeFile(path('wild/key.pem'), pairs[1].privateKeyPem, { mode: 0o600 });
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=rsa -addext subjectAltName=DNS:rsa.s3.test';
  const files = ['-out', path('rsa.pem'), '-keyout', path('rsa.key')];
  execFileSync('openssl', [...request.split(' '), ...files], { stdio: 'pipe' });
  rsa = await readFile(path('rsa.pem'), 'utf8');
  const logFile = join(config.directory, 'log');
  server = await ServerProcess.start({ name: 'server', args: ['-config', config.file], logFile });
});

afterAll(async () => {
  await server.kill('SIGTERM');
  await config.remove();
});

test('the server name chooses the certificate, on all threads and the admin listener', async () => {
  const own = await readFile(path('certs/localhost.pem'), 'utf8');
  const expected = {
    'S3.test': first,
    'a.s3.test': wildcard,
    'rsa.s3.test': rsa,
    'a.b.s3.test': own,
    '': own,
  };
  for (const [name, pem] of Object.entries(expected))
    expect(await shownByAll(name), name).toEqual([serial(pem)]);
  const verifying = { port: config.port, ca: authority.certificatePem, servername: 's3.test' };
  expect(await rawRequest(verifying, { target: '/' })).toMatchObject({ status: 200 });
});

test('the metric and the warnings have the end of each certificate', async () => {
  const admin = { port: config.port + 1000, ca: authority.certificatePem, servername: 's3.test' };
  const health = await rawRequest(admin, { target: '/health', isAnonymous: true });
  expect(health.text).toMatch(/wild\/cert\.pem expires on .*, in 39 days; renew it where it was issued/);
  const auth = `${testKeys.accessKeyId}:${testKeys.secretAccessKey}`;
  const metrics = await rawRequest({ ...admin, auth }, { target: '/metrics', isAnonymous: true });
  const endsAt = new X509Certificate(first).validToDate.getTime() / 1000;
  expect(metrics.text).toContain(
    `s3d_certificate_expiry_timestamp_seconds{file="${path('secret/tls.crt')}"} ${endsAt}`,
  );
});

test('admin, env and join work although a certificate of [tls] covers the host', async () => {
  const url = `https://localhost:${config.port + 1000}`;
  const place = [
    '-node',
    '7',
    '-address',
    '127.0.0.1:7',
    '-region',
    testRegion,
    '-base-path',
    config.basePath,
  ];
  const [status, env, joined] = await Promise.all([
    runS3d(['admin', 'node', 'status', '-config', config.file]),
    runS3d(['env', '-config', config.file]),
    runS3d(['join', url, ...place, '-config', path('joined.toml')]),
  ]);
  expect([status, joined]).toMatchObject([{ code: 0 }, { code: 0 }]);
  expect(env.stdout).toContain(`AWS_CA_BUNDLE=${path('issuer.pem')}`);
  expect(await readFile(path('joined.toml'), 'utf8')).not.toContain('bind');
});

test('a replaced link is followed, each time', async () => {
  for (const version of [2, 3]) {
    const next = await issue(['s3.test', 'localhost']);
    await publishSecret(`..${version}`, next);
    await rm(path(`secret/..${version - 1}`), { recursive: true });
    await expect.poll(() => shownByAll('s3.test')).toEqual([serial(next.certificatePem)]);
  }
});

test('files that cannot be used are logged and keep the old certificate, until the pair is whole', async () => {
  const [next, expired] = await Promise.all([issue(['*.s3.test']), issue(['*.s3.test'], 800)]);
  const steps = [
    { cert: next.certificatePem + authority.certificatePem.slice(0, 200), reason: 'ends in the middle' },
    { cert: next.certificatePem, reason: "isn't the key of" },
    { cert: expired.certificatePem, key: expired.privateKeyPem, reason: 'expired at' },
  ];
  for (const { cert, key, reason } of steps) {
    await writeFile(path('wild/cert.pem'), cert);
    if (key !== undefined) await writeFile(path('wild/key.pem'), key);
    await expect.poll(() => refusals(reason)).toBeGreaterThanOrEqual(1);
    expect(await shownByAll('a.s3.test')).toEqual([serial(wildcard)]);
  }
  // The directory is gone for a while, and comes back as another one.
  await rm(path('wild'), { recursive: true });
  await expect.poll(() => refusals('there is no such file')).toBeGreaterThanOrEqual(1);
  await mkdir(path('wild'));
  await writeFile(path('wild/key.pem'), next.privateKeyPem, { mode: 0o600 });
  await writeFile(path('wild/cert.pem'), next.certificatePem);
  await expect.poll(() => shownByAll('a.s3.test')).toEqual([serial(next.certificatePem)]);
});

test('SIGHUP reads a change that the system does not report', async () => {
  const next = await issue(['rsa.s3.test']);
  // A write through a hard link in another directory causes no event in the watched one.
  const outside = (name: string): string => join(config.directory, name);
  for (const name of ['rsa.pem', 'rsa.key']) await link(path(name), outside(name));
  await writeFile(outside('rsa.pem'), next.certificatePem);
  await writeFile(outside('rsa.key'), next.privateKeyPem);
  server.signal('SIGHUP');
  await expect.poll(() => shownByAll('rsa.s3.test')).toEqual([serial(next.certificatePem)]);
});
