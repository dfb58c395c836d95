/** Bodies within their limits of bytes, whose parsed form would fill the memory of a small machine. */
import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { canMakeCgroups, Cgroup } from '../../harness/cgroup.ts';
import { remoteFlags } from '../../harness/remote_flags.ts';
import { runS3d } from '../../harness/run_s3d.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfig } from '../../harness/test_config.ts';

const mib = 2 ** 20;
const stack = new AsyncDisposableStack();
let config: TestConfig;
let s3: S3Caller;
let admin: S3Caller;

beforeAll(async () => {
  config = await writeTestConfig({ nodes: 0, databases: 0 });
  stack.defer(() => config.remove());
  const group = canMakeCgroups ? stack.use(await Cgroup.create({ memoryBytes: 1024 * mib })) : undefined;
  const server = await ServerProcess.start({
    name: 's3d',
    args: ['-config', config.file],
    logFile: join(config.directory, 'log'),
    env: { NODE_OPTIONS: '--max-old-space-size=512' },
    prefix: group?.prefix ?? [],
  });
  stack.defer(async () => {
    await server.kill('SIGKILL');
  });
  const ca = await readFile(join(config.basePath, 'certs/ca.pem'), 'utf8');
  s3 = new S3Caller({ host: '127.0.0.1', port: config.port, ca, region: testRegion, ...testKeys });
  admin = new S3Caller({ host: '127.0.0.1', port: config.port + 1000, ca, region: testRegion, ...testKeys });
  await s3.call({ method: 'PUT', path: '/data' });
});
afterAll(() => stack.disposeAsync());

function list(item: string, count: number): string {
  return `[${`${item},`.repeat(count - 1)}${item}]`;
}

function table(value: string, count: number): string {
  return `{${Array.from({ length: count }, (_, at) => `"n${at.toString(36)}":${value}`).join(',')}}`;
}

async function post(path: string, body: string): Promise<string> {
  const headers = { 'x-amz-content-sha256': hash('sha256', body) };
  const answer = await s3.call({ method: 'POST', path, headers, body: Buffer.from(body), timeoutMs: 60_000 });
  return `${answer.status} ${answer.body.toString()}`;
}

test('a call of another site', async () => {
  const join = (buckets: string): Promise<string> => post('/.s3d-site/join', `{"buckets":${buckets}}`);
  expect(await join(list('{}', 2_700_000))).toMatch(/^400 .*too many for the memory/s);
  expect(await join(list('{}', 600_000))).toMatch(/^400 .*understand the request/s);
  expect(await join('[')).toMatch(/^400 .*understand the request/s);
});

test('the largest call that a site can send is understood', async () => {
  const bucket = {
    name: 'photos',
    owner: '1'.repeat(12),
    digest: 'd'.repeat(43),
    isPaired: false,
    isBlank: true,
  };
  const body = {
    caller: { name: 'east', endpoint: 'none', region: testRegion, key: testKeys },
    key: testKeys,
    terms: { pairedMs: 1, deleteVersions: true, readThrough: true },
    order: { atMs: 1, id: 'a', here: 'open', there: 'open' },
    buckets: Array<object>(60_000).fill(bucket),
  };
  const answer = await post('/.s3d-site/join', JSON.stringify(body));
  expect(answer).toMatch(/^400 .*the endpoint must be a URL/s);
});

test('XML that grows when its CDATA is escaped', async () => {
  const uploadId = /<UploadId>([^<]+)/.exec(await post('/data/key?uploads', ''))![1]!;
  const part = `<Part><ETag><![CDATA[${'&'.repeat(4 * mib - 200)}]]></ETag></Part>`;
  expect(
    await post(
      `/data/key?uploadId=${uploadId}`,
      `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`,
    ),
  ).toMatch(/^400 .*MalformedXML/s);
});

const imported = (users: string): string => `{"version":2,"users":${users}}`;
const declared = (users: string): string => `{"declaration":{"users":${users}}}`;

test.each([
  ['/users/import', 'too many for the memory', () => imported(list('{}', 20_000_000))],
  ['/users/import', 'users.0.', () => imported(list(`{"policy":${list('{}', 12)}}`, 50_000))],
  ['/users/import', 'Unrecognized keys', () => imported(`[],${table('0', 1_300_000).slice(1, -1)}`)],
  ['/apply', 'users.n0', () => declared(table('0', 400_000))],
  ['/apply', 'users.n0.policy', () => declared(table(`{"policy":${list('{}', 100)}}`, 6500))],
  ['/apply', 'users.n0.policy', () => declared(table('{"policy":[{}]}', 170_000))],
])('the admin route %s answers: %s', async (path, complaint, body) => {
  const answer = await admin.call({ method: 'POST', path, body: Buffer.from(body()), timeoutMs: 60_000 });
  expect(answer.status).toBe(400);
  expect(answer.body.toString().slice(0, 1000)).toContain(complaint);
  expect(answer.body.length).toBeLessThan(mib);
});

test.each([
  ['JSON', 200, `{"effects":${list('{}', 10_000_000)}}`],
  ['XML', 400, `<Error><Message>${'x'.repeat(30 * mib)}</Message></Error>`],
])('%s in the answer of another site', async (_, status, body) => {
  let calls = 0;
  const other = createServer((request, response) => {
    calls++;
    request.resume().on('end', () => response.writeHead(status).end(body));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void other.close());
  await once(other, 'listening');
  const url = `http://127.0.0.1:${(other.address() as AddressInfo).port}`;
  const place = await remoteFlags(config, { url, caFile: 'system' });
  const own = ['-own-endpoint', `https://127.0.0.1:${config.port}`, '-config', config.file];
  expect((await runS3d(['admin', 'site', 'pair', 'east', 'west', ...place, ...own])).code).not.toBe(0);
  expect(calls).toBeGreaterThan(0);
  expect((await s3.call({ method: 'HEAD', path: '/data' })).status).toBe(200);
});
