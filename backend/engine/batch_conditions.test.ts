import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  alice,
  anyone,
  bob,
  bodyOf,
  bytesOf,
  get,
  newBucket,
  put,
  refusal,
  region,
  startUpload,
  uploadParts,
} from '../../tests/contract/requests.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { Authorize, VersionSummary } from '../backend.ts';
import { BackendError } from '../errors.ts';
import type { Engine } from './engine.ts';
import { openFixture, type Fixture } from './testing/fixture.ts';

/*
 * Each change of the engine is one batch, whose conditions require that the rows that were read are unchanged. In these
 * tests, another gateway changes one of these rows after it was read and before the batch is applied. Each test fails
 * if the batch lacks the condition on that row.
 */

const nowMs = 2_000_000_000_000;
let fixture: Fixture;
let engine: Engine;
let rival: Engine;

beforeEach(async () => {
  fixture = await openFixture({ clock: () => nowMs });
  engine = fixture.engine;
  rival = await fixture.another();
});
afterEach(() => fixture.close());

/** Runs `work` after the next change has read its rows and before its batch is applied. */
function beforeNextBatch(work: () => Promise<unknown>): void {
  fixture.state.onBatch = async (_batch, apply) => {
    fixture.state.onBatch = (_again, applyAgain) => applyAgain();
    await work();
    await apply();
  };
}

async function read(where: { bucket: string; key: string }, versionId: string): Promise<string> {
  return (await bytesOf(await engine.getObject({ ...where, versionId, authorize: anyone }))).toString();
}

async function versionsOf(bucket: string): Promise<readonly VersionSummary[]> {
  const request = { bucket, prefix: '', maxKeys: 1000, authorize: anyone };
  return (await engine.listObjectVersions(request)).versions;
}

describe('while another gateway changes the versions of a key,', () => {
  const where = { bucket: 'versioned', key: 'k', authorize: anyone };

  /** Stores versions of the key and returns their IDs, oldest first. */
  async function write(...contents: readonly string[]): Promise<string[]> {
    const ids: string[] = [];
    for (const content of contents) ids.push((await put(engine, where, content)).versionId ?? '');
    return ids;
  }

  beforeEach(async () => {
    const settings = new Map([
      ['versioning', 'Enabled'],
      ['object-lock', '{}'],
    ] as const);
    await engine.createBucket({ bucket: where.bucket, owner: alice, region, settings });
  });

  it('the removal of the newest version does not bring back a version that was removed too', async () => {
    const [first = '', second = '', third = ''] = await write('1', '2', '3');
    beforeNextBatch(() => rival.deleteObject({ ...where, versionId: second }));
    await engine.deleteObject({ ...where, versionId: third });
    expect((await get(engine, where)).toString()).toBe('1');
    expect((await versionsOf(where.bucket)).map(({ versionId }) => versionId)).toEqual([first]);
  });

  it('the removal of the newest version does not hide a newer one', async () => {
    const [, second = ''] = await write('1', '2');
    beforeNextBatch(() => put(rival, where, '3'));
    await engine.deleteObject({ ...where, versionId: second });
    expect((await get(engine, where)).toString()).toBe('3');
  });

  it('the removal of a version respects a legal hold that was set meanwhile', async () => {
    const [first = ''] = await write('1', '2');
    beforeNextBatch(() => rival.updateObject({ ...where, versionId: first, legalHold: true }));
    await refusal(engine.deleteObject({ ...where, versionId: first }), 'AccessDenied');
    expect(await read(where, first)).toBe('1');
  });

  it('new tags of an older version do not lift a legal hold that was set meanwhile', async () => {
    const [first = ''] = await write('1', '2');
    beforeNextBatch(() => rival.updateObject({ ...where, versionId: first, legalHold: true }));
    await engine.updateObject({ ...where, versionId: first, tags: new Map([['a', 'b']]) });
    await refusal(engine.deleteObject({ ...where, versionId: first }), 'AccessDenied');
  });

  it('new tags do not replace a version that was written meanwhile', async () => {
    await write('1');
    beforeNextBatch(() => put(rival, where, '2'));
    await engine.updateObject({ ...where, tags: new Map([['a', 'b']]) });
    expect((await get(engine, where)).toString()).toBe('2');
  });

  it('a new version does not overwrite one that was written and hidden meanwhile', async () => {
    let hidden = '';
    beforeNextBatch(async () => {
      hidden = (await put(rival, where, 'hidden')).versionId ?? '';
      await rival.deleteObject(where);
    });
    await write('new');
    expect((await get(engine, where)).toString()).toBe('new');
    expect(await read(where, hidden)).toBe('hidden');
    expect((await versionsOf(where.bucket)).map(({ isLatest }) => isLatest)).toEqual([true, false, false]);
  });
});

describe('while another gateway changes the bucket,', () => {
  const settingsOf = async (bucket: string) =>
    (await engine.headBucket({ bucket, authorize: anyone })).settings;

  it('a new setting does not undo one that was made meanwhile', async () => {
    const bucket = await newBucket(engine);
    const change = (by: Engine, settings: Record<string, string>): Promise<void> =>
      by.updateBucketSettings({ bucket, authorize: anyone, change: () => settings });
    beforeNextBatch(() => change(rival, { versioning: 'Enabled' }));
    await change(engine, { cors: '[]' });
    expect(Object.fromEntries(await settingsOf(bucket))).toEqual({ versioning: 'Enabled', cors: '[]' });
  });

  it('a deletion does not hit the bucket that somebody else made under the same name', async () => {
    const bucket = await newBucket(engine);
    beforeNextBatch(async () => {
      await rival.deleteBucket({ bucket, authorize: anyone });
      await rival.createBucket({ bucket, owner: bob, region });
    });
    const owners: string[] = [];
    const authorize = ({ owner }: { owner: { id: string } }): void => {
      owners.push(owner.id);
      if (owner.id !== alice.id) throw new Error('the bucket of somebody else');
    };
    await expect(engine.deleteBucket({ bucket, authorize })).rejects.toThrow('somebody else');
    expect((await engine.headBucket({ bucket, authorize: anyone })).owner).toEqual(bob);
  });

  it('a deletion does not take versions that were written and hidden meanwhile', async () => {
    const bucket = await newBucket(engine);
    const change = () => ({ versioning: 'Enabled' });
    await engine.updateBucketSettings({ bucket, authorize: anyone, change });
    beforeNextBatch(async () => {
      await put(rival, { bucket, key: 'k' }, 'hidden');
      await rival.deleteObject({ bucket, key: 'k', authorize: anyone });
    });
    await refusal(engine.deleteBucket({ bucket, authorize: anyone }), 'BucketNotEmpty');
    expect(await versionsOf(bucket)).toHaveLength(2);
  });

  it('the cleanup of a deleted bucket does not end uploads to a new bucket of its name', async () => {
    const bucket = await newBucket(engine);
    fixture.state.onBatch = async (_batch, apply) => {
      await apply();
      fixture.state.onBatch = () => Promise.reject(new UnavailableError('the gateway is gone'));
    };
    const ended = await startUpload(engine, { bucket, key: 'k' }).catch(() => undefined);
    expect(ended).toBeDefined();
    fixture.state.onBatch = async (_batch, apply) => {
      await apply();
      fixture.state.onBatch = () => Promise.reject(new UnavailableError('the gateway is gone'));
    };
    await engine.deleteBucket({ bucket, authorize: anyone });
    fixture.state.onBatch = (_batch, apply) => apply();
    await rival.createBucket({ bucket, owner: alice, region });
    const upload = await startUpload(rival, { bucket, key: 'k' });
    const parts = await uploadParts(rival, upload, ['part']);
    await engine.collectGarbage();
    await rival.completeMultipartUpload({ ...upload, parts });
    expect((await get(engine, upload)).toString()).toBe('part');
  });
});

describe('what is stored after a policy was removed', () => {
  const secret = 'secret';
  const byPolicy: Authorize = ({ settings }) => {
    if (!settings.has('policy')) throw new BackendError('AccessDenied', 'no policy');
  };

  /** Returns a bucket whose policy is removed, and in which the secret is stored, before the next read of `table`. */
  async function bucketThatCloses(table: 'objects' | 'versions'): Promise<string> {
    const bucket = await newBucket(engine);
    const change = (settings: Record<string, string | undefined>): Promise<void> =>
      rival.updateBucketSettings({ bucket, authorize: anyone, change: () => settings });
    await change({ policy: 'anybody may read', versioning: 'Enabled' });
    await put(rival, { bucket, key: 'k' }, 'public');
    const close = async (read: { readonly table: string }): Promise<void> => {
      if (read.table !== table) return;
      fixture.state.onGet = () => Promise.resolve();
      fixture.state.onScan = () => undefined;
      await change({ policy: undefined });
      await put(rival, { bucket, key: 'k' }, secret);
    };
    fixture.state.onGet = (read) => close({ table: read });
    fixture.state.onScan = close;
    return bucket;
  }

  it('is not shown by a read that was allowed by that policy', async () => {
    const where = async (table: 'objects' | 'versions') => ({
      bucket: await bucketThatCloses(table),
      authorize: byPolicy,
    });
    await refusal(engine.getObject({ ...(await where('objects')), key: 'k' }), 'AccessDenied');
    await refusal(engine.headObject({ ...(await where('objects')), key: 'k' }), 'AccessDenied');
    const page = { prefix: '', maxKeys: 10 };
    await refusal(engine.listObjects({ ...(await where('objects')), ...page }), 'AccessDenied');
    await refusal(engine.listObjectVersions({ ...(await where('versions')), ...page }), 'AccessDenied');
  });

  it('needs no second look for callers who could change the policy', async () => {
    const bucket = await newBucket(engine);
    await put(engine, { bucket, key: 'k' }, 'x');
    const reads = async (controls: boolean): Promise<number> => {
      let count = 0;
      fixture.state.onGet = (table) => {
        if (table === 'buckets') count += 1;
        return Promise.resolve();
      };
      await engine.headObject({ bucket, key: 'k', authorize: anyone, controlsAccess: () => controls });
      return count;
    };
    expect([await reads(true), await reads(false)]).toEqual([1, 2]);
  });
});

describe('a multipart upload', () => {
  it('does not replace an object that was written meanwhile, if it may only create one', async () => {
    const where = { bucket: await newBucket(engine), key: 'k' };
    const upload = await startUpload(engine, where);
    const parts = await uploadParts(engine, upload, ['part']);
    beforeNextBatch(() => put(rival, where, 'object'));
    await refusal(
      engine.completeMultipartUpload({ ...upload, parts, preconditions: { ifNoneMatch: ['*'] } }),
      'PreconditionFailed',
    );
    expect((await get(engine, where)).toString()).toBe('object');
  });

  it('takes no part whose content the data store no longer vouches for', async () => {
    const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
    const epoch = new Uint8Array(Buffer.from('epoch/1'));
    fixture.data.afterWrite = (written) => ({
      ...written,
      conditions: [{ table: 'state', key: epoch, exists: true }],
    });
    await refusal(engine.uploadPart({ ...upload, partNumber: 1, body: bodyOf('x') }), 'ServiceUnavailable');
    await fixture.state.set('state', epoch, epoch);
    const parts = await uploadParts(engine, upload, ['x']);
    await engine.completeMultipartUpload({ ...upload, parts });
    expect((await get(engine, upload)).toString()).toBe('x');
  });

  it('frees the content of both parts that were sent under one number at the same time, except for the last', async () => {
    const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
    beforeNextBatch(() => uploadParts(rival, upload, ['first']));
    const parts = await uploadParts(engine, upload, ['second']);
    await engine.completeMultipartUpload({ ...upload, parts });
    const later = await fixture.another({ clock: () => nowMs + 1000, garbageLeaseMs: 1 });
    fixture.state.timeMs = () => nowMs + 1000;
    await expect.poll(() => later.collectGarbage().then(() => fixture.data.live.size)).toBe(1);
    expect((await get(engine, upload)).toString()).toBe('second');
  });
});
