import { describe, expect, it } from 'vitest';
import { given } from '../../../base/given.ts';
import { QuotaObserver } from '../../quotas/quota_observer.ts';
import { noteBackup } from '../../state/backup_rows.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import { authorize, bucket, get, metadata, once, owner, put } from '../testing/encrypted_objects.ts';
import { openFixture } from '../testing/fixture.ts';
import { hourMs, named, openUndoStore, partBytes } from '../testing/undo_store.ts';

const dayMs = 24 * hourMs;
const inBucket = { bucket, authorize };

/** Returns a store whose object `a` was deleted after the moment. */
async function deleted(options: Parameters<typeof openUndoStore>[0] = {}, windowMs?: number) {
  const store = await openUndoStore(options);
  await store.engine.undo.setWindow(bucket, windowMs);
  const content = await store.write('a');
  const moment = store.pass();
  await store.remove('a');
  store.pass();
  const status = async () => (await store.engine.undo.status(bucket)).buckets.at(-1)!;
  return { ...store, content, moment, status };
}

describe('a store from an earlier release', () => {
  it('shares and keeps nothing until it is told to, and all its processes can', async () => {
    let isUpgraded = false;
    const requireFormat = async (version: number) => {
      if (version === 16 && !isUpgraded) throw new Error('upgrade first');
    };
    const { engine, data, close } = await openFixture({ requireFormat, gcDelayMs: hourMs });
    await using _ = { [Symbol.asyncDispose]: close };
    await engine.createBucket({ bucket, owner, region: 'r' });
    await put(engine, 'a', Buffer.alloc(200_000));
    await engine.copyObject({ ...named('b'), owner, source: named('a') });
    await expect(engine.undo.start({ bucket, toMs: Date.now() })).rejects.toThrow('s3d admin undo enable');
    await expect(engine.undo.enable()).rejects.toThrow('upgrade first');
    isUpgraded = true;
    const beforeMs = Date.now() - 1;
    await engine.undo.enable();
    await engine.copyObject({ ...named('c'), owner, source: named('a') });
    expect(data.live.size).toBe(2);
    await expect(engine.undo.preview({ bucket, toMs: beforeMs })).rejects.toThrow('can go back only to');
  });
});

describe('a window', () => {
  it('is the delay by default, after which the space returns at once', async () => {
    const store = await deleted();
    await store.collect(hourMs - 5000);
    expect(await store.status()).toMatchObject({
      windowMs: hourMs,
      isDefault: true,
      versions: 1,
      bytes: 200_000,
    });
    await store.collect(5000);
    expect([store.data.live.size, (await store.status()).backToMs]).toEqual([0, store.moment + 500]);
    await expect(store.undo(store.moment)).rejects.toThrow('can go back only to');
  });

  it.each(['wall clock', "store's time"])('does not end by the %s alone', async (clock) => {
    const store = await deleted({}, dayMs);
    const nowMs = store.pass(0);
    store.state.timeMs = () => nowMs + (clock === 'wall clock' ? 0 : 9 * dayMs);
    await store.collect(clock === 'wall clock' ? 9 * dayMs : 0);
    expect(await store.status()).toMatchObject({ versions: 1 });
  });

  it('does not end while deletion is halted', async () => {
    const store = await deleted();
    await store.state.set('state', auditHaltedKey, Buffer.from('restored'));
    await store.collect();
    expect(await store.status()).toMatchObject({ versions: 1 });
  });

  it('yields its oldest part to scarce space by default', async () => {
    let isScarce = false;
    const store = await deleted({ isSpaceScarce: async () => isScarce });
    await store.write('b');
    const later = store.pass(hourMs / 2);
    await store.remove('b');
    store.pass(60_000);
    isScarce = true;
    await store.engine.collectGarbage();
    expect([store.data.live.size, (await store.status()).backToMs]).toEqual([1, store.moment + 500]);
    expect(await store.undo(later)).toMatchObject({ counts: { restored: 1 } });
  });

  it('holds against scarce space if the operator has set it', async () => {
    const store = await deleted({ isSpaceScarce: async () => true }, dayMs);
    await store.collect();
    expect(await store.undo(store.moment)).toMatchObject({ counts: { restored: 1, failed: 0 } });
  });

  it('outlasts the deletion of its bucket', async () => {
    const store = await deleted({}, 7 * dayMs);
    await store.engine.deleteBucket(inBucket);
    await store.collect(6 * dayMs);
    await store.undo(store.moment);
    expect((await get(store.engine, 'a')).equals(store.content)).toBe(true);
    expect(await store.status()).toMatchObject({ windowMs: 7 * dayMs, deletedMs: undefined });
  });

  it.each(['is made longer', 'is needed by a job'])('keeps what %s while it is being swept', async (what) => {
    const store = await deleted();
    store.pass(2 * hourMs);
    store.state.onBatch = async (batch, apply) => {
      if (!batch.operations.some(({ key }) => Buffer.from(key).includes('undo:entry:'))) return apply();
      store.state.onBatch = (_, next) => next();
      const { undo } = store.engine;
      await (what === 'is made longer'
        ? undo.setWindow(bucket, dayMs)
        : undo.start({ bucket, toMs: store.moment }));
      return apply();
    };
    await store.collect();
    expect(await store.status()).toMatchObject({ versions: 1 });
  });

  it('begins anew after it was off', async () => {
    const store = await deleted();
    await store.engine.undo.setWindow(bucket, 0);
    await store.engine.undo.setWindow(bucket, dayMs);
    await expect(store.undo(store.moment)).rejects.toThrow('can go back only to');
  });
});

describe('an undo', () => {
  it('brings back more objects than fit into a page, with their times and tags', async () => {
    const store = await openUndoStore();
    const keys = Array.from({ length: 1300 }, (_, at) => `k${at}`);
    const tags = new Map([['a', 'b']]);
    const write = (key: string) =>
      store.engine.putObject({
        ...named(key),
        owner,
        metadata,
        tags,
        body: { stream: once(Buffer.from(key)) },
      });
    await Promise.all(keys.map(write));
    const [before, moment] = [await store.engine.headObject(named('k999')), store.pass()];
    await store.engine.deleteObjects(keys.map(named));
    store.pass();
    expect(await store.undo(moment)).toMatchObject({ state: 'finished', counts: { restored: 1300 } });
    expect(await store.engine.headObject(named('k999'))).toEqual(before);
    expect(await store.rows('engine:tags:')).toHaveLength(1300);
  });

  it('removes the delete markers of a versioned bucket, and so keeps IDs and times', async () => {
    const store = await openUndoStore();
    await store.engine.updateBucketSettings({ ...inBucket, change: () => ({ versioning: 'Enabled' }) });
    await store.write('a');
    const [before, moment] = [await store.engine.headObject(named('a')), store.pass()];
    await store.remove('a');
    store.pass();
    await store.undo(moment);
    expect(await store.engine.headObject(named('a'))).toEqual(before);
  });

  it('is taken back without what clients have written since', async () => {
    const store = await deleted();
    const before = store.pass();
    await store.undo(store.moment);
    store.pass();
    const content = await store.write('a');
    store.pass();
    await store.undo(before);
    expect((await get(store.engine, 'a')).equals(content)).toBe(true);
  });

  it('says what has lost its bytes, and does not bring that back', async () => {
    const store = await deleted();
    for (const locator of store.data.live) await store.data.remove(Buffer.from(locator, 'hex'));
    const job = await store.undo(store.moment);
    expect(job).toMatchObject({
      counts: { restored: 0, failed: 1 },
      problems: [expect.stringContaining('missing')],
    });
    expect(await store.keys()).toEqual([]);
  });

  it('counts for quotas', async () => {
    const store = await deleted({ observers: [(ports) => new QuotaObserver(ports).observe] });
    await store.engine.updateBucketSettings({ ...inBucket, change: () => ({ quota: '{"maxBytes":1000}' }) });
    expect((await store.undo(store.moment)).problems).toEqual([expect.stringContaining('quota')]);
  });

  it('names a later moment if the deleted objects are younger than the given one', async () => {
    const store = await deleted();
    const { counts, youngerMs } = await store.engine.undo.preview({ bucket, toMs: store.moment - hourMs });
    expect(counts.restored).toBe(0);
    expect(await store.undo(youngerMs!)).toMatchObject({ counts: { restored: 1 } });
  });

  it('names a moment that it accepts, also if a migrated object is older than its bucket', async () => {
    const store = await openUndoStore();
    const inOther = { bucket: 'moved', authorize };
    const mtimeMs = store.pass(60_000);
    await store.engine.createBucket({ bucket: 'moved', owner, region: 'eu-test-1' });
    await store.engine.putObject({
      ...{ ...inOther, key: 'a', owner, metadata, body: { stream: once(Buffer.from('old')) } },
      foreign: { kind: 'import', versionId: 'null', mtimeMs },
    });
    store.pass();
    await store.engine.deleteObject({ ...inOther, key: 'a' });
    store.pass();
    const preview = (toMs: number) => store.engine.undo.preview({ bucket: 'moved', toMs });

    for (const toMs of [mtimeMs - 1000, mtimeMs + 1000]) {
      expect(await preview(toMs)).toMatchObject({ counts: { restored: 0 }, youngerMs: mtimeMs + 30_000 });
    }
    await store.engine.undo.start({ bucket: 'moved', toMs: mtimeMs + 30_000 });
    await store.engine.undo.runNow();
    expect(await store.engine.undo.lastJob('moved')).toMatchObject({ counts: { restored: 1 } });
  });

  it('can be cancelled, and no second one starts before that', async () => {
    const store = await deleted();
    const { undo } = store.engine;
    await undo.start({ bucket, toMs: store.moment });
    await expect(undo.start({ bucket, toMs: store.moment })).rejects.toThrow('still running');
    await expect(undo.setWindow(bucket, 0)).rejects.toThrow('still running');
    await undo.cancel(bucket);
    await undo.runNow();
    expect(await store.keys()).toEqual([]);
  });

  it("gives nothing to a new owner of the bucket's name", async () => {
    const store = await deleted();
    await store.engine.deleteBucket(inBucket);
    await store.engine.createBucket({ bucket, owner: { id: '2', displayName: 'two' }, region: 'r' });
    await expect(store.undo(store.moment)).rejects.toThrow('belongs to another account');
    expect(await store.engine.undo.kept({ bucket, prefix: '', limit: 9 })).toMatchObject({ versions: [] });
    await store.undo(store.moment, { into: 'saved' });
    expect([await store.keys(), await store.keys('saved')]).toEqual([[], ['a']]);
    expect(await store.engine.headBucket({ bucket: 'saved', authorize })).toMatchObject({ owner });
  });

  it.each([
    ['the bucket as it was', 'public', {}],
    ['a copy', undefined, { into: 'copy' }],
    ['a new bucket with other rules of access', undefined, {}],
  ])('gives an object in %s the ACL %s', async (where, acl, request: { into?: string }) => {
    const store = await openUndoStore();
    const { engine } = store;
    await engine.updateBucketSettings({
      ...inBucket,
      change: () => ({ 'public-access-block': 'IgnorePublicAcls' }),
    });
    await store.write('a');
    await engine.updateObjectAcl({ ...named('a'), change: () => 'public' });
    const moment = store.pass();
    await store.remove('a');
    await engine.deleteBucket(inBucket);
    if (where.includes('other rules')) await engine.createBucket({ bucket, owner, region: 'r' });
    await store.undo(moment, request);
    const seen: unknown[] = [];
    await engine.headObject({
      bucket: request.into ?? bucket,
      key: 'a',
      authorize: (_, object) => void seen.push(object?.acl),
    });
    expect(seen).toEqual([acl]);
  });

  it('is refused at a fenced site', async () => {
    const store = await deleted();
    await store.engine.updateBucketSettings({ ...inBucket, change: () => ({ site: 'fenced' }) });
    await expect(store.undo(store.moment)).rejects.toThrow('takes no writes');
  });
});

describe('erasing a key', () => {
  it('frees all its versions within seconds, and leaves other keys alone', async () => {
    const store = await deleted({}, dayMs);
    for (const key of ['a', 'a\0', 'ab']) await store.write(key);
    for (const key of ['a\0', 'ab']) await store.remove(key);
    expect(await store.engine.undo.erase({ bucket, key: 'a' })).toMatchObject({
      versions: 1,
      kept: 1,
      copies: [],
    });
    await store.collect(11_000);
    expect([store.data.live.size, (await store.status()).versions]).toEqual([2, 2]);
  });

  it('names the copies and the original that still have its bytes', async () => {
    const store = await openUndoStore();
    await store.write('a');
    await store.copy('a', 'b');
    await store.copy('b', 'c');
    await store.remove('c');
    const remaining = async (key: string) =>
      (await store.engine.undo.erase({ bucket, key })).copies.map((copy) => copy.key).sort();
    expect([await remaining('b'), await remaining('a'), await remaining('c')]).toEqual([
      ['a', 'c'],
      ['c'],
      [],
    ]);
  });

  it('deletes nothing if a version is locked', async () => {
    const store = await openUndoStore();
    const settings = { versioning: 'Enabled', 'object-lock': '{}' };
    await store.engine.updateBucketSettings({ ...inBucket, change: () => settings });
    await store.write('a');
    await store.engine.updateObject({ ...named('a'), legalHold: true });
    await store.write('a');
    await expect(store.engine.undo.erase({ bucket, key: 'a' })).rejects.toMatchObject({
      code: 'InvalidRequest',
    });
    expect(
      (await store.engine.listObjectVersions({ ...inBucket, prefix: '', maxKeys: 9 })).versions,
    ).toHaveLength(2);
  });
});

describe('an undo beside other features', () => {
  it.each([0, 1])(
    'is not misled by a replica that is dated %i ms after the deleted version',
    async (laterMs) => {
      const store = await openUndoStore();
      const { engine } = store;
      await engine.updateBucketSettings({ ...inBucket, change: () => ({ versioning: 'Enabled' }) });
      const content = await store.write('a');
      const { versionId = '', lastModifiedMs, etag } = await engine.headObject(named('a'));
      const moment = store.pass();
      await engine.deleteObject({ ...named('a'), versionId });
      const foreign = { kind: 'replica', versionId, mtimeMs: lastModifiedMs + laterMs, etag } as const;
      await engine.putObject({
        ...named('a'),
        owner,
        metadata,
        foreign,
        body: { stream: once(Buffer.from('other')) },
      });
      store.pass();
      await store.undo(moment);
      await store.collect();
      expect((await get(engine, 'a')).equals(content)).toBe(true);
    },
  );

  it('leaves an object that was renamed onto the key', async () => {
    const { store, moment } = await undone();
    await store.write('b');
    await store.engine.renameObject({ ...named('a'), source: { key: 'b' }, authorizeBucket: authorize });
    store.pass();
    await store.undo(moment, { takesBack: true });
    expect(await store.keys()).toEqual(['a']);
  });

  it('removes what an earlier one has brought back only on request', async () => {
    const { store, moment } = await undone();
    await store.undo(moment);
    expect(await store.keys()).toEqual(['a']);
    await store.undo(moment, { takesBack: true });
    expect(await store.keys()).toEqual([]);
  });

  it('counts as a change for a client that has cached what was undone', async () => {
    const store = await openUndoStore();
    const since = (ifModifiedSinceMs?: number) =>
      store.engine.headObject({ ...named('a'), preconditions: given({ ifModifiedSinceMs }) });
    await store.write('a');
    const moment = store.pass();
    await store.write('a');
    const cached = await since();
    await store.undo(moment);
    const back = await since(cached.lastModifiedMs);
    await expect(since(back.lastModifiedMs)).rejects.toMatchObject({ code: 'NotModified' });
  });

  it('does not bring back an object whose last part is gone', async () => {
    const store = await openUndoStore();
    await store.writeParts('a');
    const last = [...store.data.live].at(-1)!;
    const moment = store.pass();
    const content = await store.write('a');
    await store.data.remove(Buffer.from(last, 'hex'));
    expect((await store.undo(moment)).counts).toMatchObject({ reverted: 0, failed: 1 });
    expect((await get(store.engine, 'a')).equals(content)).toBe(true);
  });

  it("gives a bucket that was created again the operator's window, and lets the old one be shortened", async () => {
    const store = await openUndoStore();
    const { engine } = store;
    await engine.undo.setWindow(bucket, 7 * dayMs);
    await store.write('a');
    const moment = store.pass();
    await store.write('b');
    for (const key of 'ab') await store.remove(key);
    await engine.deleteBucket(inBucket);
    await engine.createBucket({ bucket, owner, region: 'eu-test-1' });
    await store.undo(moment);
    await engine.undo.setWindow(bucket, 0, { ofDeleted: true });
    await store.collect();
    expect((await engine.undo.status(bucket)).buckets).toMatchObject([{ windowMs: 7 * dayMs }]);
    expect(store.data.live.size).toBe(1);
  });

  it('does not let renames push deleted objects out of the hold for a backup', async () => {
    const store = await openUndoStore({ keepForBackupBytes: async () => 500_000 });
    for (const key of ['needed', '0']) await store.write(key);
    await noteBackup(store.state, { createdMs: store.pass(hourMs), index: 1 });
    await store.remove('needed');
    for (let at = 0; at < 5; at++) {
      store.pass(hourMs / 2);
      await store.engine.renameObject({
        ...named(`${at + 1}`),
        source: { key: `${at}` },
        authorizeBucket: authorize,
      });
    }
    await store.collect();
    expect(store.data.live.size).toBe(2);
    await store.remove('5');
    await store.collect();
    expect(store.data.live.size).toBeLessThan(2);
  });

  it.each([
    ['a>b a/a', { copies: [], hasMoreCopies: true }],
    ['a/b b>c -b', { copies: [], hasMoreCopies: true }],
    ['a/b', { copies: [{ bucket, key: 'b' }], hasMoreCopies: false }],
  ])(
    'an erasure admits to bytes that stay after these copies (>), copied parts (/) and deletions: %s',
    async (steps, told) => {
      const store = await openUndoStore();
      const { engine } = store;
      await store.writeParts('a');
      for (const [from = '', how = '', key = ''] of steps.split(' ')) {
        if (from === '-') await store.remove(how);
        else if (how === '>') await store.copy(from, key);
        else {
          const { uploadId } = await engine.createMultipartUpload({ ...named(key), owner, metadata });
          const range = { start: 0, end: partBytes - 1 };
          const { etag } = await engine.uploadPartCopy({
            ...named(key),
            uploadId,
            partNumber: 1,
            range,
            source: named(from),
          });
          await engine.completeMultipartUpload({ ...named(key), uploadId, parts: [{ partNumber: 1, etag }] });
        }
      }
      await store.collect();
      expect(await engine.undo.erase({ bucket, key: 'a' })).toMatchObject(told);
    },
  );
});

/** Returns a store in which an undo has brought `a` back, and a moment at which it was missing. */
async function undone() {
  const store = await openUndoStore();
  await store.write('a');
  const before = store.pass();
  await store.remove('a');
  const moment = store.pass();
  await store.undo(before);
  store.pass();
  return { store, moment };
}
