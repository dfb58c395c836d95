import { describe, expect, test } from 'vitest';
import { createHarness, region } from '../../s3/testing/harness.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { Authorize, PutObjectRequest } from '../backend.ts';
import { refuse } from '../engine/context.ts';
import type { Engine } from '../engine/engine.ts';
import { once } from '../engine/testing/encrypted_objects.ts';
import { migrationUses } from './control.ts';
import {
  bucket,
  inBucket,
  listKeys,
  listVersions,
  openStores,
  put,
  read,
  write,
  type Stores,
} from './testing/stores.ts';

const versioned = { versioning: 'Enabled' };

test('refuses to migrate a bucket from itself', async () => {
  const { here, remotes, start } = await openStores();
  await here.createBucket({ ...write, region });
  remotes.stores.set('self', createHarness({ backend: here }));
  await expect(start({ remote: 'self' })).rejects.toThrow('leads to this store');
  await expect(start()).resolves.toMatchObject({ state: 'copying' });
});

async function refused(request: Promise<unknown>, code: string): Promise<void> {
  await expect(request).rejects.toMatchObject({ code });
}

function errorAnswer(status: number, code: string): Response {
  return new Response(`<Error><Code>${code}</Code><Message>No.</Message></Error>`, { status });
}

/** Uploads small parts, which only a foreign version may have. */
async function putParts(engine: Engine, key: string): Promise<void> {
  const { uploadId } = await engine.createMultipartUpload({ ...write, key });
  const upload = { ...inBucket, key, uploadId };
  const parts = [];
  for (const [at, content] of ['one', 'three', '!'].entries()) {
    const partNumber = at + 1;
    const { etag } = await engine.uploadPart({
      ...upload,
      partNumber,
      body: { stream: once(Buffer.from(content)) },
    });
    parts.push({ partNumber, etag });
  }
  await engine.completeMultipartUpload({
    ...upload,
    parts,
    foreign: { kind: 'import', versionId: 'null', mtimeMs: 1000 },
  });
}

async function report({ worker }: Stores): Promise<string[]> {
  return (await worker.control.report(bucket)).problems.map(({ key, message }) => `${key}: ${message}`);
}

function temporaryRows({ fixture }: Stores): Promise<Uint8Array[]> {
  return Array.fromAsync(fixture.state.listKeys('state', Buffer.from('migration:of:')));
}

/** Completes the migration, and takes the source away. */
async function complete(stores: Stores): Promise<void> {
  await stores.run();
  await stores.verify();
  expect(await report(stores)).toEqual([]);
  await stores.worker.control.finish(bucket);
  stores.remotes.stores.clear();
  await stores.run();
  expect(await temporaryRows(stores)).toEqual([]);
}

/** Runs `meanwhile` when the worker is about to send the batch that stores the first version. */
function beforeImport({ fixture }: Stores, meanwhile: () => Promise<unknown>): void {
  fixture.state.onBatch = async ({ operations }, apply) => {
    if (operations.some(({ table }) => table === 'versions')) {
      fixture.state.onBatch = (_, next) => next();
      await meanwhile();
    }
    return apply();
  };
}

describe.each(['directly', 'after a client has read it'])('a key that is copied %s', (way) => {
  test('keeps its metadata, tags, lock, encryption and parts', async () => {
    const stores = await openStores({ ...versioned, 'object-lock': '{}' });
    const { source, here } = stores;
    const attributes = {
      metadata: { system: { contentType: 'image/png' }, user: { by: 'me' } },
      tags: new Map([['a b', 'c']]),
      lock: { legalHold: true, retention: { mode: 'COMPLIANCE', untilMs: Date.UTC(2100, 0) } },
      storageClass: 'STANDARD_IA',
    } as const;
    const { versionId = '' } = await put(source, 'rich', { ...attributes, encryption: { type: 'AES256' } });
    await put(source, 'empty', { content: '' });
    await putParts(source, 'parts');
    await stores.start();
    const check = async (): Promise<void> => {
      await refused(here.deleteObject({ ...inBucket, key: 'rich', versionId }), 'AccessDenied');
      expect(await here.headObject({ ...inBucket, key: 'rich' })).toMatchObject(attributes);
      expect([await read(here, 'empty'), await read(here, 'parts')]).toEqual(['', 'onethree!']);
      expect(await listVersions(here)).toEqual(await listVersions(source));
    };
    if (way !== 'directly') await check();
    await complete(stores);
    await check();
    expect((await here.headObject({ ...inBucket, key: 'rich' })).encryption).toEqual({ type: 'AES256' });
    expect(await here.headObject({ ...inBucket, key: 'parts', partNumber: 2 })).toMatchObject({
      partsCount: 3,
      range: { start: 3, end: 7 },
    });
    expect(await stores.worker.control.status(bucket)).toMatchObject({
      state: 'finished',
      versions: 3,
      bytes: 13,
      checked: 3,
    });
  });

  test('keeps the order of equal times in a history longer than a page', async () => {
    const stores = await openStores(versioned);
    for (let sequence = 0; sequence < 70; sequence++) {
      const foreign = { kind: 'import', versionId: `v${sequence}`, mtimeMs: 5000, sequence } as const;
      await (sequence % 9 === 0
        ? stores.source.deleteObject({ ...inBucket, key: 'k', foreign })
        : put(stores.source, 'k', { foreign }));
    }
    await stores.start();
    const expected = await listVersions(stores.source);
    expect(await listVersions(stores.here, { maxKeys: way === 'directly' ? 1000 : 9 })).toEqual(expected);
    await complete(stores);
    expect(await listVersions(stores.here)).toEqual(expected);
  });

  test.each([{}, versioned])('stays deleted if that happens just before its batch (%o)', async (settings) => {
    const stores = await openStores(settings);
    const { versionId = 'null' } = await put(stores.source, 'k');
    await stores.start();
    if (way !== 'directly') await read(stores.here, 'k');
    beforeImport(stores, () => stores.here.deleteObject({ ...inBucket, key: 'k', versionId }));
    await complete(stores);
    expect((await listVersions(stores.here)).versions).toEqual([]);
    expect(stores.fixture.data.live.size).toBe(0);
  });
});

describe('clients', () => {
  test.each([
    [503, 'SlowDown'],
    [403, 'AccessDenied'],
    [404, 'NoSuchBucket'],
  ])('get 503 if the source answers %i %s', async (status, code) => {
    const stores = await openStores();
    const { here } = stores;
    await put(stores.source, 'old');
    await stores.start();
    await put(here, 'new');
    stores.remotes.intercept = async () => errorAnswer(status, code);
    await refused(read(here, 'old'), 'ServiceUnavailable');
    await refused(read(here, 'none'), 'ServiceUnavailable');
    await refused(listKeys(here), 'ServiceUnavailable');
    await refused(here.deleteObject({ ...inBucket, key: 'old' }), 'ServiceUnavailable');
    expect(await read(here, 'new')).toBe('new');
    await refused(stores.run(), code);
    expect((await stores.worker.control.status(bucket))?.error).toContain(code);
    stores.remotes.intercept = undefined;
    expect(await stores.run()).toMatchObject({ state: 'copied', error: undefined, problems: 0 });
  });

  test('get 503 if the remote leads to this store', async () => {
    const { here, remotes, start } = await openStores();
    await start();
    remotes.stores.set('old', createHarness({ backend: here }));
    await refused(read(here, 'k'), 'ServiceUnavailable');
  });

  test('are authorized by the tags at the source, and leave no rows for missing keys', async () => {
    const stores = await openStores();
    await put(stores.source, 'open', { tags: new Map([['public', 'yes']]) });
    await stores.start();
    const authorize: Authorize = (_, object) => {
      if (object?.tags?.has('public') !== true) refuse('AccessDenied', 'Access Denied');
    };
    await refused(stores.here.listObjects({ bucket, authorize, prefix: '', maxKeys: 9 }), 'AccessDenied');
    expect(stores.remotes.calls).toEqual([]);
    await refused(stores.here.headObject({ bucket, authorize, key: 'none' }), 'AccessDenied');
    expect(await temporaryRows(stores)).toEqual([]);
    expect(await stores.here.headObject({ bucket, authorize, key: 'open' })).toMatchObject({ sizeBytes: 4 });
  });

  test('get a full page after many deleted keys, and no emptied prefix', async () => {
    const { source, here, start } = await openStores();
    const keys = Array.from({ length: 40 }, (_, at) => `gone/${at}`);
    await Promise.all([...keys, 'kept/1'].map((key) => put(source, key)));
    await start();
    await here.deleteObjects(keys.map((key) => ({ ...inBucket, key })));
    expect(await here.listObjects({ ...inBucket, prefix: '', maxKeys: 1 })).toMatchObject({
      objects: [{ key: 'kept/1' }],
    });
    expect((await listKeys(here, { delimiter: '/' })).prefixes).toEqual(['kept/']);
  });

  test('can complete an upload on condition of the ETag at the source', async () => {
    const { source, here, start } = await openStores();
    const old = await put(source, 'k');
    await start();
    const { uploadId } = await here.createMultipartUpload({ ...write, key: 'k' });
    const upload = { ...inBucket, key: 'k', uploadId };
    const { etag } = await here.uploadPart({
      ...upload,
      partNumber: 1,
      body: { stream: once(Buffer.from('new')) },
    });
    await here.completeMultipartUpload({
      ...upload,
      parts: [{ partNumber: 1, etag }],
      preconditions: { ifMatch: [old.etag] },
    });
    expect(await read(here, 'k')).toBe('new');
  });

  test('get common prefixes from a source that ignores the delimiter', async () => {
    const { source, here, remotes, start } = await openStores();
    for (const key of ['a-1', 'a-2', 'b']) await put(source, key);
    await start();
    const { send } = createHarness({ backend: source });
    remotes.intercept = () => send({ target: `/${bucket}?versions` });
    expect(await listKeys(here, { delimiter: '-', maxKeys: 1 })).toEqual({ keys: ['b'], prefixes: ['a-'] });
  });

  test('read what exceeds the quota, but add nothing to it', async () => {
    const { source, here, start } = await openStores({ quota: '{"maxBytes":2}' });
    await put(source, 'large');
    await start();
    expect(await read(here, 'large')).toBe('large');
    await refused(put(here, 'k'), 'QuotaExceeded');
  });

  test('can neither delete the bucket nor list by tag', async () => {
    const { here, start } = await openStores();
    await start();
    await refused(here.deleteBucket(inBucket), 'BucketNotEmpty');
    await refused(
      here.listObjects({ ...inBucket, prefix: '', maxKeys: 9, tag: { key: 'a', value: 'b' } }),
      'InvalidBucketState',
    );
  });
});

describe('the worker', () => {
  test('needs one GET for a small object, and does nothing while paused', async () => {
    const { source, worker, remotes, start, run } = await openStores();
    await put(source, 'k');
    await start();
    await worker.control.pause(bucket);
    await run();
    expect(remotes.calls).toEqual([]);
    await worker.control.resume(bucket);
    await run();
    expect(remotes.calls.filter(({ key }) => key === 'k')).toHaveLength(1);
  });

  test('stores no bytes that differ from their ETag, and goes on after a damaged object', async () => {
    const stores = await openStores();
    for (const key of ['broken', 'good', 'wrong']) await put(stores.source, key);
    await putParts(stores.source, 'parts');
    await stores.start();
    stores.remotes.intercept = async ({ key }, apply) => {
      if (key === 'broken') return errorAnswer(500, 'InternalError');
      const answer = await apply();
      return ['wrong', 'parts'].includes(key)
        ? new Response((await answer.text()).toUpperCase(), answer)
        : answer;
    };
    expect(await stores.run()).toMatchObject({ state: 'copied', versions: 1, problems: 3 });
    expect((await report(stores)).join('\n')).toMatch(
      /^broken: .*InternalError.*\nparts: .*ETag.\nwrong: .*ETag.$/,
    );
    stores.remotes.intercept = undefined;
    await stores.verify();
    await complete(stores);
    expect(await read(stores.here, 'wrong')).toBe('wrong');
  });

  test('reads ranges where the source refuses a part, and aborts the upload that a crash has left', async () => {
    const stores = await openStores();
    const uploads = async (): Promise<string[]> =>
      (await stores.here.listMultipartUploads({ ...inBucket, prefix: '', maxUploads: 9 })).uploads.map(
        ({ key }) => key,
      );
    await putParts(stores.source, 'parts');
    await stores.start();
    await stores.here.createMultipartUpload({ ...write, key: 'own' });
    stores.remotes.intercept = async ({ query }, apply) =>
      query.get('partNumber') === '2' ? errorAnswer(416, 'InvalidPartNumber') : apply();
    beforeImport(stores, (): Promise<never> => {
      const fail = (): Promise<never> => Promise.reject(new UnavailableError('crashed'));
      stores.fixture.state.onBatch = fail;
      return fail();
    });
    await expect(stores.run()).rejects.toThrow('crashed');
    expect(await uploads()).toEqual(['own', 'parts']);
    stores.fixture.state.onBatch = (_, apply) => apply();
    await complete(stores);
    expect(await uploads()).toEqual(['own']);
    expect(await read(stores.here, 'parts')).toBe('onethree!');
    expect(await listVersions(stores.here)).toEqual(await listVersions(stores.source));
  });

  test('copies from SeaweedFS, which lists wrong ETags and applies If-Match to the current version', async () => {
    const stores = await openStores(versioned);
    await putParts(stores.source, 'k');
    await put(stores.source, 'k');
    await stores.start();
    stores.remotes.intercept = async ({ query, headers }, apply) => {
      if (query.get('versionId') === 'null' && 'if-match' in headers)
        return errorAnswer(412, 'PreconditionFailed');
      if (!query.has('versions')) return apply();
      const listing = (await (await apply()).text()).replace(/([0-9a-f]{32})-3/, '$1-7');
      return new Response(listing, { headers: { server: 'SeaweedFS' } });
    };
    await complete(stores);
    expect(await listVersions(stores.here)).toEqual(await listVersions(stores.source));
  });

  test('finds a key that the listing of versions omits, and stores an unknown class as STANDARD', async () => {
    const stores = await openStores();
    await put(stores.source, 'k');
    await stores.start();
    stores.remotes.intercept = async ({ key }, apply) =>
      key === ''
        ? new Response(
            (await (await apply()).text()).replace(/<Version>.*<\/Version>/, '').replace('STANDARD', 'WARM'),
          )
        : apply();
    await complete(stores);
    expect(await listVersions(stores.here)).toEqual(await listVersions(stores.source));
  });
});

describe('verification', () => {
  test.each([{}, versioned])(
    'reports and copies late writes, but hides nothing that was written here (%o)',
    async (settings) => {
      const stores = await openStores(settings);
      const { source, here, worker } = stores;
      for (const key of ['both', 'changed']) await put(source, key);
      await stores.start();
      await put(here, 'both', { content: 'ours' });
      await stores.run();
      await refused(worker.control.finish(bucket), 'InvalidBucketState');
      for (const key of ['added', 'changed', 'both']) await put(source, key, { content: 'late' });
      expect(await stores.verify()).toMatchObject({
        state: 'different',
        problems: settings === versioned ? 3 : 2,
      });
      await refused(worker.control.finish(bucket), 'InvalidBucketState');
      expect(await read(here, 'both')).toBe('ours');
      await put(here, 'both', { content: 'ours' });
      await stores.verify();
      await complete(stores);
      expect(await Promise.all(['added', 'changed', 'both'].map((key) => read(here, key)))).toEqual([
        'late',
        'late',
        'ours',
      ]);
    },
  );

  test('no longer counts when a client has found a late object', async () => {
    const { source, here, worker, start, run, verify } = await openStores();
    await start();
    await run();
    await verify();
    await put(source, 'late');
    await read(here, 'late');
    await expect(worker.control.finish(bucket)).rejects.toThrow('Verify it again');
  });

  test('reports what cannot be copied, which only consent gives up', async () => {
    const stores = await openStores(versioned);
    const { source, here, worker } = stores;
    await put(source, 'secret', { encryption: { type: 'customer', key: Buffer.alloc(32, 2) } });
    const { versionId = '' } = await put(source, 'vanished');
    await stores.start();
    await put(here, 'secret');
    await read(here, 'vanished');
    await source.deleteObject({ ...inBucket, key: 'vanished', versionId });
    await stores.run();
    expect(await stores.verify()).toMatchObject({ state: 'different', problems: 2 });
    await worker.control.finish(bucket, { acceptsProblems: true });
    await stores.run();
    expect((await listVersions(here)).versions).toMatchObject([{ key: 'secret' }]);
    expect((await report(stores)).join('\n')).toMatch(/^secret: .*\nvanished: .*deleted at the source/);
  });
});

describe('control', () => {
  test('takes an existing bucket only if it is empty and has the same owner', async () => {
    const { here, start } = await openStores();
    await here.createBucket({ ...write, region });
    await put(here, 'k');
    await expect(start()).rejects.toThrow('not empty');
    await here.deleteObject({ ...inBucket, key: 'k' });
    await expect(start({ owner: { id: '2', displayName: 'two' } })).rejects.toThrow('another account');
    await start();
    await expect(start()).rejects.toThrow('already');
  });

  test.each([true, false])('starts the lifecycle rules at the finish: %s', async (startsLifecycle) => {
    const { here, worker, start, run, verify } = await openStores();
    await start({ lifecycle: '[]' });
    await run();
    await verify();
    expect([...(await here.headBucket(inBucket)).settings.keys()]).toEqual(['migration']);
    await worker.control.finish(bucket, { startsLifecycle });
    expect([...(await here.headBucket(inBucket)).settings.keys()]).toEqual(
      startsLifecycle ? ['lifecycle'] : [],
    );
  });

  test('cancelling keeps what clients wrote, drops links and stops a running copy', async () => {
    const stores = await openStores();
    const { source, here, worker, fixture } = stores;
    for (const key of ['copying', 'replaced']) await put(source, key);
    await stores.start();
    await put(here, 'replaced', { content: 'ours' });
    expect(await migrationUses(fixture.state, 'old')).toHaveLength(1);
    beforeImport(stores, async () => {
      await put(source, 'linked');
      await read(here, 'linked');
      await worker.control.cancel(bucket);
    });
    await stores.run();
    await stores.run();
    expect((await listKeys(here)).keys).toEqual(['replaced']);
    expect([
      await temporaryRows(stores),
      await worker.control.list(),
      await migrationUses(fixture.state, 'old'),
    ]).toEqual([[], [], []]);
  });
});

describe('a request that the finish overtakes', () => {
  async function withDeletedKey(): Promise<Stores & { finish: () => Promise<unknown> }> {
    const stores = await openStores();
    for (const key of ['deleted', 'kept']) await put(stores.source, key);
    await stores.start();
    await stores.here.deleteObject({ ...inBucket, key: 'deleted' });
    const finish = async (): Promise<unknown> => {
      stores.remotes.intercept = (_, apply) => apply();
      await stores.run();
      await stores.verify();
      await stores.worker.control.finish(bucket);
      // This run cleans up.
      return stores.run();
    };
    return { ...stores, finish };
  }

  test.each(['answers', 'is gone'])('lists no deleted key if the source %s', async (source) => {
    const { here, remotes, finish } = await withDeletedKey();
    remotes.intercept = async (_, apply) => {
      await finish();
      return source === 'answers' ? apply() : errorAnswer(403, 'AccessDenied');
    };
    const page = await here.listObjects({ ...inBucket, prefix: '', maxKeys: 10, controlsAccess: () => true });
    expect(page.objects.map(({ key }) => key)).toEqual(['kept']);
  });

  test('reads its object', async () => {
    const { here, remotes, finish } = await withDeletedKey();
    remotes.intercept = (_, apply) => finish().then(() => apply());
    expect(await read(here, 'kept')).toBe('kept');
  });
});

test('listings have the metadata and tags of versions that have not arrived', async () => {
  const { source, here, start } = await openStores(versioned);
  const marks = (by: string): Pick<PutObjectRequest, 'metadata' | 'tags'> => ({
    metadata: { system: {}, user: { by } },
    tags: new Map([['by', by]]),
  });
  for (const key of ['a', 'b']) for (const by of ['old', 'new']) await put(source, key, marks(by));
  await start();
  const listing = { ...inBucket, maxKeys: 9, withDetails: true };
  const { objects } = await here.listObjects({ ...listing, prefix: 'a' });
  const { versions } = await here.listObjectVersions({ ...listing, prefix: 'b' });
  const found = [...objects, ...versions].map(({ details }) => ({
    metadata: details?.metadata,
    tags: details?.object.tags,
  }));
  expect(found).toMatchObject(['new', 'new', 'old'].map(marks));
});
