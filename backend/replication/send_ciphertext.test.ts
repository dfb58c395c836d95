import { hash, randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Credential } from '../../auth/credentials.ts';
import { alice, createHarness, type TestRequest } from '../../s3/testing/harness.ts';
import type { Ciphertext, HeadObjectRequest } from '../backend.ts';
import type { EngineOptions } from '../engine/engine.ts';
import { once } from '../engine/testing/encrypted_objects.ts';
import {
  ALGORITHM_HEADER,
  encodeSeal,
  KEY_CHECK_HEADER,
  keylessRead,
  SEAL_HEADER,
  TAKES_CIPHERTEXT_HEADER,
} from './ciphertext_protocol.ts';
import { encodeReplica } from './protocol.ts';
import { openFar, openRoute } from './testing/pair.ts';
import { inBucket, Site, writing } from './testing/site.ts';

const customerKey = randomBytes(32);
const encryption = { type: 'customer', key: customerKey } as const;

async function openSite(options: Partial<EngineOptions> = {}): Promise<Site> {
  const site = await Site.open(options);
  onTestFinished(() => site[Symbol.asyncDispose]());
  return site;
}

async function putParts(site: Site, key: string, contents: readonly string[]): Promise<void> {
  const checksum = { algorithm: 'SHA256' } as const;
  const { uploadId } = await site.engine.createMultipartUpload({ ...writing, key, encryption, checksum });
  const upload = { ...inBucket, key, uploadId, customerKey };
  const parts = [];
  for (const [at, content] of contents.entries()) {
    const [partNumber, body] = [2 * at + 1, { stream: once(Buffer.from(content)) }];
    parts.push({ partNumber, etag: (await site.engine.uploadPart({ ...upload, partNumber, body })).etag });
  }
  await site.engine.completeMultipartUpload({ ...upload, parts });
}

async function read(site: Site, key: string, more: Partial<HeadObjectRequest> = {}): Promise<object> {
  const request = { ...inBucket, key, customerKey, parts: { after: 0, max: 10 }, ...more };
  const { body, replicationStatus: _, lock: _lock, ...head } = await site.engine.getObject(request);
  return { ...head, body: hash('sha256', await buffer(body)) };
}

async function compareAll(site: Site): Promise<string[]> {
  const { differences } = await site.replicator.compare({ ...inBucket, mend: false, sampleShare: 1 });
  return differences.map(({ key, kind }) => `${key}: ${kind}`);
}

test.each(['none', 'zstd'] as const)(
  'with compression %s, the key reads the same at each site',
  async (algorithm) => {
    const near = await openSite({ compression: { algorithm } });
    const far = await openFar(near, 's3d');
    await near.setRules({});
    const more = { encryption, metadata: { system: { contentType: 'text/plain' }, user: { a: 'b' } } };
    // The table of the longest one follows its frames.
    const sizes = [0, 5, 300_000, 65 * 128 * 1024];
    for (const size of sizes) await near.put(`of ${size}`, 'plain'.repeat(size / 5), more);
    await putParts(near, 'parts', ['plain'.repeat(1024 ** 2), '']);
    const source = { ...inBucket, key: 'parts', customerKey };
    await near.engine.copyObject({ ...writing, key: 'copy', source, encryption });
    await near.send();
    expect(await near.backlog()).toBe(0);
    expect(await compareAll(near)).toEqual([]);
    expect(JSON.stringify(near.remotes.calls)).not.toContain(customerKey.toString('base64'));

    // A replica is passed on under the ID of the first site's content.
    const third = await openFar(far, 's3d');
    await far.setRules({});
    await far.compare({ mend: true });
    await far.send();
    for (const site of [far, third]) {
      for (const key of [...sizes.map((size) => `of ${size}`), 'parts', 'copy']) {
        expect(await read(site, key)).toEqual(await read(near, key));
        await expect(read(site, key, { customerKey: randomBytes(32) })).rejects.toThrow('did not match');
      }
      for (const asked of [{ partNumber: 1 }, { partNumber: 3 }, { range: { start: 131_000, end: 132_000 } }])
        expect(await read(site, 'parts', asked)).toEqual(await read(near, 'parts', asked));
    }
  },
);

test('later changes follow, and a comparison finds other bytes and mends a missing copy', async () => {
  const [near, far] = await openRoute('s3d');
  const versionId = await near.put('k', 'secret', { encryption });
  await near.send();
  await near.engine.updateObject({ ...inBucket, key: 'k', tags: new Map([['a', 'b']]) });
  await near.send();
  expect(await read(far, 'k')).toMatchObject({ tags: new Map([['a', 'b']]) });

  near.network = async ({ method, key }, apply) => {
    const answer = await apply();
    if (method !== 'GET' || key === '' || !answer.headers.has('etag')) return answer;
    const bytes = Buffer.from(await answer.arrayBuffer());
    return new Response(bytes.fill(0, bytes.length - 8), answer);
  };
  expect(await compareAll(near)).toEqual(['k: content']);
  near.network = undefined;

  await far.delete('k', versionId);
  await near.compare({ mend: true, force: true });
  await near.send();
  expect(await read(far, 'k')).toEqual(await read(near, 'k'));
});

test("the lock needs no client's key, and tags need none in a comparison", async () => {
  const site = await openSite();
  await site.put('k', 'secret', { encryption, lock: { legalHold: true } });
  const { send } = site.s3();
  for (const [query, status] of Object.entries({ tagging: 400, 'legal-hold': 200, acl: 400 }))
    expect((await send({ target: `/photos/k?${query}` })).status, query).toBe(status);
  const keyless = { 'x-s3d-keyless-read': '1' };
  expect((await send({ target: '/photos/k?tagging', headers: keyless })).status).toBe(200);
  const headers = { 'x-amz-acl': 'bucket-owner-full-control' };
  expect((await send({ method: 'PUT', target: '/photos/k?acl', headers })).status).toBe(200);
});

test('an earlier release is sent nothing, and gets the version after its upgrade', async () => {
  const [near, far] = await openRoute('s3d');
  near.network = async (_, apply) => {
    const answer = await apply();
    answer.headers.delete(TAKES_CIPHERTEXT_HEADER);
    return answer;
  };
  const versionId = await near.put('k', 'secret', { encryption });
  await near.put('k', 'newer');
  await near.send();
  expect(near.remotes.calls.filter(({ headers }) => KEY_CHECK_HEADER in headers)).toEqual([]);
  const [status] = await near.replicator.status();
  expect(status).toMatchObject({ backlog: 1, failed: 1, oldestAgeMs: 0 });
  expect(status?.failures[0]?.error).toContain('release 0.20');

  near.network = undefined;
  await near.send();
  expect(await near.backlog()).toBe(0);
  expect(await read(far, 'k', { versionId })).toEqual(await read(near, 'k', { versionId }));
  expect((await far.engine.headObject({ ...inBucket, key: 'k' })).versionId).not.toBe(versionId);
});

test.each([false, true])(
  'a block of SSE-C stops only replicas from outside a pair (paired: %s)',
  async (isPaired) => {
    const [near, far] = await openRoute('s3d');
    if (isPaired) await Promise.all([near.pair(far), far.pair(near)]);
    await far.set({ encryption: JSON.stringify({ blocked: 'SSE-C' }) });
    await near.put('k', 'secret', { encryption });
    await putParts(near, 'parts', ['secret']);
    await near.send();
    expect(await near.backlog()).toBe(isPaired ? 0 : 2);
  },
);

describe('a request with ciphertext', () => {
  const writer: Credential = {
    ...alice,
    accessKeyId: 'AKIAWRITER',
    admin: false,
    policy: [{ bucket: '*', actions: ['s3:PutObject', 's3:GetObject'] }],
  };
  const body = randomBytes(100 + 16);
  const key = { wrapped: randomBytes(60), boundTo: randomBytes(32) };
  const sealed = { frameBytes: 131_072, storedBytes: body.length, key };
  const checksum = { algorithm: 'CRC64NVME', type: 'FULL_OBJECT', value: 'AAAAAAAAAAA=' } as const;
  const seal = (more: Partial<Ciphertext>): Record<string, string> =>
    encodeSeal({ sizeBytes: 100, sealed, checksum, ...more });
  const version = { versionId: 'v1', mtimeMs: Date.UTC(2025, 0, 1) };
  const begins = {
    ...encodeReplica({ ...version, etag: 'e' }),
    [KEY_CHECK_HEADER]: randomBytes(32).toString('base64'),
    [ALGORITHM_HEADER]: 'AES256',
  };
  const headers = { ...begins, ...seal({}), 'content-md5': hash('md5', body, 'base64') };
  const without = (name: string): Record<string, string> =>
    Object.fromEntries(Object.entries(headers).filter(([other]) => other !== name));

  async function open(): Promise<(request: Partial<TestRequest>) => Promise<Response>> {
    const find = async (id: string): Promise<Credential | undefined> =>
      [alice, writer].find(({ accessKeyId }) => accessKeyId === id);
    const { send } = createHarness({ backend: (await openSite()).engine, credentials: { find } });
    return (request) => send({ method: 'PUT', target: '/photos/k', headers, body, ...request });
  }

  test('is refused if no key could read it', async () => {
    const send = await open();
    const lengths = Buffer.of(0, 0, 0, 115);
    const wrong = [
      ...Object.keys(headers).map(without),
      ...[
        encodeReplica(version),
        { [KEY_CHECK_HEADER]: 'AAAA' },
        { [SEAL_HEADER]: 'AAAA' },
        { 'content-md5': hash('md5', 'other', 'base64') },
        { 'x-amz-server-side-encryption': 'AES256' },
        { 'x-amz-copy-source': '/photos/other' },
        seal({ sizeBytes: 99 }),
        seal({ sizeBytes: -1 }),
        seal({ sizeBytes: 101, sealed: { ...sealed, storedBytes: 117 } }),
        seal({ checksum: { ...checksum, value: 'AAAA' } }),
        seal({ sealed: { frameBytes: 131_072, storedBytes: body.length }, sizeBytes: body.length }),
        seal({ sealed: { ...sealed, frameBytes: 0 } }),
        seal({ sealed: { ...sealed, key: { wrapped: key.wrapped } } }),
        seal({ sealed: { ...sealed, key: { ...key, wrapped: randomBytes(59) } } }),
        seal({ sealed: { ...sealed, key: { ...key, under: { id: 'k', fingerprint: randomBytes(8) } } } }),
        seal({ sealed: { ...sealed, table: { lengths } } }),
        seal({ sealed: { ...sealed, table: { storedBytes: 21 } } }),
      ].map((more) => ({ ...headers, ...more })),
    ];
    for (const [at, one] of wrong.entries())
      expect([400, 501], `request ${at}`).toContain((await send({ headers: one })).status);
    expect((await send({ method: 'HEAD', headers: {}, body: '' })).status).toBe(404);
    expect((await send({})).status).toBe(200);
  });

  test('needs the right to replicate, and a keyless read shows no checksum', async () => {
    const send = await open();
    expect((await send({ as: writer })).status).toBe(403);
    await send({});
    for (const method of ['HEAD', 'GET']) {
      const reading = { method, body: '', headers: { ...keylessRead, 'x-amz-checksum-mode': 'ENABLED' } };
      expect((await send({ ...reading, as: writer })).status).toBe(400);
      expect((await send({ ...reading, headers: {} })).status).toBe(400);
      const answer = await send(reading);
      await answer.arrayBuffer();
      expect([answer.status, answer.headers.get('x-amz-checksum-crc64nvme')]).toEqual([200, null]);
    }
  });

  test('adds a part only to an upload that was begun for it', async () => {
    const send = await open();
    const begin = async (sent: Record<string, string>): Promise<string> => {
      const answer = await send({ method: 'POST', target: '/photos/k?uploads', headers: sent, body: '' });
      return `/photos/k?partNumber=1&uploadId=${/<UploadId>([^<]+)/.exec(await answer.text())![1]!}`;
    };
    const otherKey = { ...begins, [KEY_CHECK_HEADER]: randomBytes(32).toString('base64') };
    const otherChecksum = { ...begins, 'x-amz-checksum-algorithm': 'SHA256' };
    for (const sent of [{}, encodeReplica(version), otherKey, otherChecksum])
      expect((await send({ target: await begin(sent) })).status).toBe(400);
    const target = await begin(begins);
    expect((await send({ target, as: writer })).status).toBe(403);
    expect((await send({ target, headers: {} })).status).toBe(400);
    expect((await send({ target })).status).toBe(200);
  });
});
