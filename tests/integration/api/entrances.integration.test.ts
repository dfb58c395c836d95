/** Every way to an object or a listing gives S3's answer, reads S3's headers and is in the bucket's access log. */
import { createHash } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { rawRequest, type RawAnswer, type RawRequest } from '../../harness/raw_request.ts';
import { testKeys } from '../../harness/test_config.ts';
import { Entrances, type Action, type Attempt, type Keys } from './entrances.ts';
import { startAdminStore, type AdminStore } from './store.ts';

const reader = { accessKeyId: 'AKIAREADER', secretAccessKey: 'secret-of-the-reader' };
const stranger = { accessKeyId: 'AKIASTRANGER', secretAccessKey: 'secret-of-the-stranger' };
const config = `
[logging]
interval = "100ms"
[website]
domain = "web.test"
${administrator(reader, '111111111111')}
policy = [{ bucket = "*", actions = ["s3:Get*"] }]
${administrator(stranger, '333333333333')}`;

const customerKey = Buffer.alloc(32, 7);
const sseC = {
  'x-amz-server-side-encryption-customer-algorithm': 'AES256',
  'x-amz-server-side-encryption-customer-key': customerKey.toString('base64'),
  'x-amz-server-side-encryption-customer-key-md5': createHash('md5').update(customerKey).digest('base64'),
};
const all = (status: number): Statuses => ({ list: status, read: status, write: status, delete: status });

type Statuses = Partial<Record<Action, number>>;

let store: AdminStore;
let entrances: Entrances;
let buckets = 0;

beforeAll(async () => {
  store = await startAdminStore('filesystem', config);
  entrances = new Entrances(store);
});
afterAll(() => store.stop());

function administrator({ accessKeyId, secretAccessKey }: Keys, account: string): string {
  return `[[auth]]
access_key_id = "${accessKeyId}"
secret_access_key = "${secretAccessKey}"
account_id = "${account}"
name = "${accessKeyId.toLowerCase()}"
admin = true`;
}

async function s3(line: string, sent: Omit<RawRequest, 'target'> = {}): Promise<RawAnswer> {
  const [method = '', target = ''] = line.split(' ');
  const answer = await rawRequest({ port: store.config.port, ca: store.ca }, { method, target, ...sent });
  expect(answer.status, `${line}: ${answer.text}`).toBeLessThan(300);
  return answer;
}

async function newBucket(headers: Record<string, string> = {}): Promise<string> {
  const bucket = `bucket-${++buckets}`;
  await s3(`PUT /${bucket}`, { headers });
  return bucket;
}

async function setPolicy(bucket: string, statement: object): Promise<void> {
  const Resource = [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`];
  const Statement = [{ Principal: '*', Action: 's3:*', Resource, ...statement }];
  await s3(`PUT /${bucket}?policy`, { body: JSON.stringify({ Version: '2012-10-17', Statement }) });
}

/** Expects the same status of each action at every entrance that has it. Any success counts as 200. */
async function expectEverywhere(statuses: Statuses, attempt: Attempt): Promise<void> {
  const got: Record<string, number> = {};
  const wanted: Record<string, number> = {};
  for (const { name, action, send } of entrances.for(attempt)) {
    const status = statuses[action];
    if (status === undefined) continue;
    const answer = await send(attempt);
    got[`${action} by ${name}`] = answer.status < 300 ? 200 : answer.status;
    wanted[`${action} by ${name}`] = status;
  }
  expect(got).toEqual(wanted);
}

describe('the access decision', () => {
  const deny = (Condition: object): object => ({ Effect: 'Deny', Condition });
  const toStranger = { Effect: 'Allow', Principal: { AWS: '333333333333' } };
  it.each<[string, { keys?: Keys; policy?: object }, Statuses]>([
    ['the owner', {}, all(200)],
    ['a policy that denies everything', { policy: { Effect: 'Deny' } }, all(403)],
    ['a key that may only get', { keys: reader }, { ...all(403), read: 200 }],
    ['another account', { keys: stranger }, all(403)],
    ['another account that the policy names', { keys: stranger, policy: toStranger }, all(200)],
    ['a denied address', { policy: deny({ IpAddress: { 'aws:SourceIp': '127.0.0.0/8' } }) }, all(403)],
    ['the only address', { policy: deny({ NotIpAddress: { 'aws:SourceIp': '127.0.0.0/8' } }) }, all(200)],
    ['required TLS', { policy: deny({ Bool: { 'aws:SecureTransport': 'false' } }) }, all(200)],
    ['denied TLS', { policy: deny({ Bool: { 'aws:SecureTransport': 'true' } }) }, all(403)],
    [
      'required encryption',
      {
        policy: { ...deny({ Null: { 's3:x-amz-server-side-encryption': 'true' } }), Action: 's3:PutObject' },
      },
      { ...all(200), write: 403 },
    ],
  ])('is the same for %s', async (_, { keys = testKeys, policy }, statuses) => {
    const bucket = await newBucket();
    await s3(`PUT /${bucket}/k`, { body: 'old' });
    if (policy !== undefined) await setPolicy(bucket, policy);
    await expectEverywhere(statuses, { bucket, key: 'k', keys });
  });

  it("keeps another account's private object from the owner of the bucket", async () => {
    const bucket = await newBucket({ 'x-amz-object-ownership': 'ObjectWriter' });
    await setPolicy(bucket, toStranger);
    await entrances.s3(`PUT /${bucket}/k`, { keys: stranger, body: 'private' });
    await expectEverywhere({ read: 403 }, { bucket, key: 'k', keys: testKeys });
  });

  it('tells only those who may list that a key is missing', async () => {
    const bucket = await newBucket();
    await expectEverywhere({ read: 404 }, { bucket, key: 'k', keys: testKeys });
    await expectEverywhere({ read: 403 }, { bucket, key: 'k', keys: reader });
  });

  it('leaves objects whose tags are denied out of a listing by tag', async () => {
    const bucket = await newBucket();
    for (const key of ['open', 'secret']) await entrances.admin(`POST /objects/${bucket}/${key}?tag=a=b`);
    const Resource = `arn:aws:s3:::${bucket}/secret`;
    await setPolicy(bucket, { Effect: 'Deny', Action: 's3:GetObjectTagging', Resource });
    const { text } = await entrances.admin(`GET /objects/${bucket}?tag=a=b`);
    expect(JSON.parse(text)).toMatchObject({ objects: [{ key: 'open' }] });
  });

  it.each([
    'GET /buckets',
    'POST /buckets?name=BUCKET-new',
    'GET /buckets/BUCKET/usage',
    'GET /buckets/BUCKET/inspect?key=k',
    'GET /buckets/BUCKET/uploads',
    'POST /buckets/BUCKET/uploads/clean',
  ])("holds %s to the key's policy, whatever its account", async (route) => {
    const bucket = await newBucket();
    await s3(`PUT /${bucket}/k`, { body: 'old' });
    const line = route.replace('BUCKET', bucket);
    const body = route.endsWith('clean') ? '{"older_than_s":1}' : '';
    expect((await entrances.admin(line, { keys: reader, body })).status).toBe(403);
    expect((await entrances.admin(line, { keys: stranger, body })).status).toBeLessThan(300);
  });

  it('names buckets on the status page only to keys that may list them', async () => {
    const bucket = await newBucket();
    expect((await entrances.admin('GET /')).text).toContain(bucket);
    expect((await entrances.admin('GET /', { keys: reader })).text).toContain('may not list');
  });
});

describe('the headers', () => {
  it('of an upload describe the object', async () => {
    const lock = { 'x-amz-bucket-object-lock-enabled': 'true', 'x-amz-object-ownership': 'ObjectWriter' };
    const bucket = 'locked';
    expect((await entrances.admin(`POST /buckets?name=${bucket}`, { headers: lock })).status).toBe(201);
    const kept = {
      'x-amz-object-lock-mode': 'COMPLIANCE',
      'x-amz-object-lock-retain-until-date': new Date(Date.now() + 86_400_000).toISOString(),
      'x-amz-object-lock-legal-hold': 'ON',
      'x-amz-checksum-sha256': createHash('sha256').update('new').digest('base64'),
      'x-amz-meta-colour': 'green',
      'cache-control': 'max-age=7',
    };
    const headers = { ...kept, 'x-amz-acl': 'public-read' };
    for (const [i, { name, action, send }] of entrances.for({ headers }).entries()) {
      if (action !== 'write') continue;
      await send({ bucket, key: `k${i}`, keys: testKeys, headers });
      const stored = await s3(`GET /${bucket}/k${i}`, { headers: { 'x-amz-checksum-mode': 'ENABLED' } });
      expect(stored.headers, name).toMatchObject(kept);
      expect((await s3(`GET /${bucket}/k${i}`, { isAnonymous: true })).text, name).toBe('new');
    }
  });

  it("with a customer's key encrypt the object, and are needed to read it", async () => {
    const bucket = await newBucket();
    for (const [i, { action, send }] of entrances.for({ headers: sseC }).entries()) {
      if (action !== 'write') continue;
      const attempt = { bucket, key: `k${i}`, keys: testKeys };
      await send({ ...attempt, headers: sseC });
      await expectEverywhere({ read: 400 }, attempt);
      await expectEverywhere({ read: 200 }, { ...attempt, headers: sseC });
    }
  });

  it.each<[Record<string, string>, Statuses]>([
    [{ 'x-amz-checksum-crc32': 'AAAAAA==' }, { write: 400 }],
    [{ 'x-amz-object-lock-legal-hold': 'ON' }, { write: 400 }],
    [{ 'x-amz-storage-class': 'NONE' }, { write: 400 }],
    [{ 'x-amz-write-offset-bytes': '3' }, { write: 501 }],
    [{ 'x-amz-object-lock-event-hold': 'ON' }, { write: 501 }],
    [{ 'x-amz-expected-bucket-owner': '333333333333' }, all(403)],
  ])('%j are refused', async (headers, statuses) => {
    const bucket = await newBucket();
    await s3(`PUT /${bucket}/k`, { body: 'old' });
    await expectEverywhere(statuses, { bucket, key: 'k', keys: testKeys, headers });
    expect((await s3(`GET /${bucket}/k`)).text).toBe('old');
  });

  it.each([
    [{ 'x-amz-content-sha256': '0'.repeat(64) }, 400],
    [{ 'x-amz-copy-source': '/other/k' }, 501],
  ])('%j are not ignored by an upload with Basic credentials', async (headers, status) => {
    const bucket = await newBucket();
    expect((await entrances.admin(`POST /objects/${bucket}/k`, { headers })).status).toBe(status);
  });
});

it('a website shows only what S3 shows to anybody', async () => {
  const bucket = await newBucket();
  const index = '<IndexDocument><Suffix>index.html</Suffix></IndexDocument>';
  await s3(`PUT /${bucket}?website`, { body: `<WebsiteConfiguration>${index}</WebsiteConfiguration>` });
  for (const key of ['open', 'closed']) await s3(`PUT /${bucket}/${key}`, { body: key });
  await setPolicy(bucket, { Effect: 'Allow', Resource: `arn:aws:s3:::${bucket}/open` });
  const connection = { port: store.config.port, ca: store.ca, servername: '' };
  // Even the owner's signature opens nothing there.
  const visit = async (target: string): Promise<number> =>
    (await rawRequest(connection, { target, headers: { host: `${bucket}.web.test` } })).status;
  expect([await visit('/open'), await visit('/closed')]).toEqual([200, 403]);
});

it("the bucket's access log names the client, the account and the key of every request", async () => {
  const [bucket, logs] = [await newBucket(), await newBucket()];
  await setPolicy(logs, { Effect: 'Allow', Principal: { Service: 'logging.s3.amazonaws.com' } });
  const target = `<TargetBucket>${logs}</TargetBucket><TargetPrefix>log/</TargetPrefix>`;
  await s3(`PUT /${bucket}?logging`, {
    body: `<BucketLoggingStatus><LoggingEnabled>${target}</LoggingEnabled></BucketLoggingStatus>`,
  });
  const wanted: string[] = [];
  for (const [i, { name, action, send }] of entrances.for({}).entries()) {
    const userAgent = `${action} by ${name}`;
    await send({ bucket, key: `k${i}`, keys: stranger, userAgent });
    wanted.push(`${userAgent}: 127.0.0.1 333333333333 ${action === 'list' ? '-' : `k${i}`} 403`);
  }
  await vi.waitFor(async () => {
    let lines = '';
    for (const [, key] of (await s3(`GET /${logs}`)).text.matchAll(/<Key>([^<]*)/g)) {
      lines += (await s3(`GET /${logs}/${key}`)).text;
    }
    const fields = /\] (\S+ \S+) \S+ \S+ (\S+) (?:"[^"]*"|-) (\d+) [^"]*"[^"]*" "([^"]*)"/g;
    const found = [...lines.matchAll(fields)].map(
      ([, who, key, status, by]) => `${by}: ${who} ${key} ${status}`,
    );
    expect(found).toEqual(expect.arrayContaining(wanted));
  }, 20_000);
});
