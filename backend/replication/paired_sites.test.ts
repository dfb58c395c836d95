import { hash, randomBytes } from 'node:crypto';
import { describe, expect, onTestFinished, test } from 'vitest';
import { alice, bob, textOf, type TestRequest } from '../../s3/testing/harness.ts';
import { checkRouteToSource } from '../migration/route_to_source.ts';
import { eventObserver } from '../notifications/event_observer.ts';
import { Keyring } from '../content/encryption/keyring.ts';
import type { EngineOptions } from '../engine/engine.ts';
import { ensureBucket } from '../engine/buckets/buckets.ts';
import { pairRow, settingsOfPair } from '../engine/paired_buckets.ts';
import { contentOf } from '../engine/content/find_content.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { awaitsReplication } from '../engine/versions/replication_queue.ts';
import { findLocal, historyHere } from './local_versions.ts';
import { encodeReplica } from './protocol.ts';
import { encodeOriginal } from './site_protocol.ts';
import { dayMs, inBucket, pairWith, Site, siteKey, unreachable } from './testing/site.ts';

const bobOwner = { id: bob.accountId, displayName: bob.displayName };
const publicAcl = `[[1,0],[0,"${bob.accountId}"]]`;
const ofBob = { owner: bobOwner, ownership: () => ({ owner: bobOwner, acl: publicAcl }) };

async function openSite(options: Partial<EngineOptions> = {}): Promise<Site> {
  const site = await Site.open(options);
  onTestFinished(() => site[Symbol.asyncDispose]());
  return site;
}

async function openPair(...options: Partial<EngineOptions>[]): Promise<[Site, Site]> {
  const [near, far] = await Promise.all([openSite(options[0]), openSite(options[1])]);
  await Promise.all([near.pair(far), far.pair(near)]);
  return [near, far];
}

/** Only alice may name the keys. */
function withKeys(...ids: string[]): Partial<EngineOptions> {
  const table = (id: string): string =>
    `[[keys]]\nid = "${id}"\nkey = "${randomBytes(32).toString('base64')}"\n`;
  const named = ids.map((id) => `${table(id)}accounts = ["${alice.accountId}"]\n`);
  const text = `active = "rest"\n${table('rest')}${named.join('')}`;
  return { encryption: { readKeyring: async () => Keyring.parse(text, 'test'), atRest: false } };
}

async function rowOf(site: Site, key: string): Promise<VersionRow> {
  return (await Array.fromAsync(historyHere(site.context, inBucket.bucket, key)))[0]!;
}

async function statusOf(site: Site, request: TestRequest): Promise<number> {
  return (await site.s3().send(request)).status;
}

function anonymousRead(site: Site): Promise<number> {
  return statusOf(site, { target: '/photos/k', as: null });
}

async function setAcl(site: Site, acl: string): Promise<void> {
  const request = { method: 'PUT', target: '/photos/k?acl', headers: { 'x-amz-acl': acl }, as: bob };
  expect(await statusOf(site, request)).toBe(200);
}

test('the objects of a bucket that the other site has yet to get wait, and have not failed', async () => {
  const [near, far] = await openPair();
  await far.engine.deleteBucket(inBucket);
  await near.put('k', 'v');
  await near.send();
  expect(await near.replicator.status()).toMatchObject([{ backlog: 1, failed: 0, isUnconfirmed: false }]);
  await far.addBucket(inBucket.bucket);
  await far.pair(near);
  await near.send();
  expect(await far.contents()).toEqual(['k=v']);
});

async function errorsOf(site: Site): Promise<string[]> {
  return (await site.replicator.status()).flatMap(({ failures }) => failures.map(({ error }) => error));
}

describe('a replica at the other site', { timeout: 60_000 }, () => {
  test("is the same as its original, whatever the bucket's settings have become", async () => {
    const classes = { storageClasses: ['COLD'] };
    const [near, far] = await openPair(
      { ...withKeys('app'), ...classes },
      { ...withKeys('app'), ...classes },
    );
    const encryption = { type: 'aws:kms', keyId: 'app', context: { a: 'ä' }, bucketKey: true } as const;
    const metadata = {
      system: { contentType: 'a/b', websiteRedirectLocation: '/there' },
      user: { imported: 'x'.repeat(3000) },
    };
    const lock = { retention: { mode: 'COMPLIANCE', untilMs: near.nowMs + 1000 } } as const;
    await near.put('k', 'plain', { ...ofBob, metadata, storageClass: 'COLD' });
    await near.put('kms', 'secret', { encryption, lock });
    await near.delete('kms');
    await near.putParts('parts', ['plain'], { ...ofBob, metadata, storageClass: 'STANDARD_IA' });
    await near.putParts('parts-kms', ['secret'], { encryption, checksum: { algorithm: 'SHA256' } });
    far.nowMs += dayMs;
    await far.set({
      ownership: 'BucketOwnerEnforced',
      'public-access-block': 'BlockPublicAcls',
      'object-lock': JSON.stringify({ defaultRetention: { mode: 'COMPLIANCE', unit: 'Years', count: 5 } }),
      encryption: JSON.stringify({ type: 'AES256' }),
    });
    await near.send();
    expect(await errorsOf(near)).toEqual([]);
    expect(await far.history()).toEqual(await near.history());
    expect(await rowOf(far, 'parts')).toMatchObject({ owner: bobOwner, acl: publicAcl });
    const storedAt = async (site: Site, key: string) => {
      const { row } = (await contentOf(site.context, (await rowOf(site, key)).contentId))!;
      const part = row.parts && (await contentOf(site.context, row.parts[0]!.contentId));
      return { sse: row.sse, isEncrypted: (part?.row ?? row).sealed?.key !== undefined };
    };
    expect(await storedAt(far, 'parts-kms')).toEqual(await storedAt(near, 'parts-kms'));
    for (const key of ['k', 'parts']) expect(await storedAt(far, key)).toEqual({ isEncrypted: true });
    await far.put('own', '');
    expect((await far.history()).find(({ key }) => key === 'own')).toMatchObject({
      lock: { retention: { mode: 'COMPLIANCE' } },
      encryption: { type: 'AES256' },
    });
  });

  test('waits for object lock and for its key, but not for its class', async () => {
    const [near, far] = await openPair({ ...withKeys('app'), storageClasses: ['COLD'] }, withKeys());
    await far.set({ 'object-lock': undefined });
    await near.put('class', 'c', { storageClass: 'COLD' });
    await near.put('kms', 'k', { encryption: { type: 'aws:kms', keyId: 'app' } });
    await near.putParts('locked', ['l'], { lock: { legalHold: true } });
    await near.send();
    expect(await far.history()).toMatchObject([{ key: 'class', storageClass: 'STANDARD' }]);
    expect((await errorsOf(near)).join()).toMatch(/^(?=.*Key 'app' does not exist)(?=.*missing Object Lock)/);
    expect(near.remotes.calls.filter(({ query }) => query.has('partNumber'))).toEqual([]);
    await far.set({ 'object-lock': '{}' });
    await near.send();
    expect(await far.contents()).toEqual(['class=c', 'locked=l']);
  });

  test('follows changes of the ACL in both directions, and a revocation wins', async () => {
    const [near, far] = await openPair();
    const exchange = async (): Promise<number[]> => {
      for (const site of [near, far]) await site.send();
      return Promise.all([near, far].map(anonymousRead));
    };
    await near.put('k', 'v', ofBob);
    near.network = async ({ method, key }, apply) => {
      if (method === 'PUT' && key === 'k') {
        near.network = undefined;
        await setAcl(near, 'private');
      }
      return apply();
    };
    await near.send();
    expect(await exchange()).toEqual([403, 403]);
    await setAcl(far, 'public-read');
    expect(await exchange()).toEqual([200, 200]);
    await setAcl(far, 'private');
    near.nowMs += dayMs;
    for (let i = 0; i < 2; i++) await setAcl(near, 'public-read');
    expect(await exchange()).toEqual([403, 403]);
    expect([await near.backlog(), await far.backlog(), await near.compare()]).toEqual([0, 0, []]);
  });

  test('gets the owner and the ACL that an ordinary rule has left out', async () => {
    const [near, far] = await Promise.all([openSite(), openSite()]);
    near.connect(far);
    await near.setRules({});
    await near.put('k', 'v', ofBob);
    await near.send();
    await setAcl(near, 'public-read');
    expect([await near.backlog(), await anonymousRead(far)]).toEqual([0, 403]);
    await Promise.all([near.pair(far), far.pair(near)]);
    await far.send();
    expect(await near.compare({ mend: true })).toEqual(['k: attributes']);
    await near.send();
    expect(await rowOf(far, 'k')).toMatchObject({ owner: bobOwner, acl: publicAcl });
    expect(await near.compare()).toEqual([]);
  });

  test('gets them by itself if the pairing checks the copies', async () => {
    const [near, far] = await Promise.all([openSite(), openSite()]);
    near.connect(far);
    await near.setRules({});
    await near.put('k', 'v', ofBob);
    await near.send();
    await near.set({ replication: undefined });
    const pair = { ...pairWith('open'), pairedMs: near.nowMs };
    await Promise.all([near.pair(far, pair), far.pair(near, pair)]);
    for (let i = 0; i < 2; i++) await near.send();
    expect(await anonymousRead(far)).toBe(200);
  });

  test('lets in the same callers while it is read from the other site', async () => {
    const [near, far] = await openPair();
    await far.pair(near, { ...pairWith('open'), readThrough: true });
    await near.put('k', 'v', ofBob);
    expect(await anonymousRead(far)).toBe(200);
    await setAcl(near, 'private');
    const reads = [alice, bob].map((as) => statusOf(far, { target: '/photos/k', as }));
    expect(await Promise.all(reads)).toEqual([403, 200]);
  });

  test('is made of what a third store replicates, too', async () => {
    const [[near, far], third] = await Promise.all([openPair(), openSite()]);
    third.connect(near);
    await third.setRules({ deleteVersions: true });
    const pass = async (): Promise<unknown> => {
      for (const site of [third, near]) await site.send();
      expect(await far.backlog()).toBe(0);
      return far.history();
    };
    const versionId = await third.put('k', 'v');
    expect(await pass()).toMatchObject([{ versionId }]);
    const tags = new Map([['a', 'b']]);
    await third.engine.updateObject({ ...inBucket, key: 'k', tags });
    expect(await pass()).toMatchObject([{ tags }]);
    await third.delete('k', versionId);
    expect(await pass()).toEqual([]);
  });

  test('gets its owner from nobody but that site', async () => {
    const [near, far] = await openPair();
    await near.put('k', 'v', ofBob);
    const row = await rowOf(near, 'k');
    const put = (as: typeof alice, more: object): Promise<number> => {
      const headers = { ...encodeReplica(row), 'x-amz-expected-bucket-owner': alice.accountId, ...more };
      return statusOf(far, { method: 'PUT', target: '/photos/k', body: 'v', headers, as });
    };
    expect(await put(alice, encodeOriginal(row))).toBe(403);
    expect(await put(siteKey, {})).toBe(400);
    expect(await put(siteKey, encodeOriginal({ ...row, acl: '[[9]]' }))).toBe(400);
    await far.set({ site: undefined });
    expect(await put(siteKey, encodeOriginal(row))).toBe(403);
    expect(await far.contents()).toEqual([]);
  });
});

describe('the refill of a replaced site', { timeout: 60_000 }, () => {
  /** Returns a site that has a replica of `k`, and the empty site that has taken the place of its origin. */
  async function replaced(): Promise<{ survivor: Site; fresh: Site; versionId: string }> {
    const [[survivor, lost], fresh] = await Promise.all([openPair(), openSite()]);
    const versionId = await lost.put('k', 'v', { lock: { legalHold: true } });
    for (const site of [lost, survivor]) await site.send();
    await Promise.all([survivor.pair(fresh), fresh.pair(survivor)]);
    return { survivor, fresh, versionId };
  }

  /** Answers the walk's first question about a version. */
  async function refill(site: Site, atFirstLook: NonNullable<Site['network']>): Promise<void> {
    site.network = (call, apply) => {
      if (call.method !== 'HEAD') return apply();
      site.network = undefined;
      return atFirstLook(call, apply);
    };
    for (let i = 0; i < 3; i++) await site.send();
    expect(site.network).toBeUndefined();
  }

  test('sends a replica that a client changes during the walk', async () => {
    const { survivor, fresh } = await replaced();
    await refill(survivor, async (_, apply) => {
      await survivor.engine.updateObject({ ...inBucket, key: 'k', tags: new Map([['a', 'b']]) });
      return apply();
    });
    expect(await fresh.history()).toEqual(await survivor.history());
  });

  test('sends a replica that the walk was not allowed to ask for', async () => {
    const { survivor, fresh } = await replaced();
    await refill(survivor, async () => new Response(null, { status: 403 }));
    expect(await fresh.contents()).toEqual(['k=v']);
  });

  test('makes lifecycle rules wait for replicas too', async () => {
    const { survivor, versionId } = await replaced();
    const isHeldBack = async (): Promise<boolean> => {
      const local = (await findLocal(survivor.context, { ...inBucket, key: 'k', versionId }))!;
      return awaitsReplication(survivor.context, local, local.version.row);
    };
    let during: boolean | undefined;
    await refill(survivor, async (_, apply) => {
      during = await isHeldBack();
      return apply();
    });
    expect([during, await isHeldBack()]).toEqual([true, false]);
  });

  test('keeps an object hidden that a former rule has expired', async () => {
    const [[survivor, lost], fresh] = await Promise.all([openPair(), openSite()]);
    for (const key of ['gone', 'renewed']) await lost.put(key, 'old');
    for (const site of [lost, survivor]) await site.send();
    const rule = '<Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule>';
    const body = `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`;
    const headers = { 'content-md5': hash('md5', body, 'base64') };
    expect(await statusOf(survivor, { method: 'PUT', target: '/photos?lifecycle', body, headers })).toBe(200);
    survivor.nowMs += 3 * dayMs;
    fresh.nowMs += 4 * dayMs;
    await survivor.engine.runLifecycle();
    await survivor.set({ lifecycle: undefined });
    await survivor.put('renewed', 'new');
    await Promise.all([survivor.pair(fresh), fresh.pair(survivor)]);
    for (let i = 0; i < 3; i++) await survivor.send();
    expect(await fresh.contents()).toEqual(['gone=(marker)', 'gone=old', 'renewed=new', 'renewed=old']);
    expect(await survivor.compare()).toEqual([]);
  });

  test('has not ended while a version that the walk has queued waits', async () => {
    const { survivor, fresh } = await replaced();
    const statusAfterSending = async (): Promise<unknown> => {
      for (let i = 0; i < 3; i++) await survivor.send();
      return (await survivor.replicator.status())[0];
    };
    survivor.network = ({ method }, apply) => (method === 'PUT' ? unreachable() : apply());
    expect(await statusAfterSending()).toMatchObject({ backlog: 1, isBackfilling: true });
    survivor.network = undefined;
    await fresh.set({ 'object-lock': undefined });
    expect(await statusAfterSending()).toMatchObject({
      failed: 1,
      isBackfilling: false,
      isUnconfirmed: true,
    });
    await fresh.set({ 'object-lock': '{}' });
    expect(await statusAfterSending()).toMatchObject({ backlog: 0, isUnconfirmed: false });
  });
});

test(
  'only the site that took a write tells of it, also if a third store sent it',
  { timeout: 60_000 },
  async () => {
    const events: string[] = [];
    const telling = (name: string): Partial<EngineOptions> => ({
      observers: [
        (ports) => {
          const observe = eventObserver({ ...ports, region: 'here', hasDestination: async () => true });
          const rules = [
            {
              id: 'all',
              prefix: '',
              suffix: '',
              arn: 'arn:s3d:sqs::hook:webhook',
              events: ['s3:ObjectCreated:*', 's3:ObjectRemoved:*'],
            },
          ];
          const settings = new Map([
            ['site', 'open'],
            ['notification', JSON.stringify(rules)],
          ] as const);
          return async (change) => {
            const { operations } = await observe({ ...change, bucket: { ...change.bucket, settings } });
            if (operations.length > 0) events.push(name);
            return { operations: [] };
          };
        },
      ],
    });
    const [[near, far], third] = await Promise.all([openPair(telling('near'), telling('far')), openSite()]);
    third.connect(near);
    await third.setRules({ deleteVersions: true });
    const versionId = await third.put('k', 'v');
    await third.putParts('parts', ['p']);
    await third.delete('parts');
    for (const site of [third, near]) await site.send();
    await third.delete('k', versionId);
    for (const site of [third, near]) await site.send();
    expect(await far.contents()).toEqual(['parts=(marker)', 'parts=p']);
    expect(events).toEqual(['near', 'near', 'near', 'near']);
  },
);

test('a paired bucket can be migrated into from any store but the other site', async () => {
  const [[near, far], third] = await Promise.all([openPair(), openSite()]);
  const bucket = await near.engine.headBucket(inBucket);
  const check = (source: Site): Promise<void> => {
    near.remotes.stores.set('old', { app: source.s3().app });
    return checkRouteToSource(near.context, bucket, { source: 'old' });
  };
  await check(third);
  await expect(check(far)).rejects.toThrow('looks the same as');
});

test('a new bucket of the config is paired and fenced at once, unless it serves a directory', async () => {
  const { context, engine, replicator } = await openSite();
  await context.state.batch({ conditions: [], operations: [pairRow.put(pairWith('fenced'))] });
  const configured = { owner: bobOwner, public: false };
  await ensureBucket(context, { ...configured, name: 'stored' });
  await ensureBucket(context, { ...configured, name: 'served', pathname: '/served' });
  const fenceOf = async (bucket: string): Promise<string | undefined> =>
    (await engine.headBucket({ ...inBucket, bucket })).settings.get('site');
  expect([await fenceOf('stored'), await fenceOf('served')]).toEqual(['fenced', undefined]);
  expect(await replicator.status()).toMatchObject([{ bucket: 'stored' }]);
});

test('a fenced site lets only the other site change objects', { timeout: 60_000 }, async () => {
  const [near, far] = await openPair();
  const { send } = far.s3();
  const version = `versionId=${await far.put('k', 'v')}`;
  await far.set({ acl: '[[0,0]]' });
  const started = await send({ method: 'POST', target: '/photos/u?uploads' });
  const upload = `uploadId=${textOf(await started.text(), 'UploadId')}`;
  const part = await send({ method: 'PUT', target: `/photos/u?${upload}&partNumber=1`, body: 'p' });
  const before = await far.history();

  async function* fencedMeanwhile(): AsyncGenerator<Uint8Array> {
    await far.set(Object.fromEntries(settingsOfPair(pairWith('fenced'), inBucket.bucket)));
    yield Buffer.from('v');
  }
  const headers = { host: 's3.test', 'content-length': '1', 'content-type': 'a/b' };
  const body = ReadableStream.from(fencedMeanwhile());
  const init = { method: 'PUT', headers, body, duplex: 'half' } as const;
  expect((await far.s3().app.request('https://s3.test/', init, { target: '/photos/k' })).status).toBe(503);

  const copy = { 'x-amz-copy-source': '/photos/k' };
  const field = (name: string): string => `--b\r\nContent-Disposition: form-data; name=${name}\r\n\r\nk\r\n`;
  const until = '<RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate>';
  const parts = `<Part><PartNumber>1</PartNumber><ETag>${part.headers.get('etag')}</ETag></Part>`;
  const changes: [line: string, body?: string, headers?: Readonly<Record<string, string>>][] = [
    ['PUT /k', 'v'],
    ['PUT /k', 'v', encodeReplica({ versionId: 'third', mtimeMs: 1 })],
    ['PUT /c', '', copy],
    [
      'POST ',
      `${field('"key"')}${field('"file"')}--b--\r\n`,
      { 'content-type': 'multipart/form-data; boundary=b' },
    ],
    ['POST /k?uploads'],
    [`PUT /u?${upload}&partNumber=2`, 'p'],
    [`PUT /u?${upload}&partNumber=2`, '', copy],
    [`POST /u?${upload}`, `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`],
    ['POST ?delete', '<Delete><Object><Key>k</Key></Object></Delete>'],
    ...['', `&${version}`].flatMap((id): typeof changes => [
      [`DELETE /k${id.replace('&', '?')}`],
      [`PUT /k?tagging${id}`, '<Tagging><TagSet></TagSet></Tagging>'],
      [`DELETE /k?tagging${id}`],
      [`PUT /k?acl${id}`, '', { 'x-amz-acl': 'public-read' }],
      [`PUT /k?retention${id}`, `<Retention><Mode>GOVERNANCE</Mode>${until}</Retention>`],
      [`PUT /k?legal-hold${id}`, '<LegalHold><Status>ON</Status></LegalHold>'],
    ]),
  ];
  for (const [line, text = '', more] of changes) {
    const [method = '', path] = line.split(' ');
    const digest = text.startsWith('<') ? { 'content-md5': hash('md5', text, 'base64') } : {};
    const request = { method, target: `/photos${path}`, body: text, headers: { ...digest, ...more } };
    expect([line, await statusOf(far, { ...request, as: path === '' ? null : alice })]).toEqual([line, 503]);
  }
  const forced = { method: 'DELETE', target: '/photos', headers: { 'x-minio-force-delete': 'true' } };
  expect(await statusOf(far, forced)).toBeGreaterThanOrEqual(400);
  expect(await far.history()).toEqual(before);

  for (const path of ['', '?versions', '/k', '/k?acl', '/k?tagging'])
    expect(await statusOf(far, { target: `/photos${path}` })).toBe(200);
  const closing = { method: 'PUT', target: '/photos?acl', headers: { 'x-amz-acl': 'private' } };
  expect(await statusOf(far, closing)).toBe(200);
  await near.putParts('n', ['parts']);
  await near.delete('n');
  await near.send();
  expect(await far.contents()).toEqual(['k=v', 'n=(marker)', 'n=parts']);
});
