import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { anyone, get, md5, newBucket, put } from '../../../tests/contract/requests.ts';
import { BackendError } from '../../errors.ts';
import { QuotaObserver } from '../../quotas/quota_observer.ts';
import { type Fixture, openFixture } from '../testing/fixture.ts';

const texts = Array.from({ length: 100 }, (_, i) => `text ${100 + i}`);
let fixture: Fixture;
let bucket: string;

beforeEach(async () => {
  fixture = await openFixture({ observers: [(ports) => new QuotaObserver(ports).observe] });
  bucket = await newBucket(fixture.engine);
});
afterEach(() => fixture.close());

const set = (settings: object) =>
  fixture.engine.updateBucketSettings({ bucket, authorize: anyone, change: () => settings });

async function versions() {
  const page = await fixture.engine.listObjectVersions({
    bucket,
    prefix: '',
    maxKeys: 1000,
    authorize: anyone,
  });
  return page.versions;
}

/** Writes all texts to one key. No write is committed before all have read the key and stored their content. */
async function race(options: (i: number) => object = () => ({}), engines = [fixture.engine]) {
  const all = Promise.withResolvers<boolean>();
  let ready = 0;
  const renewCaller = () => {
    if (++ready === texts.length) all.resolve(false);
    return all.promise;
  };
  const writes = texts.map((text, i) =>
    put(engines[i % engines.length]!, { bucket, key: 'k' }, text, { renewCaller, ...options(i) }),
  );
  const results = await Promise.allSettled(writes);
  return results.map((result) =>
    result.status === 'fulfilled' ? 'ok' : (result.reason as BackendError).code,
  );
}

describe('many writers of one key', () => {
  it('all succeed in few batches, and leave one version with its content', async () => {
    let applied = 0;
    fixture.state.onBatch = async ({ operations }, apply) => {
      await apply();
      if (operations.some(({ table }) => table === 'versions')) applied++;
    };
    expect(new Set(await race())).toEqual(new Set(['ok']));
    expect(applied).toBeLessThan(texts.length / 4);
    await expect.poll(() => fixture.engine.collectGarbage().then(() => fixture.data.live.size)).toBe(1);
    expect(await versions()).toMatchObject([{ etag: md5(await get(fixture.engine, { bucket, key: 'k' })) }]);
  });

  it('each get a version, also through several gateways, and keep the null version', async () => {
    await put(fixture.engine, { bucket, key: 'k' }, 'first');
    await set({ versioning: 'Enabled' });
    const engines = [fixture.engine, await fixture.another(), await fixture.another()];
    expect(new Set(await race(undefined, engines))).toEqual(new Set(['ok']));
    expect((await versions()).map(({ etag }) => etag).sort()).toEqual(['first', ...texts].map(md5).sort());
    const first = await fixture.engine.headObject({ bucket, key: 'k', versionId: 'null', authorize: anyone });
    expect(first.etag).toBe(md5('first'));
  });

  it('are each authorized for the object that they replace', async () => {
    await set({ versioning: 'Enabled' });
    const onlyNew = (_: unknown, object: unknown) => {
      if (object !== undefined) throw new BackendError('AccessDenied', '');
    };
    const codes = await race((i) => (i % 10 === 9 ? { authorize: onlyNew } : {}));
    expect(codes.filter((code, i) => i % 10 !== 9 && code !== 'ok')).toEqual([]);
    expect(codes.filter((code) => code === 'AccessDenied').length).toBeGreaterThanOrEqual(9);
    expect(fixture.data.live.size).toBe((await versions()).length);
  });

  it('stay within a quota', async () => {
    await set({ versioning: 'Enabled', quota: JSON.stringify({ maxBytes: 5 * texts[0]!.length }) });
    expect((await race()).filter((code) => code === 'ok')).toHaveLength(5);
  });

  it('keep their content, and are not repeated, if the outcome of their batch is unknown', async () => {
    await set({ versioning: 'Enabled' });
    fixture.state.onBatch = async (_, apply) => {
      await apply();
      throw new Error('the answer was lost');
    };
    expect(new Set(await race())).toEqual(new Set(['ServiceUnavailable']));
    expect([fixture.data.live.size, (await versions()).length]).toEqual([texts.length, texts.length]);
  });
});
