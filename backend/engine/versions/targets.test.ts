import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { anyone, get, newBucket, put } from '../../../tests/contract/requests.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';

describe('reading a target', () => {
  let fixture: Fixture;
  const unhandled: unknown[] = [];
  const note = (reason: unknown): void => void unhandled.push(reason);

  beforeEach(async () => {
    process.on('unhandledRejection', note);
    fixture = await openFixture();
  });
  afterEach(async () => {
    await fixture.close();
    process.off('unhandledRejection', note);
  });

  it('answers ServiceUnavailable, and leaves no rejection to nobody, while the database does not answer', async () => {
    fixture.state.onGet = (table) =>
      table === 'buckets' || table === 'objects'
        ? Promise.reject(new UnavailableError('no leader'))
        : Promise.resolve();
    const where = { bucket: 'b', key: 'k', authorize: anyone };
    await expect(fixture.engine.headObject(where)).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    await expect(fixture.engine.deleteObject(where)).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    // Node.js reports unhandled rejections before the next turn of the event loop.
    await new Promise(setImmediate);
    expect(unhandled).toEqual([]);
  });

  describe('of the null version, while the key is overwritten after its head was read', () => {
    /** Overwrites the key each time just before the row of a version is read. */
    async function overwrittenKey(setting?: 'Suspended'): Promise<{ bucket: string; key: string }> {
      const { engine, state } = fixture;
      const where = { bucket: await newBucket(engine), key: 'k' };
      if (setting !== undefined) {
        const change = () => ({ versioning: setting });
        await engine.updateBucketSettings({ bucket: where.bucket, authorize: anyone, change });
      }
      await put(engine, where, 'content 0');
      let writes = 0;
      state.onGet = async (table) => {
        if (table !== 'versions' || writes === 3) return;
        writes += 1;
        const { onGet } = state;
        state.onGet = () => Promise.resolve();
        await put(engine, where, `content ${writes}`);
        state.onGet = onGet;
      };
      return where;
    }

    it.each([undefined, 'Suspended' as const])('answers a read (versioning: %s)', async (setting) => {
      const where = await overwrittenKey(setting);
      const named = { ...where, versionId: 'null', authorize: anyone };
      await expect(fixture.engine.headObject(named)).resolves.toMatchObject({ sizeBytes: 9 });
      expect((await get(fixture.engine, named)).toString()).toMatch(/^content \d$/);
    });

    it.each([undefined, 'Suspended' as const])('deletes it (versioning: %s)', async (setting) => {
      const where = await overwrittenKey(setting);
      await fixture.engine.deleteObject({ ...where, versionId: 'null', authorize: anyone });
      fixture.state.onGet = () => Promise.resolve();
      await expect(fixture.engine.headObject({ ...where, authorize: anyone })).rejects.toMatchObject({
        code: 'NoSuchKey',
      });
    });
  });
});
