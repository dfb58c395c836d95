import { execFile, spawn } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { BucketClient } from '../../s3/client/bucket_client.ts';
import { headerValue } from '../../s3/request/header_text.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { binary, ServerProcess } from '../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfig } from '../harness/test_config.ts';

const run = promisify(execFile);
const oddKeys = [
  '../../up',
  '/absolute',
  'a',
  'a.b',
  'a/b',
  'dir/',
  'x//y',
  'x/./y',
  'line\nbreak\u0001',
  'ü +%2F&<?#*\\',
  'k'.repeat(1024),
  `${'é'.repeat(120)}/deep`,
];
const large = randomBytes(17 * 1024 * 1024);
let config: TestConfig;
let server: ServerProcess;
let ca: string;
let s3: S3;
let served: string;
let expected: object[];

const at = (name: string): string => join(config.directory, name);
const s3d = (...args: string[]) => runS3d([...args, '-config', config.file]);

beforeAll(async () => {
  served = await mkdtemp(join(tmpdir(), 's3d-served-'));
  await writeFile(join(served, 'file.txt'), 'from a directory');
  config = await writeTestConfig({
    nodes: 0,
    databases: 0,
    extra: `[[buckets]]\nname = "served"\npathname = "${served}"`,
  });
  server = await ServerProcess.start({
    name: 'store',
    args: ['-config', config.file],
    logFile: at('server.log'),
  });
  ca = await readFile(join(config.basePath, 'certs/ca.pem'), 'utf8');
  const requestHandler = { httpsAgent: new Agent({ ca, keepAlive: true }) };
  s3 = new S3({
    endpoint: server.url,
    region: testRegion,
    credentials: { ...testKeys },
    forcePathStyle: true,
    maxAttempts: 1,
    requestHandler,
  });
  const Bucket = 'source';
  await s3.createBucket({ Bucket });
  await s3.putObject({ Bucket, Key: 'history', Body: 'before versioning' });
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  for (const Body of ['same', 'same', undefined, undefined, '', 'last']) {
    await (Body === undefined
      ? s3.deleteObject({ Bucket, Key: 'history' })
      : s3.putObject({ Bucket, Key: 'history', Body: Buffer.from(Body) }));
  }
  await s3.deleteObject({ Bucket, Key: 'only-a-marker' });
  for (const Key of oddKeys) await s3.putObject({ Bucket, Key, Body: Key });
  const marks = {
    Metadata: { color: 'blue' },
    Tagging: 'a%20b=%C3%BC%2B&empty=',
    StorageClass: 'STANDARD_IA',
    ContentType: 'text/x-test',
    CacheControl: 'no-cache',
    ServerSideEncryption: 'AES256',
  } as const;
  await s3.putObject({ Bucket, Key: 'large', Body: large, ...marks });
  await s3.putObject({ Bucket, Key: 'marked', Body: randomBytes(100_000), ...marks });
  // The SDK can't sign headers that aren't ASCII.
  const headers = {
    'content-disposition': headerValue('inline; filename="ü日本"'),
    'x-amz-meta-name': headerValue('日本'),
  };
  const client = new BucketClient({ urls: [server.url], ca, region: testRegion, ...testKeys }, Bucket);
  await client.send({ method: 'PUT', key: 'unicode', headers, body: Buffer.from('u') });
  expected = await contents(Bucket);
  const exported = await s3d('export', Bucket, at('source.tar'));
  expect(exported.stderr).toContain('export: done: 23 versions, 17.1 MiB');
  expect(exported.code).toBe(0);
});

afterAll(async () => {
  await server.kill('SIGKILL');
  await config.remove();
  await rm(served, { recursive: true });
  s3.destroy();
});

/** Reads everything that an import preserves. Pages of one entry show the order of versions and delete markers. */
async function contents(Bucket: string): Promise<object[]> {
  const found: object[] = [];
  for (let markers = {}; ;) {
    const page = await s3.listObjectVersions({ Bucket, MaxKeys: 1, EncodingType: 'url', ...markers });
    for (const { Key } of page.DeleteMarkers ?? []) found.push({ deleted: Key });
    for (const { Key, VersionId } of page.Versions ?? []) {
      const name = { Bucket, Key: decodeURIComponent(Key!), VersionId };
      const {
        Body,
        Metadata,
        ContentType,
        ContentDisposition,
        CacheControl,
        StorageClass,
        ServerSideEncryption,
      } = await s3.getObject(name);
      const sha1 = hash('sha1', await Body!.transformToByteArray());
      const { TagSet } = await s3.getObjectTagging(name);
      found.push({
        Key,
        sha1,
        TagSet,
        Metadata,
        ContentType,
        ContentDisposition,
        CacheControl,
        StorageClass,
        ServerSideEncryption,
      });
    }
    if (page.IsTruncated !== true) return found;
    markers = {
      KeyMarker: decodeURIComponent(page.NextKeyMarker!),
      VersionIdMarker: page.NextVersionIdMarker,
    };
  }
}

type Fault = { readonly at: RegExp; readonly does: 'kill' | 'lose answer' | 'cut' | 'flip' };

/** Starts a proxy for the store. Each fault happens once, after the store has answered a matching request. */
async function faultyProxy(faults: Fault[]) {
  const requests: string[] = [];
  let kill = (): unknown => undefined;
  const proxy = createServer((incoming, outgoing) => {
    const { method, url: path, headers } = incoming;
    const line = `${method!} ${path!}`;
    requests.push(line);
    const answer = async (response: IncomingMessage): Promise<unknown> => {
      const body = await buffer(response);
      const fault = faults[0]?.at.test(line) === true ? faults.shift()?.does : undefined;
      if (fault === 'kill') return kill();
      if (fault === 'lose answer') return outgoing.destroy();
      if (fault === 'flip') body[0]! ^= 1;
      outgoing.writeHead(response.statusCode!, response.headers);
      return fault === 'cut'
        ? outgoing.write(body.subarray(0, 70_000), () => outgoing.destroy())
        : outgoing.end(body);
    };
    incoming.pipe(request(server.url, { method, path, headers, ca }, (response) => void answer(response)));
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  onTestFinished(() => proxy.close().closeAllConnections());
  const flags = ['-url', `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`];
  const runUntilKilled = async (...args: string[]): Promise<void> => {
    const child = spawn(binary, [...args, ...flags, '-config', config.file], { stdio: 'ignore' });
    kill = () => child.kill('SIGKILL');
    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL']);
  };
  return { requests, runUntilKilled, s3d: (...args: string[]) => s3d(...args, ...flags) };
}

it('copies a bucket through a pipe, and adds nothing the second time', async () => {
  await run('bash', [
    '-o',
    'pipefail',
    '-c',
    '"$0" export source -config "$1" | "$0" import piped -config "$1"',
    binary,
    config.file,
  ]);
  expect((await s3d('import', 'piped', at('source.tar'))).stderr).toContain(
    'done: 0 versions, 23 already present',
  );
  expect(await contents('piped')).toEqual(expected);
});

it('writes an archive that GNU tar unpacks inside its folder', async () => {
  const cwd = at('outer/inner');
  await mkdir(cwd, { recursive: true });
  // tar complains about each name that begins with a slash or contains `..`.
  expect((await run('tar', ['--warning=no-timestamp', '-xf', at('source.tar')], { cwd })).stderr).toBe('');
  expect(await readdir(at('outer'))).toEqual(['inner']);
  expect(await readdir(cwd)).toEqual(['objects', 'records', 'versions']);
  expect(await readdir(join(cwd, 'versions'))).toHaveLength(13);
  expect(await readFile(join(cwd, 'objects/history'), 'utf8')).toBe('last');
  expect(await readFile(join(cwd, 'objects', oddKeys.at(-1)!), 'utf8')).toBe(oddKeys.at(-1));
  expect(large.equals(await readFile(join(cwd, 'objects/large')))).toBe(true);
});

it('resumes an export after kill -9, after wrong content and after a broken connection', async () => {
  const faults = (['kill', 'flip', 'cut'] as const).map((does) => ({
    at: /^GET .source.marked.versionId/,
    does,
  }));
  const proxy = await faultyProxy(faults);
  const file = at('resumed.tar');
  await proxy.runUntilKilled('export', 'source', file);
  expect((await proxy.s3d('export', 'served', file)).stderr).toContain(
    'belongs to an export of bucket source',
  );
  expect((await proxy.s3d('export', 'source', file)).stderr).toContain('does not match its CRC32');
  expect(existsSync(file)).toBe(false);
  expect((await proxy.s3d('export', 'source', file)).stderr).toMatch(
    /resuming after key[^]*done: 23 versions/,
  );
  expect(faults).toEqual([]);
  expect(proxy.requests.filter((line) => line.includes('../../up'))).toHaveLength(1);
  expect(existsSync(`${file}.partial`)).toBe(false);
  expect((await s3d('import', 'resumed', file)).code).toBe(0);
  expect(await contents('resumed')).toEqual(expected);
});

it('resumes an import after kill -9 and lost answers, and sends no version or part twice', async () => {
  const faults: Fault[] = [
    { at: /^PUT .*history/, does: 'lose answer' },
    { at: /^PUT .*history/, does: 'kill' },
    { at: /^PUT .*history/, does: 'lose answer' },
    { at: /^DELETE .*history/, does: 'lose answer' },
    { at: /partNumber=2$/, does: 'kill' },
    { at: /^POST .*uploadId/, does: 'lose answer' },
  ];
  const proxy = await faultyProxy(faults);
  const args = ['import', 'killed', at('source.tar')];
  await proxy.runUntilKilled(...args);
  const { UploadId } = await s3.createMultipartUpload({ Bucket: 'killed', Key: 'large' });
  await proxy.runUntilKilled(...args);
  expect((await proxy.s3d(...args)).stderr).toContain('import: done');
  expect(faults).toEqual([]);
  expect(await contents('killed')).toEqual(expected);
  expect(proxy.requests.filter((line) => /partNumber=\d$/.test(line))).toHaveLength(3);
  expect((await s3.listMultipartUploads({ Bucket: 'killed' })).Uploads).toMatchObject([{ UploadId }]);
});

it('stores no object from a truncated or damaged part of an archive', async () => {
  const archive = await readFile(at('source.tar'));
  for (const bad of [archive.subarray(0, 10_000_000), Buffer.from(archive).fill(0, 1_000_000, 1_000_032)]) {
    await writeFile(at('bad.tar'), bad);
    const { code, stderr } = await s3d('import', 'repaired', at('bad.tar'));
    expect(stderr).toContain('the archive is truncated or damaged');
    expect(code).toBe(1);
    expect((await s3.listObjectsV2({ Bucket: 'repaired', Prefix: 'large' })).KeyCount).toBe(0);
  }
  expect((await s3d('import', 'repaired', at('source.tar'))).code).toBe(0);
  expect(await contents('repaired')).toEqual(expected);
});

it('reports objects with SSE-C and keys that are taken, and overwrites nothing', async () => {
  for (const Bucket of ['plain', 'taken']) {
    await s3.createBucket({ Bucket });
    await s3.putObject({ Bucket, Key: 'both', Body: Bucket });
  }
  await s3.putObject({
    Bucket: 'plain',
    Key: 'secret',
    Body: 's',
    SSECustomerAlgorithm: 'AES256',
    SSECustomerKey: randomBytes(32).toString('base64'),
  });
  await s3.putObject({ Bucket: 'plain', Key: 'tail', Body: 't', ServerSideEncryption: 'AES256' });
  const before = await contents('taken');
  const exported = await s3d('export', 'plain', at('plain.tar'));
  expect(exported.stderr).toContain('"secret" (version null) is not exported');
  const imported = await s3d('import', 'taken', at('plain.tar'), '-default-encryption');
  expect(imported.stderr).toMatch(/"both".* is not imported[^]*"secret".* is missing in the archive/);
  expect([exported.code, imported.code]).toEqual([2, 2]);
  expect((await s3d('import', 'taken', at('source.tar'))).stderr).toContain('enable versioning');
  expect(await contents('taken')).toMatchObject([
    ...before,
    { Key: 'tail', ServerSideEncryption: undefined },
  ]);
});

it('carries retention and legal holds, and names each one that it can not', async () => {
  const Bucket = 'locked';
  await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  const until = new Date('2099-01-01T00:00:00Z');
  const kept = { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: until } as const;
  const held = { ObjectLockLegalHoldStatus: 'ON' } as const;
  await s3.putObject({ Bucket, Key: 'free', Body: 'f' });
  await s3.putObject({ Bucket, Key: 'held', Body: 'h', ...held });
  await s3.putObject({ Bucket, Key: 'kept', Body: large.subarray(0, 8 * 1024 * 1024 + 1), ...kept });
  const Resource = 'arn:aws:s3:::locked/held';
  const deny = { Effect: 'Deny', Principal: '*', Action: 's3:GetObjectLegalHold', Resource };
  await s3.putBucketPolicy({ Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement: [deny] }) });
  const transfer = async (...args: string[]): Promise<string> => {
    const { code, stderr } = await s3d(...args);
    return `${stderr}exit ${code}`;
  };
  expect(await transfer('export', Bucket, at('blind.tar'))).toMatch(
    /not in the archive: bucket policy, [^]*"held".* may lack its retention or legal hold[^]*1 with problems[^]*exit 2/,
  );
  await s3.deleteBucketPolicy({ Bucket });
  await s3.createMultipartUpload({ Bucket, Key: 'unfinished' });
  const file = at('locked.tar');
  expect(await transfer('export', Bucket, file)).toMatch(
    /not in the archive: unfinished uploads, [^]*exit 0/,
  );

  expect(await transfer('import', 'relocked', file)).toMatch(
    /not in the archive: unfinished uploads, [^]*exit 0/,
  );
  expect(await s3.headObject({ Bucket: 'relocked', Key: 'held' })).toMatchObject(held);
  expect(await s3.headObject({ Bucket: 'relocked', Key: 'kept' })).toMatchObject(kept);
  expect(await s3.headObject({ Bucket: 'relocked', Key: 'free' })).not.toHaveProperty(
    'ObjectLockMode',
    'COMPLIANCE',
  );
  await s3.putObjectLegalHold({ Bucket: 'relocked', Key: 'held', LegalHold: { Status: 'OFF' } });
  expect(await transfer('import', 'relocked', file)).toMatch(
    /"held".* without the retention or legal hold[^]*3 already present, 1 with problems[^]*exit 2/,
  );

  expect(await transfer('import', 'unlocked', file, '-without-locks')).toMatch(/done: 3 versions[^]*exit 0/);
  expect(await transfer('import', 'unlocked', file)).toMatch(
    /has no object lock[^]*2 with problems[^]*exit 2/,
  );
});

it('exports from and imports into a served directory', async () => {
  expect((await s3d('export', 'served', at('served.tar'))).stderr).toContain('done: 1 version,');
  await rm(join(served, 'file.txt'));
  expect((await s3d('import', 'served', at('served.tar'))).stderr).toContain('done: 1 version,');
  expect(await readFile(join(served, 'file.txt'), 'utf8')).toBe('from a directory');
});

it('refuses bad arguments and changes nothing', async () => {
  for (const [args, message] of [
    [['export', 'source', at('source.tar')], 'exists, and is not replaced'],
    [['import', 'never', config.file], 'not an archive of s3d export'],
    [['export', 'never', at('never.tar')], 'NoSuchBucket'],
    [['export', 'a/b'], "'a/b' is not the name of a bucket"],
    [['export', 'source', '-url', 'no-scheme'], '-url expects a URL'],
    [['export', 'source', '-access-key', 'X'], "no [[auth]] has the access key 'X'"],
  ] as const) {
    const { code, stderr } = await s3d(...args);
    expect(stderr).toContain(message);
    expect(code).not.toBe(0);
  }
  expect(existsSync(at('never.tar.partial'))).toBe(false);
});
