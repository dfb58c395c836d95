import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { S3Client } from '@aws-sdk/client-s3';
import { SignatureV4 } from '@smithy/signature-v4';
import aws4 from 'aws4';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { Credential } from '../../../auth/credentials.ts';
import type { Engine } from '../../../backend/engine/engine.ts';
import { openFixture } from '../../../backend/engine/testing/fixture.ts';
import { readLines } from '../../../base/bytes/read_lines.ts';
import { dialects, type Dialect } from '../../../base/dialect/dialect.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { serveS3, type S3Server } from '../../server.ts';
import { alice, bob, createHarness, region, type Harness } from '../../testing/harness.ts';

interface EventRecord {
  readonly eventName: string;
  readonly s3: {
    readonly bucket: { readonly name: string };
    readonly object: Record<string, unknown> & { key: string };
  };
  readonly source: { readonly userAgent: string };
  readonly userIdentity: { readonly principalId: string };
}

interface Stream {
  /** Rejects with the code in the last line if the connection breaks. */
  next(): Promise<EventRecord>;
}

const events =
  'events=s3%3AObjectCreated%3A%2A&events=s3%3AObjectRemoved%3A%2A&events=s3%3AObjectAccessed%3A%2A';
let stack: AsyncDisposableStack;
let harness: Harness<Engine>;
let server: S3Server;
let keys: Map<string, Credential>;
let inFlight: number;
let aheadMs: number;
let dialect: Dialect;

beforeEach(async () => {
  stack = new AsyncDisposableStack();
  const { engine } = stack.adopt(await openFixture({ region }), (fixture) => fixture.close());
  keys = new Map([alice, bob].map((key) => [key.accessKeyId, key]));
  [inFlight, aheadMs] = [0, 0];
  dialect = dialects.aws;
  harness = createHarness({
    dialect: () => dialect,
    backend: engine,
    changes: engine.changes,
    credentials: { find: (id) => Promise.resolve(keys.get(id)) },
    clock: () => Date.now() + aheadMs,
    metrics: { requestStarted: () => (inFlight += 1), requestFinished: () => (inFlight -= 1) },
    limits: { maxInFlight: 2, maxWatches: 8 },
  });
  server = await serveS3({ app: harness.app, host: '127.0.0.1', port: 0, logger: quietLogger });
  stack.defer(() => server.close(0));
  await send('PUT', '/one');
});
afterEach(() => stack.disposeAsync());

async function send(method: string, target: string, body = '', headers = {}): Promise<Response> {
  const response = await harness.send({
    method,
    target,
    body,
    headers: { 'user-agent': 'writer', ...headers },
  });
  expect(response.status, await response.text()).toBeLessThan(300);
  return response;
}

function user(...statements: object[]): Credential {
  const Statement = statements.map((one) => ({ Effect: 'Allow', Resource: '*', ...one }));
  const policies = [{ source: 'test', rights: JSON.stringify({ Version: '2012-10-17', Statement }) }];
  const key = { ...alice, accessKeyId: 'AKIAUSER', displayName: 'user', admin: false, policy: [], policies };
  keys.set(key.accessKeyId, key);
  return key;
}

/** aws4 signs only the first value of a repeated parameter. */
async function sign(
  target: string,
  { accessKeyId, secretAccessKey }: Credential,
): Promise<Record<string, string>> {
  const { pathname: path, searchParams, host } = new URL(target, 'http://s3.test');
  const query = Object.fromEntries([...searchParams.keys()].map((name) => [name, searchParams.getAll(name)]));
  const signer = new SignatureV4({
    credentials: { accessKeyId, secretAccessKey },
    region,
    service: 's3',
    sha256: new S3Client({ region }).config.sha256,
  });
  return (
    await signer.sign({ method: 'GET', protocol: 'http:', hostname: host, path, query, headers: { host } })
  ).headers;
}

async function ask(target: string, as: Credential | null = alice): Promise<IncomingMessage> {
  const headers = as === null ? { host: 's3.test' } : await sign(target, as);
  const request = get({ host: '127.0.0.1', port: server.port, path: target, headers, agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  stack.defer(() => void response.destroy());
  return response;
}

async function refusal(target: string, as?: Credential | null): Promise<string | undefined> {
  const response = await ask(target, as);
  return response.statusCode === 200 ? 'none' : /<Code>(\w+)/.exec(await text(response))?.[1];
}

async function watch(target = `/one?${events}`, as: Credential | null = alice): Promise<Stream> {
  const response = await ask(target, as);
  expect(response.statusCode).toBe(200);
  const records: EventRecord[] = [];
  let [reason, end] = ['no reason', ''];
  void (async () => {
    for await (const line of readLines(response.setEncoding('utf8'), 1024 ** 2)) {
      const parsed = JSON.parse(line) as { Records: EventRecord[] | null; Error?: { Code: string } };
      records.push(...(parsed.Records ?? []));
      reason = parsed.Error?.Code ?? reason;
    }
  })().then(
    () => (end = 'a regular end'),
    () => (end = `broken: ${reason}`),
  );
  return {
    async next() {
      await vi.waitUntil(() => records.length > 0 || end !== '', { timeout: 20_000, interval: 10 });
      return records.shift() ?? Promise.reject(new Error(end));
    },
  };
}

it('filters by event, prefix and suffix', async () => {
  const stream = await watch('/one?events=s3%3AObjectRemoved%3ADelete&prefix=a%20&suffix=.txt');
  for (const key of ['b.txt', 'a%20b.jpg', 'a%20b%2B%C3%A9.txt']) {
    await send('PUT', `/one/${key}`, 'x');
    await send('DELETE', `/one/${key}`);
  }
  expect(await stream.next()).toMatchObject({
    eventName: 's3:ObjectRemoved:Delete',
    s3: { object: { key: 'a b+é.txt' } },
  });
});

it.each([
  ['/one?events=s3%3AObjectAccessed%3A%2A', 'NotImplemented'],
  ['/one?events=s3%3AObjectMade', 'InvalidArgument'],
  [`/one?${events}&ping=0`, 'InvalidArgument'],
  [`/one?${events}&prefix=a&prefix=b`, 'InvalidArgument'],
  [`/none?${events}`, 'NoSuchBucket'],
])('refuses %s', async (target, code) => expect(await refusal(target)).toBe(code));

it('lets in only who may list the prefix in full', async () => {
  expect([
    await refusal(`/one?${events}`, bob),
    await refusal(`/one?${events}`, null),
    await refusal(`/?${events}`, null),
  ]).toEqual(Array(3).fill('AccessDenied'));
  const home = user({ Action: 's3:ListBucket', Condition: { StringLike: { 's3:prefix': 'home/*' } } });
  expect(await refusal(`/one?${events}`, home)).toBe('AccessDenied');
  expect(await refusal(`/?${events}&prefix=home%2F`, home)).toBe('AccessDenied');
  expect(await refusal(`/one?${events}&prefix=home%2F`, home)).toBe('none');
  const shallow = user({ Action: 's3:ListBucket', Condition: { StringEquals: { 's3:delimiter': '/' } } });
  expect(await refusal(`/one?${events}&delimiter=%2F`, shallow)).toBe('AccessDenied');
  const denied = user({ Action: 's3:*' }, { Effect: 'Deny', Action: 's3:ListenBucketNotification' });
  expect(await refusal(`/one?${events}`, denied)).toBe('AccessDenied');
});

it('needs the right to listen in the dialect minio', async () => {
  dialect = dialects.minio;
  expect(await refusal(`/one?${events}`, user({ Action: 's3:ListBucket' }))).toBe('AccessDenied');
  const listener = user({ Action: 's3:ListenBucketNotification' });
  expect(await refusal(`/?${events}`, listener)).toBe('AccessDenied');
  const stream = await watch(`/one?${events}`, listener);
  await send('PUT', '/one/new', 'x');
  expect((await stream.next()).s3.object.key).toBe('new');
});

it('shows metadata, versions and origins only to those who could get them otherwise', async () => {
  await send(
    'PUT',
    '/one?versioning',
    '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
  );
  const old = (await send('PUT', '/one/hidden', 'x')).headers.get('x-amz-version-id') ?? '';
  await send('DELETE', '/one/hidden');
  const reader = user(
    { Action: 's3:ListBucket' },
    { Action: 's3:GetObject', Resource: 'arn:aws:s3:::one/open' },
  );
  const [all, limited] = [await watch(), await watch(`/one?${events}`, reader)];
  await send('DELETE', `/one/hidden?versionId=${old}`);
  await send('DELETE', '/one/never-there');
  for (const key of ['closed', 'open']) await send('PUT', `/one/${key}`, 'x', { 'x-amz-meta-my-note': 'n' });
  expect((await all.next()).s3.object).toMatchObject({ key: 'hidden', versionId: old });
  expect((await all.next()).eventName).toBe('s3:ObjectRemoved:DeleteMarkerCreated');
  const metadata = { userMetadata: { 'X-Amz-Meta-My-Note': 'n' } };
  expect(await all.next()).toMatchObject({
    userIdentity: { principalId: alice.accountId },
    s3: { object: { key: 'closed', ...metadata } },
  });
  const closed = await limited.next();
  expect(Object.keys(closed.s3.object)).toEqual(['key', 'size', 'eTag', 'sequencer']);
  expect(closed).toMatchObject({
    userIdentity: { principalId: '' },
    source: { userAgent: '' },
    s3: { object: { key: 'closed' } },
  });
  expect(await limited.next()).toMatchObject({ source: { userAgent: 'writer' }, s3: { object: metadata } });
});

it('shows in a watch of all buckets what the caller may list in each', async () => {
  const lister = user(
    { Action: 's3:ListAllMyBuckets' },
    { Action: 's3:ListBucket', Condition: { StringLike: { 's3:prefix': 'home/*' } } },
    { Effect: 'Deny', Action: 's3:ListBucket', Resource: 'arn:aws:s3:::one' },
  );
  const stream = await watch(`/?${events}`, lister);
  for (const target of ['/two', '/one/home/a', '/two/other', '/two/home/b']) await send('PUT', target);
  expect((await stream.next()).s3).toMatchObject({ bucket: { name: 'two' }, object: { key: 'home/b' } });
});

it.each([
  ['is deleted', 'InvalidAccessKeyId', (key: Credential) => keys.delete(key.accessKeyId)],
  [
    'gets a new secret',
    'AccessDenied',
    (key: Credential) => keys.set(key.accessKeyId, { ...key, secretAccessKey: 'new' }),
  ],
  ['loses its right', 'AccessDenied', () => user({ Action: 's3:GetObject' })],
])('shows nothing more when the key %s', async (_, code, revoke) => {
  const key = user({ Action: 's3:ListBucket' });
  const stream = await watch(`/one?${events}`, key);
  revoke(key);
  await send('PUT', '/one/secret');
  await expect(stream.next()).rejects.toThrow(`broken: ${code}`);
});

it('ends quiet streams when the policy changes, the URL expires or the bucket is replaced', async () => {
  const Statement = {
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:ListBucket',
    Resource: 'arn:aws:s3:::one',
  };
  await send('PUT', '/one?policy', JSON.stringify({ Version: '2012-10-17', Statement }));
  await send('PUT', '/two');
  const signing = {
    host: 's3.test',
    path: '/one?events=s3%3AObjectCreated%3APut&X-Amz-Expires=60',
    service: 's3',
    region,
    signQuery: true,
  };
  const presigned = aws4.sign(signing, alice).path ?? '';
  const streams = [
    await watch(`/one?${events}`, null),
    await watch(presigned, null),
    await watch(`/two?${events}`),
  ];
  await send('DELETE', '/one?policy');
  await send('DELETE', '/two');
  await send('PUT', '/two');
  aheadMs = 120_000;
  const ends = await Promise.all(streams.map((stream) => stream.next().catch(String)));
  expect(ends).toEqual(
    ['AccessDenied', 'AccessDenied', 'NoSuchBucket'].map((code) => `Error: broken: ${code}`),
  );
});

it('limits watches by themselves, and counts none as a request in progress', async () => {
  const first = await ask(`/one?${events}`);
  for (let count = 1; count < 4; count++) await watch();
  expect(await refusal(`/one?${events}`)).toBe('SlowDown');
  expect(await refusal(`/one?${events}`, user({ Action: 's3:ListBucket' }))).toBe('none');
  expect(inFlight).toBe(0);
  await send('PUT', '/one/a');
  first.destroy();
  await vi.waitFor(async () => expect(await refusal(`/one?${events}`)).toBe('none'), { timeout: 20_000 });
});

it('pings, and is broken off by a shutdown instead of delaying it', async () => {
  const response = await ask(`/one?${events}&ping=1`);
  const lines = readLines(response.setEncoding('utf8'), 1024)[Symbol.asyncIterator]();
  for (let count = 0; count < 2; count++) expect((await lines.next()).value).toBe('{"Records":null}');
  const broken = expect(Array.fromAsync({ [Symbol.asyncIterator]: () => lines })).rejects.toThrow('aborted');
  await server.close(3_600_000);
  await broken;
});
