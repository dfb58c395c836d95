import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { BackendError } from '../../backend/errors.ts';
import { siteKey } from '../../backend/replication/testing/site.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { TestAuthority } from '../../transport/testing/certificates.ts';
import type { Exchange } from '../exchange.ts';
import { serveS3 } from '../server.ts';
import { RawClient, rawHead } from '../testing/raw_client.ts';
import { AccessLog, type AccessLogOptions } from './access_log.ts';
import { openRecordedBackend } from '../testing/recorded_backend.ts';
import { alice, aliceOwner, bob, createHarness, type Harness, region, textOf } from '../testing/harness.ts';

let s3: Harness;
let log: AccessLog;
let warnings: { readonly fields: Readonly<Record<string, unknown>>; readonly message: string }[];

async function open(options: Partial<AccessLogOptions> = {}): Promise<void> {
  warnings = [];
  const backend = await openRecordedBackend(region);
  const warn = (fields: object, message: string): void => {
    warnings.push({ fields: { ...fields }, message });
  };
  log = new AccessLog({
    backend,
    clock: () => Date.UTC(2026, 1, 6, 0, 0, 38),
    logger: { info: () => undefined, warn, error: warn },
    randomBytes,
    intervalMs: 3_600_000,
    ...options,
  });
  s3 = createHarness({ backend, accessLog: log, websiteDomain: 'web.test' });
  for (const name of ['source', 'logs', 'other']) await s3.backend.addBucket(name, { owner: aliceOwner });
  await s3.backend.addBucket('bobs', { owner: { id: bob.accountId, displayName: 'bob' } });
}

beforeEach(async () => {
  await open();
  await letDeliver('logs');
});
afterEach(() => log.close());

/** Allows log delivery to a bucket, by the policy in S3's documentation. */
async function letDeliver(bucket: string, change: object = {}, as = alice): Promise<void> {
  const statement = {
    Effect: 'Allow',
    Principal: { Service: 'logging.s3.amazonaws.com' },
    Action: 's3:PutObject',
    Resource: `arn:aws:s3:::${bucket}/log/*`,
    Condition: {
      ArnLike: { 'aws:SourceArn': 'arn:aws:s3:::*' },
      StringEquals: { 'aws:SourceAccount': alice.accountId },
    },
    ...change,
  };
  const body = JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
  const answer = await s3.send({ method: 'PUT', target: `/${bucket}?policy`, body, as });
  expect(answer.status).toBe(204);
}

async function configure(bucket: string, target: string, more = ''): Promise<string> {
  const body = `<BucketLoggingStatus><LoggingEnabled><TargetBucket>${target}</TargetBucket><TargetPrefix>log/</TargetPrefix>${more}</LoggingEnabled></BucketLoggingStatus>`;
  const response = await s3.send({ method: 'PUT', target: `/${bucket}?logging`, body });
  return `${response.status} ${textOf(await response.text(), 'Code') ?? ''}`;
}

async function logged(): Promise<[string, string][]> {
  const found: [string, string][] = [];
  for (const key of await s3.backend.keysOf('logs')) {
    if (key.startsWith('log/')) found.push([key, String(await s3.backend.contentOf('logs', key))]);
  }
  return found;
}

async function lines(): Promise<string[]> {
  return (await logged()).flatMap(([, text]) => text.trimEnd().split('\n'));
}

async function linesAbout(operation: string): Promise<string[]> {
  return (await lines()).filter((line) => line.split(' ')[7] === operation);
}

describe('the logging of a bucket', () => {
  it('is set, given back and ended by its owner', async () => {
    const get = async (): Promise<string> => (await s3.send({ target: '/source?logging' })).text();
    expect(await get()).not.toContain('LoggingEnabled');
    expect(await configure('source', 'logs')).toBe('200 ');
    expect(await get()).toContain('<TargetBucket>logs</TargetBucket><TargetPrefix>log/</TargetPrefix>');
    expect((await s3.send({ target: '/source?logging', as: bob })).status).toBe(403);
    const off = { method: 'PUT', target: '/source?logging', body: '<BucketLoggingStatus/>' };
    expect((await s3.send({ ...off, as: bob })).status).toBe(403);
    expect((await s3.send(off)).status).toBe(200);
    expect(await get()).not.toContain('LoggingEnabled');
  });

  it('refuses what it would not do', async () => {
    const format = (inner: string): string => `<TargetObjectKeyFormat>${inner}</TargetObjectKeyFormat>`;
    expect(await configure('source', 'logs', '<TargetGrants><Grant/></TargetGrants>')).toBe(
      '501 NotImplemented',
    );
    expect(await configure('source', 'logs', '<LoggingType>Journal</LoggingType>')).toBe('400 MalformedXML');
    expect(await configure('source', 'logs', format(''))).toBe('400 MalformedXML');
    expect(await configure('source', 'logs', format('<SimplePrefix/><PartitionedPrefix/>'))).toBe(
      '400 MalformedXML',
    );
    const when = '<PartitionedPrefix><PartitionDateSource>Never</PartitionDateSource></PartitionedPrefix>';
    expect(await configure('source', 'logs', format(when))).toBe('400 MalformedXML');
    expect(await (await s3.send({ target: '/source?logging' })).text()).not.toContain('LoggingEnabled');
  });

  it('goes to a bucket of the same account that takes logs', async () => {
    const refused = '400 InvalidTargetBucketForLogging';
    expect(await configure('source', 'nowhere')).toBe(refused);
    await letDeliver('bobs', {}, bob);
    expect(await configure('source', 'bobs')).toBe(refused);
    expect(await configure('source', 'other')).toBe(refused);
    await letDeliver('other', { Principal: '*', Condition: { Bool: { 'aws:SecureTransport': 'true' } } });
    expect(await configure('source', 'other')).toBe(refused);
    await letDeliver('other', { Action: 's3:GetObject' });
    expect(await configure('source', 'other')).toBe(refused);
    await letDeliver('other', { Condition: { ArnLike: { 'aws:SourceArn': 'arn:aws:s3:::another' } } });
    expect(await configure('source', 'other')).toBe(refused);
    await letDeliver('other', { Effect: 'Deny', Condition: {} });
    const acl = { 'x-amz-acl': 'log-delivery-write' };
    await s3.send({ method: 'PUT', target: '/other?acl', headers: acl });
    expect(await configure('source', 'other')).toBe(refused);
    await s3.send({ method: 'DELETE', target: '/other?policy' });
    expect(await configure('source', 'other')).toBe('200 ');
    await letDeliver('source');
    expect(await configure('source', 'source')).toBe('200 ');
  });

  it('leaves out the other site of a pair, which also sends its logs', async () => {
    await configure('logs', 'logs');
    const find = async (): Promise<typeof siteKey> => siteKey;
    const site = createHarness({ backend: s3.backend, accessLog: log, credentials: { find } });
    await site.send({ method: 'PUT', target: '/logs/log/theirs', body: 'x', as: siteKey });
    await s3.send({ method: 'PUT', target: '/logs/own', body: 'x' });
    await log.close();
    expect(await linesAbout('REST.PUT.OBJECT')).toEqual([expect.stringContaining('/logs/own')]);
  });

  it('tells every request in S3’s format, some time later', async () => {
    await configure('source', 'logs');
    const headers = { 'user-agent': 'a "b"\u2028é' };
    await s3.send({ method: 'PUT', target: '/source/a%20b', body: 'hello', headers });
    await s3.send({ target: '/source/missing?versionId=v', as: null });
    await s3.send({ target: '/source/k?X-Amz-Signature=abcdef&x=1', as: null });
    await s3.send({ target: '/source/k?AWSAccessKeyId=AK&Expires=1&Signature=abcdef', as: null });
    const customerKey = 'X-Amz-Server-Side-Encryption-Customer-Key';
    await s3.send({ target: `/source/k?${customerKey}=abcdef`, as: null });
    await s3.send({
      target: `/source/k?${customerKey.replace('Server', 'Copy-Source-Server')}=abcdef`,
      as: null,
    });
    const referer = `https://s3.test/source/k?X-Amz-Signature=abcdef&${customerKey}=abcdef`;
    await s3.send({ target: '/source/k', as: null, headers: { referer } });
    await s3.send({ target: '/source?prefix=&list-type=2' });
    await s3.send({ target: '/other/k' });
    expect(await logged()).toEqual([]);
    await log.close();
    const [entry, ...more] = await logged();
    expect(more).toEqual([]);
    expect(entry?.[0]).toMatch(/^log\/2026-02-06-00-00-38-[0-9A-F]{16}$/);
    expect(await linesAbout('REST.PUT.OBJECT')).toEqual([
      expect.stringMatching(
        /^111111111111 source \[06\/Feb\/2026:00:00:\d\d \+0000\] - 111111111111 \S+ REST\.PUT\.OBJECT a%20b "PUT \/source\/a%20b HTTP\/1\.1" 200 - - 5 \d+ - "-" "a %22b%22%E2%80%A8é" - \S+ SigV4 - AuthHeader s3\.test - - -$/,
      ),
    ]);
    const get = (await lines()).find((line) => line.includes('missing')) ?? '';
    expect(get).toMatch(/ - \S+ REST\.GET\.OBJECT missing "GET \S+ HTTP\/1\.1" 403 AccessDenied /);
    expect(await linesAbout('REST.GET.BUCKET')).toHaveLength(1);
    expect(entry?.[1]).not.toContain('abcdef');
    expect(entry?.[1]).not.toContain(' other ');
  });

  it('tells of requests that were refused before their bucket was looked at', async () => {
    await configure('source', 'logs');
    await s3.send({ target: '/source/k', as: { ...alice, secretAccessKey: 'wrong' } });
    await log.close();
    expect(await linesAbout('REST.GET.OBJECT')).toEqual([
      expect.stringMatching(/ - - \S+ REST\.GET\.OBJECT k .* 403 SignatureDoesNotMatch /),
    ]);
  });

  it('tells what only an ACL allowed', async () => {
    await configure('source', 'logs');
    await s3.send({ method: 'PUT', target: '/source?acl', headers: { 'x-amz-acl': 'public-read' } });
    await s3.send({ target: '/source', as: bob });
    await s3.send({ target: '/source' });
    await log.close();
    expect((await linesAbout('REST.GET.BUCKET')).map((line) => line.split(' ').at(-1))).toEqual(['Yes', '-']);
  });

  it('tells the source of a copy that it was read, and each key of a long deletion', async () => {
    await configure('source', 'logs');
    await s3.send({ method: 'PUT', target: '/source/k', body: 'hello' });
    const headers = { 'x-amz-copy-source': '/source/k' };
    expect((await s3.send({ method: 'PUT', target: '/other/copy', headers })).status).toBe(200);
    const body = '<Delete><Object><Key>k</Key></Object><Object><Key>k 2</Key></Object></Delete>';
    const sum = { 'x-amz-checksum-sha256': await sha256(body) };
    expect((await s3.send({ method: 'POST', target: '/source?delete', body, headers: sum })).status).toBe(
      200,
    );
    await log.close();
    expect(await linesAbout('REST.COPY.OBJECT_GET')).toEqual([
      expect.stringMatching(/ REST\.COPY\.OBJECT_GET k "-" 200 /),
    ]);
    expect(await linesAbout('REST.POST.MULTI_OBJECT_DELETE')).toHaveLength(1);
    expect((await linesAbout('BATCH.DELETE.OBJECT')).map((line) => line.split(' ')[8])).toEqual([
      'k',
      'k%202',
    ]);
  });

  it('cuts records into objects and holds no more than its bounds', async () => {
    await open({ objectBytes: 400 });
    await letDeliver('logs');
    await configure('source', 'logs');
    for (let i = 0; i < 6; i++) await s3.send({ target: '/source/k' });
    await log.close();
    expect((await logged()).length).toBeGreaterThan(2);
    await open({ maxBytes: 800 });
    await letDeliver('logs');
    await configure('source', 'logs');
    for (let i = 0; i < 6; i++) await s3.send({ target: '/source/k' });
    await log.close();
    expect((await lines()).length).toBeGreaterThan(0);
    expect((await lines()).length).toBeLessThan(4);
    expect(warnings.map(({ message }) => message)).toEqual(['access records were dropped']);
  });

  it('has room for the records of one account when another has many', async () => {
    await open({ maxBytes: 4000 });
    await letDeliver('logs');
    await letDeliver('bobs', { Condition: {} }, bob);
    const logging = JSON.stringify({ bucket: 'bobs', prefix: 'log/' });
    await s3.backend.updateBucketSettings({
      bucket: 'bobs',
      authorize: () => undefined,
      change: () => ({ logging }),
    });
    await configure('source', 'logs');
    for (let i = 0; i < 20; i++) await s3.send({ target: '/source/k' });
    await s3.send({ target: '/bobs/k', as: bob });
    await log.close();
    expect(await s3.backend.keysOf('bobs')).toEqual([expect.stringMatching(/^log\//)]);
    expect((await lines()).length).toBeGreaterThan(1);
  });

  it('puts records under the day of their event or of their delivery', async () => {
    for (const source of ['DeliveryTime', 'EventTime']) {
      let nowMs = Date.UTC(2026, 1, 6, 23, 59, 59);
      await open({ clock: () => nowMs });
      await letDeliver('logs');
      const partition = `<PartitionedPrefix><PartitionDateSource>${source}</PartitionDateSource></PartitionedPrefix>`;
      await configure('source', 'logs', `<TargetObjectKeyFormat>${partition}</TargetObjectKeyFormat>`);
      expect(await (await s3.send({ target: '/source?logging' })).text()).toContain(partition);
      nowMs += 2_000;
      await log.close();
      const day =
        source === 'EventTime' ? '2026/02/06/2026-02-06-00-00-00-' : '2026/02/07/2026-02-07-00-00-01-';
      expect((await logged()).map(([key]) => key)).toEqual([
        expect.stringContaining(`log/111111111111/ap-southeast-2/source/${day}`),
      ]);
    }
  });

  it('is delivered once the first record has waited for the interval, and again where the store is away', async () => {
    await open({ intervalMs: 20 });
    await letDeliver('logs');
    await configure('source', 'logs');
    let refusals = 1;
    const put = s3.backend.putObject.bind(s3.backend);
    s3.backend.putObject = (request) => {
      if (request.bucket !== 'logs' || refusals-- <= 0) return put(request);
      return Promise.reject(new BackendError('ServiceUnavailable', 'away'));
    };
    await s3.send({ target: '/source/k' });
    await expect.poll(async () => (await linesAbout('REST.GET.OBJECT')).length).toBe(1);
    expect(warnings.map(({ fields }) => fields['reason'])).toEqual(['away']);
  });

  it('asks the target for leave at each delivery', async () => {
    await configure('source', 'logs');
    await s3.send({ target: '/source/k' });
    await s3.send({ method: 'DELETE', target: '/logs?policy' });
    await log.close();
    expect(await logged()).toEqual([]);
    expect(warnings[0]?.message).toBe('access records could not be delivered');
  });
});

async function sha256(text: string): Promise<string> {
  return Buffer.from(await crypto.subtle.digest('SHA-256', Buffer.from(text))).toString('base64');
}

describe('a record of an access log', () => {
  it('has the name that S3 gives the operation', async () => {
    await configure('source', 'logs');
    for (const name of ['policy', 'logging', 'ownershipControls', 'object-lock']) {
      await s3.send({ target: `/source?${name}` });
    }
    await s3.send({ method: 'HEAD', target: '/', host: 'source.web.test', as: null });
    await log.close();
    expect((await lines()).map((line) => line.split(' ')[7])).toEqual([
      'REST.GET.BUCKETPOLICY',
      'REST.GET.LOGGING_STATUS',
      'REST.GET.OWNERSHIP_CONTROLS',
      'REST.GET.OBJECT_LOCK_CONFIGURATION',
      'WEBSITE.HEAD.OBJECT',
    ]);
  });

  it('has the time at which the request arrived, its IPv4 address and its TLS session', async () => {
    await configure('source', 'logs');
    const accessLog = { note: (exchange: Exchange) => log.note(exchange, 30_000) };
    const { app } = createHarness({ backend: s3.backend, accessLog });
    const { cert, key } = new TestAuthority().issue('localhost');
    const tls = { cert: String(cert), key: String(key) };
    const server = await serveS3({ app, host: '::ffff:127.0.0.1', port: 0, tls, logger: quietLogger });
    const client = await RawClient.open(server.port);
    client.send(rawHead({ target: '/source', headers: { connection: 'close' } }));
    await client.untilClosed();
    await server.close(0);
    await log.close();
    const [line] = await lines();
    expect(line).toContain('[06/Feb/2026:00:00:08 +0000] 127.0.0.1 ');
    expect(line).toMatch(/ SigV4 TLS_\w+ AuthHeader \S+ TLSv1\.3 - -$/);
  });
});

it.each(['X-Amz-Credential', 'AWSAccessKeyId'])(
  'an unverified %s is not logged: it may be a secret',
  async (name) => {
    await configure('source', 'logs');
    const target = `/source/k?${name}=${alice.secretAccessKey}`;
    await s3.send({ target, headers: { referer: `https://s3.test${target}` }, as: null });
    await log.close();
    const [line] = await linesAbout('REST.GET.OBJECT');
    expect(line).toContain(`${name}=REDACTED`);
    expect(line).not.toContain(alice.secretAccessKey);
  },
);

it.each(['LDAPPassword', 'WebIdentityToken', 'NewPassword'])(
  'the %s of a call that was sent to a bucket by mistake is not logged',
  async (name) => {
    await configure('source', 'logs');
    await s3.send({ target: `/source/k?${name}=hidden&continuation-token=shown`, as: null });
    await log.close();
    const [line] = await linesAbout('REST.GET.OBJECT');
    expect(line).toContain(`${name}=REDACTED&continuation-token=shown`);
  },
);
