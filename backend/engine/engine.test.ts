import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { wallClockPasses } from '../../base/testing/wall_clock.ts';
import { ConditionFailedError, UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import {
  alice,
  anyone,
  bodyOf,
  bytesOf,
  get,
  newBucket,
  patternOf,
  put,
  refusal,
  region,
  startUpload,
  uploadParts,
} from '../../tests/contract/requests.ts';
import { given } from '../../base/given.ts';
import type { Preconditions } from '../backend.ts';
import { backupRows, recordBackup } from '../state/backup_rows.ts';
import { ContentMissingError } from '../data_store.ts';
import type { Engine } from './engine.ts';
import { currentKey, deletedPrefix } from './rows/row_keys.ts';
import { stateKey } from '../state/keys.ts';
import { decodeContent, encodeContent } from './rows/content_row.ts';
import { openFixture, type Fixture } from './testing/fixture.ts';

const mebibyte = 1024 * 1024;
let fixture: Fixture;
let engine: Engine;

beforeEach(async () => {
  fixture = await openFixture();
  engine = fixture.engine;
});
afterEach(() => fixture.close());

/** Returns the rows of a table without the leases of workers. */
async function rowsOf(table: 'objects' | 'versions' | 'multipart' | 'parts' | 'state'): Promise<string[]> {
  const keys: string[] = [];
  for await (const key of fixture.state.inner.listKeys(table, new Uint8Array())) {
    keys.push(Buffer.from(key).toString('latin1'));
  }
  return keys.filter((key) => !/^engine:[a-z-]+:lease$/.test(key));
}

/** Waits until new garbage is due, then collects it. */
async function collect(by: Engine = engine): Promise<void> {
  await wallClockPasses(1);
  expect(await by.collectGarbage()).toBe(true);
}

describe('a mutation', () => {
  it('that is overtaken reads again and succeeds', async () => {
    const where = { bucket: await newBucket(engine), key: 'k' };
    let failures = 5;
    let authorized = 0;
    fixture.state.onBatch = (_batch, apply) =>
      failures-- > 0 ? Promise.reject(new ConditionFailedError(1)) : apply();
    await put(engine, where, 'x', {
      authorize: () => {
        authorized++;
      },
    });
    // Called once before the body, and again after each lost race.
    expect(authorized).toBe(6);
    expect((await get(engine, where)).toString()).toBe('x');
  });

  it('gives up after one attempt alone and 64 in a queue, and keeps no content', async () => {
    const where = { bucket: await newBucket(engine), key: 'k' };
    let batches = 0;
    fixture.state.onBatch = () => {
      batches++;
      return Promise.reject(new ConditionFailedError(0));
    };
    await refusal(put(engine, where, 'x'), 'SlowDown');
    expect(batches).toBe(65);
    expect(fixture.data.live.size).toBe(0);
  });

  it('whose batch was not applied keeps no content', async () => {
    const where = { bucket: await newBucket(engine), key: 'k' };
    const upload = await startUpload(engine, { ...where, key: 'm' });
    fixture.state.onBatch = () => Promise.reject(new UnavailableError('no leader'));
    await refusal(put(engine, where, 'x'), 'ServiceUnavailable');
    await refusal(engine.uploadPart({ ...upload, partNumber: 1, body: bodyOf('x') }), 'ServiceUnavailable');
    expect(fixture.data.live.size).toBe(0);
  });

  it('with an unknown outcome removes nothing: it may have been applied', async () => {
    const where = { bucket: await newBucket(engine), key: 'k' };
    fixture.state.onBatch = async (_batch, apply) => {
      await apply();
      throw new UnknownOutcomeError('no answer');
    };
    await refusal(put(engine, where, 'x'), 'ServiceUnavailable');
    expect(fixture.data.live.size).toBe(1);
    fixture.state.onBatch = (_batch, apply) => apply();
    expect((await get(engine, where)).toString()).toBe('x');
  });

  it('is not applied when its conditions are overtaken after they were looked at', async () => {
    const where = { bucket: await newBucket(engine), key: 'k' };
    const rival = await fixture.another();
    fixture.state.onBatch = async (_batch, apply) => {
      fixture.state.onBatch = (_again, applyAgain) => applyAgain();
      await put(rival, where, 'rival');
      await apply();
    };
    await refusal(
      put(engine, where, 'late', { preconditions: { ifNoneMatch: ['*'] } }),
      'PreconditionFailed',
    );
    expect((await get(engine, where)).toString()).toBe('rival');
    expect(fixture.data.live.size).toBe(1);
  });

  it('is authorized against the bucket that it goes into, however late', async () => {
    const bucket = await newBucket(engine);
    const rival = await fixture.another();
    fixture.state.onBatch = async (_batch, apply) => {
      fixture.state.onBatch = (_again, applyAgain) => applyAgain();
      await rival.deleteBucket({ bucket, authorize: anyone });
      await rival.createBucket({ bucket, owner: { id: '999', displayName: 'eve' }, region });
      await apply();
    };
    const owners: string[] = [];
    await put(engine, { bucket, key: 'k' }, 'x', { authorize: (info) => void owners.push(info.owner.id) });
    expect(owners).toEqual([alice.id, '999']);
  });

  it('carries the data store’s conditions and operations in its batch', async () => {
    const where = { bucket: await newBucket(engine), key: 'k' };
    const guard = new Uint8Array(Buffer.from('epoch/1'));
    await fixture.state.set('state', guard, guard);
    fixture.data.afterWrite = (written) => ({
      ...written,
      conditions: [{ table: 'state', key: guard, exists: true }],
      operations: [
        { type: 'put', table: 'state', key: new Uint8Array(Buffer.from('repair/1')), value: guard },
      ],
    });
    await put(engine, where, 'x');
    expect(await fixture.state.exists('state', new Uint8Array(Buffer.from('repair/1')))).toBe(true);
    await fixture.state.delete('state', guard);
    let batches = 0;
    fixture.state.onBatch = (_batch, apply) => {
      batches++;
      return apply();
    };
    await refusal(put(engine, where, 'too late'), 'ServiceUnavailable');
    expect(batches).toBe(1);
    expect(fixture.data.live.size).toBe(1);
    expect((await get(engine, where)).toString()).toBe('x');
  });

  it('orders versions whatever the clock does', async () => {
    let nowMs = 2_000_000_000_000;
    const stepping = await fixture.another({ clock: () => nowMs });
    const where = { bucket: await newBucket(stepping), key: 'k' };
    const first = await put(stepping, where, '1');
    nowMs -= 1_000_000;
    const second = await put(stepping, where, '2');
    expect(second.lastModifiedMs).toBe(first.lastModifiedMs + 1);
    expect(await rowsOf('versions')).toHaveLength(1);
  });
});

describe('a race, with the rival just before the batch,', () => {
  /** Runs `work` after the next mutation has read its rows and before its batch is applied. */
  function beforeNextBatch(work: (rival: Engine) => Promise<unknown>): void {
    fixture.state.onBatch = async (_batch, apply) => {
      fixture.state.onBatch = (_again, applyAgain) => applyAgain();
      await work(await fixture.another());
      await apply();
    };
  }

  it('of a part that is sent again: Complete sees it, and no object names freed content', async () => {
    const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
    const parts = await uploadParts(engine, upload, ['first']);
    beforeNextBatch((rival) => rival.uploadPart({ ...upload, partNumber: 1, body: bodyOf('again') }));
    await refusal(engine.completeMultipartUpload({ ...upload, parts }), 'InvalidPart');
    beforeNextBatch((rival) => rival.uploadPart({ ...upload, partNumber: 1, body: bodyOf('first') }));
    const again = await uploadParts(engine, upload, ['first']);
    beforeNextBatch((rival) => rival.uploadPart({ ...upload, partNumber: 1, body: bodyOf('first') }));
    await engine.completeMultipartUpload({ ...upload, parts: again });
    await collect();
    await collect();
    expect((await get(engine, upload)).toString()).toBe('first');
    expect(fixture.data.live.size).toBe(1);
  });

  it('of Abort: a part that comes late is not kept', async () => {
    const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
    beforeNextBatch((rival) => rival.abortMultipartUpload(upload));
    await refusal(engine.uploadPart({ ...upload, partNumber: 1, body: bodyOf('x') }), 'NoSuchUpload');
    expect(fixture.data.live.size).toBe(0);
    expect(await rowsOf('parts')).toEqual([]);
  });

  it('of Complete: a part that comes late is not kept', async () => {
    const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
    const parts = await uploadParts(engine, upload, ['first']);
    beforeNextBatch((rival) => rival.completeMultipartUpload({ ...upload, parts }));
    await refusal(engine.uploadPart({ ...upload, partNumber: 2, body: bodyOf('late') }), 'NoSuchUpload');
    expect(fixture.data.live.size).toBe(1);
  });

  it('of Abort and Complete: the first wins, and the object stays', async () => {
    const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
    const parts = await uploadParts(engine, upload, ['part']);
    beforeNextBatch((rival) => rival.completeMultipartUpload({ ...upload, parts }));
    await refusal(engine.abortMultipartUpload(upload), 'NoSuchUpload');
    await collect();
    await collect();
    expect((await get(engine, upload)).toString()).toBe('part');
    const second = await startUpload(engine, upload);
    const more = await uploadParts(engine, second, ['more']);
    beforeNextBatch((rival) => rival.abortMultipartUpload(second));
    await refusal(engine.completeMultipartUpload({ ...second, parts: more }), 'NoSuchUpload');
    expect((await get(engine, upload)).toString()).toBe('part');
  });

  it('of another Complete: both answer alike, and one object is left', async () => {
    const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
    const parts = await uploadParts(engine, upload, ['part']);
    let first: unknown;
    beforeNextBatch(async (rival) => {
      first = await rival.completeMultipartUpload({ ...upload, parts });
    });
    expect(await engine.completeMultipartUpload({ ...upload, parts })).toEqual(first);
    await collect();
    await collect();
    expect(await rowsOf('objects')).toHaveLength(3);
    expect((await get(engine, upload)).toString()).toBe('part');
  });

  it.each(['objects', 'uploads'] as const)(
    'of %s that come into a bucket that is being deleted',
    async (kind) => {
      const bucket = await newBucket(engine);
      beforeNextBatch(async (rival) =>
        kind === 'objects' ? put(rival, { bucket, key: 'k' }, 'x') : startUpload(rival, { bucket, key: 'k' }),
      );
      const deleted = engine.deleteBucket({ bucket, authorize: anyone });
      if (kind === 'objects') {
        await refusal(deleted, 'BucketNotEmpty');
        expect((await get(engine, { bucket, key: 'k' })).toString()).toBe('x');
      } else {
        await deleted;
        expect(await rowsOf('multipart')).toEqual([]);
      }
    },
  );

  it('of a bucket that is deleted: what comes into it is refused and not kept', async () => {
    for (const kind of ['object', 'upload', 'part'] as const) {
      const bucket = await newBucket(engine);
      const upload = kind === 'part' ? await startUpload(engine, { bucket, key: 'k' }) : undefined;
      beforeNextBatch((rival) => rival.deleteBucket({ bucket, authorize: anyone }));
      const late =
        upload !== undefined
          ? engine.uploadPart({ ...upload, partNumber: 1, body: bodyOf('x') })
          : kind === 'object'
            ? put(engine, { bucket, key: 'k' }, 'x')
            : startUpload(engine, { bucket, key: 'k' });
      await refusal(late, 'NoSuchBucket');
    }
    expect(fixture.data.live.size).toBe(0);
    for (const table of ['objects', 'versions', 'multipart', 'parts'] as const)
      expect(await rowsOf(table)).toEqual([]);
  });

  it('of a delete that is overtaken by a new version deletes that one', async () => {
    const where = { bucket: await newBucket(engine), key: 'k' };
    await put(engine, where, 'old');
    beforeNextBatch((rival) => put(rival, where, 'new'));
    await engine.deleteObject({ ...where, authorize: anyone });
    await collect();
    expect(fixture.data.live.size).toBe(0);
    expect(await rowsOf('versions')).toEqual([]);
    await put(engine, where, 'old');
    const { etag } = await engine.headObject({ ...where, authorize: anyone });
    beforeNextBatch((rival) => put(rival, where, 'new'));
    await refusal(
      engine.deleteObject({ ...where, authorize: anyone, preconditions: { ifMatch: [etag] } }),
      'PreconditionFailed',
    );
    expect((await get(engine, where)).toString()).toBe('new');
  });
});

describe('a conditional completion', () => {
  it.each(['without', 'with'])('notices what happened since the upload began, %s versioning', async (how) => {
    const bucket = await newBucket(engine);
    if (how === 'with') {
      const change = (): { versioning: string } => ({ versioning: 'Enabled' });
      await engine.updateBucketSettings({ bucket, authorize: anyone, change });
    }
    const where = { bucket, key: 'k' };
    const begin = async () => {
      const upload = await startUpload(engine, where);
      const parts = await uploadParts(engine, upload, ['part']);
      return (preconditions?: Preconditions) =>
        engine.completeMultipartUpload({ ...upload, parts, ...given({ preconditions }) });
    };
    const absent = { ifNoneMatch: ['*'] };
    await (
      await begin()
    )(absent);
    const late = await begin();
    await refusal(late(absent), 'PreconditionFailed');
    const { etag } = await put(engine, where, 'between');
    await refusal(late({ ifMatch: ['other'] }), 'PreconditionFailed');
    await refusal(late({ ifMatch: [etag] }), 'ConditionalRequestConflict');
    await engine.deleteObject({ ...where, authorize: anyone });
    await refusal(late(absent), 'ConditionalRequestConflict');
    expect((await (await begin())(absent)).sizeBytes).toBe(4);
    await late();
    const { etag: newest } = await engine.headObject({ ...where, authorize: anyone });
    await (
      await begin()
    )({ ifMatch: [newest] });
  });
});

describe('a part that is copied', () => {
  it('is refused where its source shrank after its size was checked', async () => {
    const bucket = await newBucket(engine);
    const source = { bucket, key: 'source', authorize: anyone };
    await put(engine, source, 'a long source');
    const upload = await startUpload(engine, { bucket, key: 'k' });
    const wanted = Buffer.from(currentKey(bucket, 'source'));
    let reads = 0;
    fixture.state.onGet = async (table, key) => {
      if (table !== 'objects' || !wanted.equals(key) || ++reads !== 2) return;
      await put(engine, source, 'short');
    };
    const range = { start: 1, end: 10 };
    await refusal(engine.uploadPartCopy({ ...upload, partNumber: 1, source, range }), 'InvalidArgument');
    expect(await rowsOf('parts')).toEqual([]);
  });
});

describe('a read', () => {
  it('whose content was replaced and collected meanwhile answers what is there now', async () => {
    const where = { bucket: await newBucket(engine), key: 'k' };
    await put(engine, where, 'old');
    fixture.data.onRead = async () => {
      fixture.data.onRead = () => Promise.resolve();
      await put(engine, where, 'new');
      await collect();
    };
    // The collector doesn't know the reads of this engine.
    const other = await fixture.another({ runsBackgroundJobs: false });
    const read = await other.getObject({ ...where, authorize: anyone });
    expect((await bytesOf(read)).toString()).toBe('new');
    expect(read.sizeBytes).toBe(3);
  });

  it('whose content is gone is refused before the first byte, and only after the row was read again', async () => {
    const where = { bucket: await newBucket(engine), key: 'k' };
    await put(engine, where, 'x');
    fixture.data.onRead = () => Promise.reject(new ContentMissingError('gone'));
    await refusal(engine.getObject({ ...where, authorize: anyone }), 'InternalError');
    expect(fixture.data.reads).toBe(4);
  });

  it('of a range touches only the parts that hold it', async () => {
    const bucket = await newBucket(engine);
    const upload = await startUpload(engine, { bucket, key: 'k' });
    const parts = await uploadParts(engine, upload, [
      patternOf(5 * mebibyte),
      patternOf(5 * mebibyte, 2),
      'end',
    ]);
    await engine.completeMultipartUpload({ ...upload, parts });
    fixture.data.reads = 0;
    fixture.data.readBytes = 0;
    const range = { start: 5 * mebibyte + 10, end: 5 * mebibyte + 19 };
    await bytesOf(await engine.getObject({ ...upload, range }));
    expect([fixture.data.reads, fixture.data.readBytes]).toEqual([1, 10]);
  });

  it('never lends a new bucket’s permissions to what was in the old one', async () => {
    const bucket = await newBucket(engine);
    await put(engine, { bucket, key: 'k' }, 'secret');
    const rival = await fixture.another();
    const eve = { id: '999', displayName: 'eve' };
    let swapped = false;
    const reads = vi.spyOn(fixture.state.inner, 'get');
    // After the object's row is read and before the bucket's row is, the bucket gets a new owner.
    fixture.state.onGet = async (table) => {
      if (table !== 'buckets' || swapped) return;
      swapped = true;
      await expect
        .poll(
          () => reads.mock.settledResults[reads.mock.calls.findIndex(([read]) => read === 'objects')]?.type,
        )
        .toBe('fulfilled');
      await rival.deleteObject({ bucket, key: 'k', authorize: anyone });
      await rival.deleteBucket({ bucket, authorize: anyone });
      await rival.createBucket({ bucket, owner: eve, region });
    };
    await refusal(engine.getObject({ bucket, key: 'k', authorize: anyone }), 'NoSuchKey');
  });

  it('costs one page of a listing, however much lies under a common prefix', async () => {
    const bucket = await newBucket(engine);
    for (let i = 0; i < 30; i++) await put(engine, { bucket, key: `${i % 3}/${i}` }, '');
    let scans = 0;
    fixture.state.onScan = ({ limit }) => {
      scans++;
      expect(limit).toBe(2);
    };
    const request = { bucket, prefix: '', delimiter: '/', maxKeys: 2, authorize: anyone };
    expect((await engine.listObjects(request)).prefixes).toEqual(['0/', '1/']);
    expect(scans).toBe(1);
  });
});

describe('garbage', () => {
  it('is not read in each pass while nothing of it is due', async () => {
    const { engine, state, close } = await openFixture({ gcDelayMs: 3_600_000, garbageIntervalMs: 1 });
    const bucket = await newBucket(engine);
    await put(engine, { bucket, key: 'k' }, '1');
    await engine.deleteObject({ bucket, key: 'k', authorize: anyone });
    await engine.collectGarbage();
    let passes = 0;
    let reads = 0;
    state.onScan = ({ prefix }) => {
      if (Buffer.compare(prefix, stateKey('engine:upload-cleanup:')) === 0) passes += 1;
      if (Buffer.compare(prefix, deletedPrefix()) === 0) reads += 1;
    };
    await expect.poll(() => passes).toBeGreaterThan(3);
    expect(reads).toBe(0);
    await engine.collectGarbage();
    expect(reads).toBe(1);
    await close();
  });

  it('of replaced and deleted objects is freed, and nothing else', async () => {
    const bucket = await newBucket(engine);
    await put(engine, { bucket, key: 'kept' }, 'kept');
    await put(engine, { bucket, key: 'k' }, '1');
    await put(engine, { bucket, key: 'k' }, '2');
    await engine.deleteObject({ bucket, key: 'k', authorize: anyone });
    await collect();
    expect(fixture.data.live.size).toBe(1);
    expect(await rowsOf('objects')).toHaveLength(2);
    expect(await rowsOf('versions')).toHaveLength(1);
    expect((await get(engine, { bucket, key: 'kept' })).toString()).toBe('kept');
  });

  it('waits for its time', async () => {
    let nowMs = 2_000_000_000_000;
    await fixture.close();
    fixture = await openFixture({ gcDelayMs: 3_600_000, clock: () => nowMs });
    engine = fixture.engine;
    const where = { bucket: await newBucket(engine), key: 'k' };
    await put(engine, where, 'x');
    const reading = await engine.getObject({ ...where, authorize: anyone });
    await engine.deleteObject({ ...where, authorize: anyone });
    nowMs += 3_599_999;
    await engine.collectGarbage();
    expect(fixture.data.live.size).toBe(1);
    expect((await bytesOf(reading)).toString()).toBe('x');
    nowMs += 1;
    await engine.collectGarbage();
    expect(fixture.data.live.size).toBe(0);
    expect(await rowsOf('objects')).toEqual([]);
  });

  it('is freed early while space is scarce, but not what a download may still need', async () => {
    let nowMs = 2_000_000_000_000;
    let isScarce = true;
    await fixture.close();
    fixture = await openFixture({
      gcDelayMs: 3_600_000,
      clock: () => nowMs,
      monotonicClock: () => nowMs,
      isSpaceScarce: async () => isScarce,
    });
    engine = fixture.engine;
    const where = { bucket: await newBucket(engine), key: 'k' };
    await put(engine, where, 'x');
    const reading = await engine.getObject({ ...where, authorize: anyone });
    nowMs += 60_000;
    await engine.deleteObject({ ...where, authorize: anyone });
    nowMs += 60_000;
    await engine.collectGarbage();
    expect(fixture.data.live.size).toBe(1);
    expect((await bytesOf(reading)).toString()).toBe('x');
    isScarce = false;
    await engine.collectGarbage();
    expect(fixture.data.live.size).toBe(1);
    isScarce = true;
    await engine.collectGarbage();
    expect(fixture.data.live.size).toBe(0);
  });

  it('waits for its time by the store as well, so that a wrong clock frees nothing early', async () => {
    const storeMs = 2_000_000_000_000;
    const hourMs = 3_600_000;
    await fixture.close();
    fixture = await openFixture({ gcDelayMs: hourMs, clock: () => storeMs });
    expect(await fixture.engine.collectGarbage()).toBe(true);
    const late = await fixture.another({ clock: () => 1000 });
    const where = { bucket: await newBucket(fixture.engine), key: 'k' };
    await put(fixture.engine, where, 'x');
    // The gateway's clock shows 1970.
    await late.deleteObject({ ...where, authorize: anyone });
    await fixture.engine.collectGarbage();
    expect(fixture.data.live.size).toBe(1);
    fixture.state.timeMs = () => storeMs + hourMs;
    await fixture.engine.collectGarbage();
    expect(fixture.data.live.size).toBe(0);
  });

  it('is freed in time although the clock of the gateway that deleted it was years ahead', async () => {
    const storeMs = 2_000_000_000_000;
    const hourMs = 3_600_000;
    await fixture.close();
    fixture = await openFixture({ gcDelayMs: hourMs, clock: () => storeMs });
    expect(await fixture.engine.collectGarbage()).toBe(true);
    const ahead = await fixture.another({ clock: () => storeMs + 100_000 * hourMs });
    const where = { bucket: await newBucket(fixture.engine), key: 'k' };
    await put(fixture.engine, where, 'x');
    await ahead.deleteObject({ ...where, authorize: anyone });
    await fixture.engine.collectGarbage();
    expect(fixture.data.live.size).toBe(1);
    fixture.state.timeMs = () => storeMs + hourMs;
    await fixture.engine.collectGarbage();
    expect(fixture.data.live.size).toBe(0);
  });

  describe('that the last backup of the metadata names', () => {
    const hourMs = 3_600_000;
    const sizeBytes = 1000;
    let nowMs: number;
    let limitBytes: number;
    let bucket: string;

    /** Records a backup at the current time. */
    async function backUp(): Promise<void> {
      const keys = await fixture.state.inner.scan({ table: 'state', prefix: backupRows.key, limit: 100 });
      const operations = recordBackup(
        { createdMs: nowMs, index: 1 },
        keys.items.map(({ key }) => key),
      );
      await fixture.state.inner.batch({ conditions: [], operations });
    }

    /** Deletes an existing object, then advances the clock and collects garbage. */
    async function remove(key: string, thenMs: number): Promise<void> {
      await put(engine, { bucket, key }, 'x'.repeat(sizeBytes));
      await engine.deleteObject({ bucket, key, authorize: anyone });
      nowMs += thenMs;
      await engine.collectGarbage();
    }

    beforeEach(async () => {
      nowMs = 2_000_000_000_000;
      limitBytes = 100 * sizeBytes;
      await fixture.close();
      const keepForBackupBytes = async (): Promise<number> => limitBytes;
      fixture = await openFixture({ gcDelayMs: hourMs, clock: () => nowMs, keepForBackupBytes });
      engine = fixture.engine;
      bucket = await newBucket(engine);
    });

    it('is kept until there is a newer one', async () => {
      await remove('before any backup', hourMs);
      expect(fixture.data.live.size).toBe(0);
      await backUp();
      await remove('a', 12 * hourMs);
      await remove('b', 12 * hourMs);
      expect(fixture.data.live.size).toBe(2);
      await backUp();
      await engine.collectGarbage();
      expect(fixture.data.live.size).toBe(0);
      expect(await rowsOf('objects')).toEqual([]);
    });

    it('is freed, the oldest first, where it takes too much space', async () => {
      await backUp();
      limitBytes = 2.5 * sizeBytes;
      for (const key of ['a', 'b', 'c']) await remove(key, hourMs);
      expect(fixture.data.live.size).toBe(2);
      expect((await rowsOf('objects')).length).toBe(4);
      limitBytes = 0;
      await engine.collectGarbage();
      expect(fixture.data.live.size).toBe(0);
    });
  });

  it('is freed without being asked where the delay is 0', async () => {
    // A second engine would compete for the lease, and the one that loses asks again only after its interval.
    await fixture.close();
    fixture = await openFixture({ gcDelayMs: 0 });
    engine = fixture.engine;
    const where = { bucket: await newBucket(engine), key: 'k' };
    await put(engine, where, 'x');
    await engine.deleteObject({ ...where, authorize: anyone });
    await expect.poll(() => fixture.data.live.size).toBe(0);
  });

  it('is tried again until it is gone', async () => {
    const where = { bucket: await newBucket(engine), key: 'k' };
    await put(engine, where, 'x');
    await engine.deleteObject({ ...where, authorize: anyone });
    fixture.data.onRemove = () => Promise.reject(new UnavailableError('node down'));
    await collect();
    expect(fixture.data.live.size).toBe(1);
    expect(await rowsOf('objects')).toHaveLength(2);
    fixture.data.onRemove = () => Promise.resolve();
    await collect();
    expect(fixture.data.live.size).toBe(0);
    expect(await rowsOf('objects')).toEqual([]);
  });

  it('whose place changes while it is freed is freed at its new place too, parts and all', async () => {
    const bucket = await newBucket(engine);
    const upload = await startUpload(engine, { bucket, key: 'k' });
    const parts = await uploadParts(engine, upload, ['part']);
    await engine.completeMultipartUpload({ ...upload, parts });
    await put(engine, { bucket, key: 'single' }, 'single');
    await collect();
    for (const key of ['k', 'single']) await engine.deleteObject({ bucket, key, authorize: anyone });
    // Write the content again and point its row there, as a repair does.
    let moves = 0;
    fixture.data.onRemove = async (locator) => {
      if (moves >= 2) return;
      moves++;
      const page = await fixture.state.inner.scan({ table: 'objects', prefix: new Uint8Array(), limit: 100 });
      for (const { key, value } of page.items) {
        const row = key.length === 32 ? decodeContent(value) : undefined;
        if (row?.locator === undefined || Buffer.compare(row.locator, locator) !== 0) continue;
        const moved = await fixture.data.write(new Uint8Array(32).fill(moves), bodyOf('moved').stream, {});
        await fixture.state.inner.set('objects', key, encodeContent({ ...row, locator: moved.locator }));
      }
    };
    await collect();
    expect(moves).toBe(2);
    expect(fixture.data.live.size).toBe(2);
    await collect();
    expect(fixture.data.live.size).toBe(0);
    expect(await rowsOf('objects')).toEqual([]);
  });

  it('of uploads: parts that were replaced, not named or aborted', async () => {
    const bucket = await newBucket(engine);
    const upload = await startUpload(engine, { bucket, key: 'k' });
    await uploadParts(engine, upload, ['replaced']);
    const parts = await uploadParts(engine, upload, [patternOf(5 * mebibyte), 'used', 'not named']);
    await engine.completeMultipartUpload({ ...upload, parts: parts.slice(0, 2) });
    const aborted = await startUpload(engine, { bucket, key: 'k' });
    await uploadParts(engine, aborted, ['a', 'b']);
    await engine.abortMultipartUpload(aborted);
    expect(fixture.data.live.size).toBe(6);
    await collect();
    await collect();
    expect(fixture.data.live.size).toBe(2);
    expect(await rowsOf('parts')).toEqual([]);
    expect(await rowsOf('multipart')).toEqual([]);
    expect((await get(engine, upload)).length).toBe(5 * mebibyte + 4);
    await engine.deleteObject({ ...upload, authorize: anyone });
    await collect();
    expect(fixture.data.live.size).toBe(0);
    expect(await rowsOf('objects')).toEqual([]);
  });

  it('of an upload whose object is gone before its parts are cleaned up', async () => {
    const bucket = await newBucket(engine);
    const upload = await startUpload(engine, { bucket, key: 'k' });
    const parts = await uploadParts(engine, upload, [patternOf(5 * mebibyte), 'used', 'not named']);
    await engine.completeMultipartUpload({ ...upload, parts: parts.slice(0, 2) });
    await engine.deleteObject({ ...upload, authorize: anyone });
    await collect();
    await collect();
    expect(fixture.data.live.size).toBe(0);
    expect(await rowsOf('objects')).toEqual([]);
    expect(await rowsOf('parts')).toEqual([]);
  });

  it('of an upload is cleaned up wherever the work was cut off', async () => {
    for (let cut = 1; cut <= 6; cut++) {
      const bucket = await newBucket(engine);
      const upload = await startUpload(engine, { bucket, key: 'k' });
      const parts = await uploadParts(engine, upload, ['used', 'not named']);
      await engine.completeMultipartUpload({ ...upload, parts: parts.slice(0, 1) });
      let left = cut;
      fixture.state.onBatch = (_batch, apply) =>
        left-- > 0 ? apply() : Promise.reject(new UnavailableError('down'));
      await wallClockPasses(1);
      await engine.collectGarbage().catch((error: unknown) => expect(error).toBeInstanceOf(UnavailableError));
      fixture.state.onBatch = (_batch, apply) => apply();
      await collect();
      await collect();
      expect(fixture.data.live.size).toBe(1);
      expect((await get(engine, upload)).toString()).toBe('used');
      await engine.deleteObject({ ...upload, authorize: anyone });
      await collect();
      expect(fixture.data.live.size).toBe(0);
    }
    expect(await rowsOf('objects')).toEqual([]);
  });

  it('is left to the gateway that holds the lease, until that one goes', async () => {
    expect(await engine.collectGarbage()).toBe(true);
    const other = await fixture.another({ garbageLeaseMs: 60_000 });
    expect(await other.collectGarbage()).toBe(false);
    await engine.close();
    expect(await other.collectGarbage()).toBe(true);
  });

  it('is taken over from a gateway that went silent', async () => {
    expect(await engine.collectGarbage()).toBe(true);
    // The 30 ms begin at its first look at the lease, which a background job would take earlier.
    const other = await fixture.another({ garbageLeaseMs: 30, runsBackgroundJobs: false });
    expect(await other.collectGarbage()).toBe(false);
    await expect.poll(() => other.collectGarbage(), { interval: 20 }).toBe(true);
  });

  it('of answers to Complete is forgotten after an hour', async () => {
    let nowMs = 2_000_000_000_000;
    await fixture.close();
    fixture = await openFixture({ clock: () => nowMs });
    engine = fixture.engine;
    const upload = await startUpload(engine, { bucket: await newBucket(engine), key: 'k' });
    const parts = await uploadParts(engine, upload, ['x']);
    const first = await engine.completeMultipartUpload({ ...upload, parts });
    await engine.collectGarbage();
    expect(await engine.completeMultipartUpload({ ...upload, parts })).toEqual(first);
    nowMs += 3_600_000;
    await engine.collectGarbage();
    await refusal(engine.completeMultipartUpload({ ...upload, parts }), 'NoSuchUpload');
    expect(await rowsOf('state')).toEqual([]);
  });
});

describe('buckets', () => {
  it('made again by their owner are no error in us-east-1', async () => {
    const first = await fixture.another({ region: 'us-east-1' });
    const bucket = await newBucket(first);
    const again = await first.createBucket({ bucket, owner: alice, region: 'us-east-1' });
    expect(again.name).toBe(bucket);
  });

  it('of the configuration are made at start, once, and take its public flag', async () => {
    const owner = alice;
    const started = await fixture.another({ buckets: [{ name: 'configured', owner, public: false }] });
    const before = await started.headBucket({ bucket: 'configured', authorize: anyone });
    await fixture.another({ buckets: [{ name: 'configured', owner, public: true }] });
    const after = await started.headBucket({ bucket: 'configured', authorize: anyone });
    expect(after).toEqual({ ...before, public: true });
    const others = { name: 'configured', owner: { id: 'x', displayName: 'x' }, public: true };
    await refusal(fixture.another({ buckets: [others] }), 'BucketAlreadyExists');
  });

  it('stop to be public when the configuration no longer names them', async () => {
    const configured = { name: 'no-longer-configured', owner: alice, public: true };
    const started = await fixture.another({ buckets: [configured] });
    const isPublic = async (): Promise<boolean> =>
      (await started.headBucket({ bucket: configured.name, authorize: anyone })).public;
    expect(await isPublic()).toBe(true);
    await fixture.another({ buckets: [] });
    expect(await isPublic()).toBe(false);
    await fixture.another({ buckets: [configured] });
    await fixture.another();
    expect(await isPublic()).toBe(false);
  });

  it('are deleted with all their uploads, whose parts are freed', async () => {
    const bucket = await newBucket(engine);
    for (const key of ['a', 'b'])
      await uploadParts(engine, await startUpload(engine, { bucket, key }), ['x']);
    await engine.deleteBucket({ bucket, authorize: anyone });
    await collect();
    await collect();
    expect(fixture.data.live.size).toBe(0);
    for (const table of ['objects', 'parts', 'multipart', 'state'] as const)
      expect(await rowsOf(table)).toEqual([]);
  });
});

describe('a deletion of a bucket', () => {
  it('that is refused leaves its uploads as they are', async () => {
    const bucket = await newBucket(engine);
    const upload = await startUpload(engine, { bucket, key: 'big' });
    const parts = await uploadParts(engine, upload, ['part']);
    fixture.state.onBatch = async (_batch, apply) => {
      fixture.state.onBatch = (_, next) => next();
      await put(engine, { bucket, key: 'k' }, 'x');
      await apply();
    };
    await refusal(engine.deleteBucket({ bucket, authorize: anyone }), 'BucketNotEmpty');
    await engine.completeMultipartUpload({ ...upload, parts });
    expect((await get(engine, upload)).toString()).toBe('part');
  });

  it.each(['the garbage collector', 'a new bucket of its name'])(
    'whose gateway dies before the uploads end leaves them to %s',
    async (who) => {
      const bucket = await newBucket(engine);
      await uploadParts(engine, await startUpload(engine, { bucket, key: 'a' }), ['x']);
      fixture.state.onBatch = async (_batch, apply) => {
        await apply();
        fixture.state.onBatch = () => Promise.reject(new UnavailableError('the gateway is gone'));
      };
      await engine.deleteBucket({ bucket, authorize: anyone });
      fixture.state.onBatch = (_batch, apply) => apply();
      expect(await rowsOf('multipart')).toHaveLength(1);
      if (who === 'the garbage collector') await collect();
      else await engine.createBucket({ bucket, owner: alice, region });
      expect(await rowsOf('multipart')).toEqual([]);
      await collect();
      await collect();
      expect(fixture.data.live.size).toBe(0);
      expect(await rowsOf('state')).toEqual([]);
    },
  );
});

describe('10,000 parts', () => {
  it('fit into one object', { timeout: 120_000 }, async () => {
    // This tests how many rows fit, so the minimum part size of 5 MiB is only faked in the rows.
    const bucket = await newBucket(engine);
    const upload = await startUpload(engine, { bucket, key: 'k' });
    const content = patternOf(5 * mebibyte);
    const first = await engine.uploadPart({ ...upload, partNumber: 1, body: bodyOf(content) });
    const [row] = (await fixture.state.inner.scan({ table: 'parts', prefix: new Uint8Array(), limit: 1 }))
      .items;
    for (let from = 2; from <= 10_000; from += 2000) {
      const numbers = Array.from({ length: Math.min(2000, 10_001 - from) }, (_, i) => from + i);
      await fixture.state.inner.batch({
        conditions: [],
        operations: numbers.map((partNumber) => {
          const key = Buffer.from(row!.key);
          key.writeUInt16BE(partNumber, 16);
          return { type: 'put', table: 'parts', key, value: row!.value };
        }),
      });
    }
    const parts = Array.from({ length: 10_000 }, (_, i) => ({ partNumber: i + 1, etag: first.etag }));
    const written = await engine.completeMultipartUpload({ ...upload, parts });
    expect(written.sizeBytes).toBe(10_000 * content.length);
    expect(written.etag.endsWith('-10000')).toBe(true);
    const range = { start: written.sizeBytes - 10, end: written.sizeBytes - 1 };
    const read = await engine.getObject({ ...upload, range });
    expect((await bytesOf(read)).equals(content.subarray(-10))).toBe(true);
    expect(read.partsCount).toBe(10_000);
    await collect();
    expect(await rowsOf('parts')).toEqual([]);
    expect(await rowsOf('objects')).toHaveLength(3);
    await engine.deleteObject({ ...upload, authorize: anyone });
    await collect();
    expect(await rowsOf('objects')).toEqual([]);
    expect(fixture.data.live.size).toBe(0);
  });
});
