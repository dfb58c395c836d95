import { mkdtemp, rm } from 'node:fs/promises';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import aws4 from 'aws4';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { Credential } from '../../auth/credentials.ts';
import { prefixPolicy } from '../../auth/policy/prefix_policy.ts';
import type { Backend, BucketSetting } from '../../backend/backend.ts';
import { openFilesystemBackend } from '../../backend/filesystem/filesystem_backend.ts';
import { encodeAcl } from '../../s3/access/acl.ts';
import { alice, aliceOwner, bob, region } from '../../s3/testing/harness.ts';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { writeMarker } from '../buckets/markers.ts';
import { administrators } from '../http/authenticate.ts';
import type { AdminOptions } from '../options.ts';
import { serveAdmin, type AdminServer } from '../server.ts';
import type { AccountBucket, AccountBucketPage } from './buckets_api.ts';

const logged: object[] = [];
const note = (fields: object): void => void logged.push(fields);
const keys = new Map<string, Credential>([[alice.accessKeyId, alice]]);
let directory: string;
let backend: Backend;
let server: AdminServer;
let port: number;

const document = (...Statement: object[]): string => JSON.stringify({ Version: '2012-10-17', Statement });
const arn = (path: string): string => `arn:aws:s3:::${path}`;
const allow = (Action: string, path: string, more = {}) => ({
  Effect: 'Allow',
  Action,
  Resource: arn(path),
  ...more,
});
const below = (...prefixes: string[]) => ({ Condition: { StringLike: { 's3:prefix': prefixes } } });
const toUser = (name: string) => ({ Principal: { AWS: `arn:aws:iam::${alice.accountId}:user/${name}` } });
const rightsOf = (rights: string) => [{ source: 'a test', rights }];

function user(name: string, fields: Partial<Credential> = {}): Credential {
  const credential = { ...alice, accessKeyId: name, displayName: name, admin: false, policy: [], ...fields };
  keys.set(name, credential);
  return credential;
}

beforeAll(async () => {
  const logger = { debug: note, info: note, warn: note, error: note };
  directory = await mkdtemp(join(tmpdir(), 's3d-account-'));
  backend = await openFilesystemBackend({ basePath: directory, region, logger });
  const everybody = { Principal: '*' };
  const acl = encodeAcl([{ grantee: { group: 'AllUsers' }, permission: 'READ' }], alice.accountId) ?? '';
  const buckets: Record<string, Partial<Record<BucketSetting, string>>> = {
    blocked: {
      acl,
      policy: document(allow('s3:GetObjectTagging', 'blocked/*', everybody)),
      'public-access-block': 'IgnorePublicAcls RestrictPublicBuckets',
    },
    'by-acl': { acl },
    'by-policy': { policy: document(allow('s3:GetObject', 'by-policy/*', everybody)) },
    'their-folders': {
      policy: document(
        allow('s3:GetObject', 'their-folders/a/*', everybody),
        allow('s3:GetObject', 'their-folders/b/*', everybody),
        allow('s3:PutObject', 'their-folders/c/*', everybody),
      ),
    },
    homes: { versioning: 'Enabled' },
    team: {
      policy: document(
        allow('s3:ListBucket', 'team', { ...toUser('named'), ...below('plans/*') }),
        allow('s3:PutObject', 'team/inbox/*', toUser('named')),
        allow('s3:PutObject', 'team/secret/*', toUser('another')),
      ),
    },
    'their-own': { policy: document(allow('s3:*', 'their-own/*', everybody)) },
    'their-share': { policy: document(allow('s3:ListBucket', 'their-share', toUser('partner'))) },
  };
  for (const [bucket, settings] of Object.entries(buckets)) {
    const owner = bucket.startsWith('their') ? { id: bob.accountId, displayName: 'bob' } : aliceOwner;
    const entries = Object.entries(settings) as [BucketSetting, string][];
    await backend.createBucket({ bucket, owner, region, settings: new Map(entries) });
  }
  port = await freePortBlock();
  const find = async (id: string, token?: string) =>
    keys.get(id)?.temporary?.token === token ? keys.get(id) : undefined;
  const options: Partial<AdminOptions> = {
    ...{ backend, region, logger },
    usages: async () =>
      [0, 5].map((bytes) => ({ bucket: 'homes', bytes, versions: bytes, uploadBytes: 0, uploadParts: 0 })),
    authenticate: administrators({ credentials: { find }, region, clock: Date.now }),
    mayReadMetrics: () => false,
  };
  server = await serveAdmin({ ...(options as AdminOptions), host: '127.0.0.1', port, identity: undefined });
});
afterAll(async () => {
  await server.close();
  await backend.close();
  await rm(directory, { recursive: true });
});

/** Sends the path as it is, which `fetch` would normalize. */
function send(line: string, headers: object): Promise<{ status: number | undefined; body: string }> {
  const [method, path] = line.split(' ');
  return new Promise((resolve, reject) => {
    request({ host: '127.0.0.1', port, method, path, headers: { ...headers }, agent: false }, (answer) =>
      resolve(text(answer).then((body) => ({ status: answer.statusCode, body }))),
    )
      .on('error', reject)
      .end();
  });
}

const basic = ({ accessKeyId, secretAccessKey }: Credential) => ({
  authorization: `Basic ${btoa(`${accessKeyId}:${secretAccessKey}`)}`,
});

async function list(caller: Credential, query = ''): Promise<AccountBucketPage> {
  const { status, body } = await send(`GET /account/buckets${query}`, basic(caller));
  expect(status, body).toBe(200);
  return JSON.parse(body) as AccountBucketPage;
}

function placesOf({ name, places }: AccountBucket): string[] {
  return places.map(({ prefix, ...rights }) =>
    [`${name}/${prefix}`, ...Object.entries(rights).flatMap(([right, has]) => (has ? [right] : []))].join(
      ' ',
    ),
  );
}

test('lists the buckets of the account with their counters and marks', async () => {
  const page = await list(alice);
  expect(page).toMatchObject({ may_create: true, next_marker: null });
  expect(page.buckets.map((bucket) => [bucket.name, bucket.public])).toEqual([
    ['blocked', false],
    ['by-acl', true],
    ['by-policy', true],
    ['homes', false],
    ['team', false],
  ]);
  expect(page.buckets[3]).toMatchObject({ versioning: 'Enabled', usage: { bytes: 5, versions: 5 } });
});

test('names the folders that anybody can read, but only those that the caller could find', async () => {
  const publicTo = async (caller: Credential, name: string) =>
    (JSON.parse((await send(`GET /account/buckets/${name}`, basic(caller))).body) as AccountBucket)
      .public_prefixes;
  expect(await publicTo(alice, 'by-policy')).toEqual(['']);
  expect(await publicTo(alice, 'blocked')).toEqual([]);
  expect(await publicTo(alice, 'their-folders')).toEqual(['a/', 'b/']);
  const policies = rightsOf(prefixPolicy({ bucket: 'their-folders', prefix: 'a/deep/', access: 'read' }));
  const narrow = user('deep', { policy: alice.policy, limits: [{ kind: 'key', policies }] });
  expect(await publicTo(narrow, 'their-folders')).toEqual(['a/']);
});

const homeFolders = document(
  allow('s3:ListBucket', 'homes', {
    Condition: { StringEquals: { 's3:prefix': ['', 'home/'], 's3:delimiter': '/' } },
  }),
  allow('s3:ListBucket', 'homes', below('home/${aws:username}/*')),
  allow('s3:*', 'homes/home/${aws:username}/*'),
);
const allOfHomes = [{ bucket: 'homes', actions: ['s3:*'] }];
const narrowed = rightsOf(prefixPolicy({ bucket: 'homes', prefix: 'a?/', access: 'read' }));
const exceptOwn = document(
  { Effect: 'Deny', Action: 's3:*Object', NotResource: arn('homes/own/*') },
  {
    ...allow('s3:ListBucket', 'homes'),
    Effect: 'Deny',
    Condition: { StringNotLike: { 's3:prefix': 'own/*' } },
  },
);
const elsewhere = document(
  allow('s3:*', 'homes/x/*', { Condition: { IpAddress: { 'aws:SourceIp': '192.0.2.0/24' } } }),
);

test.each<[string, Partial<Credential>, string[]]>([
  ['nobody', {}, []],
  ['ann', { policies: rightsOf(homeFolders) }, ['homes/home/ann/ list read write delete']],
  ['named', {}, ['team/inbox/ write', 'team/plans/ list']],
  ['dropper', { policy: [{ bucket: 'homes', actions: ['s3:PutObject'] }] }, ['homes/ write']],
  ['narrow', { policy: allOfHomes, limits: [{ kind: 'key', policies: narrowed }] }, ['homes/a?/ list read']],
  ['denied', { policy: allOfHomes, policies: rightsOf(exceptOwn) }, ['homes/own/ list read write delete']],
  ['remote', { policies: rightsOf(elsewhere) }, []],
])('%s sees only its own places, and no usage', async (name, fields, places) => {
  const { buckets } = await list(user(name, fields));
  expect(buckets.flatMap(placesOf)).toEqual(places);
  expect(buckets.map(({ usage }) => usage)).toEqual(places.length === 0 ? [] : [null]);
});

test("another account's bucket is listed for those whom its policy names", async () => {
  const { buckets } = await list(user('partner', { policy: [{ bucket: 'their-*', actions: ['s3:*'] }] }));
  expect(buckets).toMatchObject([{ name: 'their-share', shared: true, may_delete: false }]);
});

test('the right to list buckets shows only their names', async () => {
  const lister = user('lister', { policy: [{ bucket: '*', actions: ['s3:ListAllMyBuckets'] }] });
  const page = await list(lister);
  expect(page.may_create).toBe(false);
  expect(page.buckets[3]).toMatchObject({ name: 'homes', places: [], usage: null, versioning: null });
});

test('rights on objects, and those of a narrowed key, are no right to create buckets', async () => {
  const callers = [
    user('homed', { policies: rightsOf(homeFolders) }),
    user('limited', { policy: alice.policy, limits: [{ kind: 'key', policies: narrowed }] }),
  ];
  for (const caller of callers) expect((await list(caller)).may_create).toBe(false);
});

test('one bucket is described only to those who have access', async () => {
  const headers = basic(user('visitor'));
  const statusOf = async (name: string) => (await send(`GET /account/buckets/${name}`, headers)).status;
  expect(await Promise.all(['homes', 'by-acl', 'missing'].map(statusOf))).toEqual([403, 200, 404]);
});

test('pages that run out of time miss nothing, and their markers name no hidden bucket', async () => {
  const caller = user('pager', {
    policy: ['by-acl', 'team'].map((bucket) => ({ bucket, actions: ['s3:*'] })),
  });
  let nowMs = performance.now();
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 4000));
  const names = [];
  const markers = [];
  for (let query = ''; ;) {
    const { buckets, next_marker: marker } = await list(caller, query);
    names.push(...buckets.map(({ name }) => name));
    if (marker === null) break;
    markers.push(Buffer.from(marker, 'base64url').toString('latin1'));
    query = `?marker=${marker}`;
  }
  clock.mockRestore();
  expect(names).toEqual(['by-acl', 'team']);
  expect(markers.join()).not.toMatch(/blocked|policy|homes|their/);
  expect(new Set(markers.map(({ length }) => length)).size).toBe(1);
  expect((await list(caller, '?max_buckets=1')).buckets).toHaveLength(1);
  expect((await send('GET /account/buckets?marker=x', basic(caller))).status).toBe(400);
});

test("a caller can't choose where a page begins, which would let it search for hidden names", async () => {
  const caller = user('seeker', { policy: [{ bucket: 'team', actions: ['s3:*'] }] });
  const marker = writeMarker({ key: 'h', id: '1' }) ?? '';
  expect((await send(`GET /account/buckets?marker=${marker}`, basic(caller))).status).toBe(400);
});

test.each(['key', 'session'] as const)(
  "a %s with a policy of its own doesn't read its user's",
  async (kind) => {
    const policies = rightsOf(homeFolders);
    const boundary = { kind: 'boundary', policies } as const;
    const rights = async (fields: Partial<Credential>): Promise<unknown> =>
      JSON.parse((await send('GET /account/rights', basic(user('reader', { policies, ...fields })))).body);
    expect(await rights({ limits: [boundary] })).toMatchObject({
      policies: [{ document: homeFolders }],
      limits: [{ kind: 'boundary' }],
    });
    expect(await rights({ limits: [boundary, { kind, policies: narrowed }] })).toEqual({
      limits: [{ kind, policies: [{ source: 'a test', document: narrowed[0]?.rights }] }],
    });
  },
);

test('temporary credentials sign their requests', async () => {
  const caller = user('session', { policy: allOfHomes, temporary: { token: 'token', issuedMs: 0 } });
  const target = { host: `127.0.0.1:${port}`, path: '/account/buckets/homes', service: 's3d-admin', region };
  const { headers = {} } = aws4.sign(target, { ...caller, sessionToken: 'token' });
  expect((await send(`GET ${target.path}`, headers)).status).toBe(200);
});

test('a key that is no administrator reaches no other route, however the path is spelled', async () => {
  const headers = basic(user('curious', { policy: alice.policy }));
  for (const path of [
    '/buckets',
    '/account/../buckets',
    '/account/%2e%2e/buckets',
    '/account/..%2fbuckets',
    '/account%2f../buckets',
    '//account/../buckets',
    '/account/..\\buckets',
    '/accounts',
    '/buckets?/account/',
    '/objects/account/buckets',
  ]) {
    expect([400, 401, 404], path).toContain((await send(`GET ${path}`, headers)).status);
  }
  expect((await send('GET /account/unknown', headers)).status).toBe(404);
});

test('the guards of the other routes apply', async () => {
  const caller = user('guessed');
  expect((await send('GET /account/buckets', {})).status).toBe(401);
  const crossSite = { ...basic(caller), 'sec-fetch-site': 'cross-site' };
  expect((await send('POST /account/buckets', crossSite)).status).toBe(403);
  const statuses = new Set();
  for (let attempt = 0; attempt < 30; attempt++)
    statuses.add((await send('GET /account/buckets', basic({ ...caller, secretAccessKey: 'wrong' }))).status);
  expect([...statuses]).toEqual([401, 429]);
  expect(logged).toContainEqual(expect.objectContaining({ audit: 'login', accessKeyId: 'guessed' }));
});
