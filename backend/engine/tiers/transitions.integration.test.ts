import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { lifecycleConfigurationXml } from '../../../s3/lifecycle/write_configuration.ts';
import { openHarness } from '../../../s3/testing/harness.ts';
import { TestRemotes } from '../../../s3/testing/remotes.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { BucketSetting, LifecycleRule, ObjectHead } from '../../backend.ts';
import { recordBackup } from '../../state/backup_rows.ts';
import { BackendError } from '../../errors.ts';
import { encodeLifecycle } from '../../lifecycle/rules.ts';
import { auditHaltedKey } from '../../state/lineage.ts';
import type { RemoteBucket } from '../../remotes/remote.ts';
import type { Engine } from '../engine.ts';
import { deletedKey, versionsOfKey } from '../rows/row_keys.ts';
import { encodeContent } from '../rows/content_row.ts';
import { encodeDeleted } from '../rows/deleted_row.ts';
import { decodeVersion, encodeVersion } from '../rows/version_row.ts';
import {
  authorize,
  bucket,
  get,
  metadata,
  once,
  owner,
  put,
  ring,
  type ReadRing,
} from '../testing/encrypted_objects.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';
import { deleteTierObject, putTierObject } from './tier_objects.ts';
import { tiersOfRemote } from './tiers.ts';

const hourMs = 3_600_000;
const content = randomBytes(300_000);
const firstPart = Buffer.alloc(5 * 1024 ** 2, 'a part that shrinks');
const [oldKey, newKey] = ['11'.repeat(32), '22'.repeat(32)] as const;
const named = { bucket, key: 'k', authorize };
const place = { remote: 'far', bucket: 'cold', prefix: 'site' };

let nowMs: number;
let keys: ReadRing;
let fixture: Fixture;
let engine: Engine;
let remotes: TestRemotes;
let far: RemoteBucket;

beforeEach(async () => {
  nowMs = Date.UTC(2030, 0, 1, 12);
  keys = ring('a', { a: [oldKey] });
  remotes = new TestRemotes({ far: await openHarness() });
  far = await remotes.bucket(place);
  await far.send({ method: 'PUT' });
  const body = Buffer.from('<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>');
  await far.send({ method: 'PUT', query: { versioning: '' }, body });
  fixture = await openFixture({
    clock: () => nowMs,
    monotonicClock: () => nowMs,
    remotes: () => remotes,
    runsBackgroundJobs: false,
    gcDelayMs: hourMs,
    keepForBackupBytes: async () => 1,
    storageClasses: ['WIDE'],
    compression: { algorithm: 'zstd' },
    cache: { sizeBytes: 0 },
    lifecycle: { transitionRate: Infinity },
    encryption: { readKeyring: () => keys(), atRest: false, rotates: false },
  });
  // The class WIDE stands for one with an erasure code of its own.
  Object.assign(fixture.data, { isStoredAs: (_: unknown, storageClass: string) => storageClass !== 'WIDE' });
  ({ engine } = fixture);
  await engine.createBucket({ bucket, owner, region: 'eu-test-1' });
  await engine.tiers.add({ name: 'COLD', ...place });
});
afterEach(() => fixture.close());

function set(setting: BucketSetting, text: string | undefined, by = engine): Promise<void> {
  return by.updateBucketSettings({ bucket, authorize, change: () => ({ [setting]: text }) });
}

function rules(actions: Partial<LifecycleRule>): LifecycleRule[] {
  return [{ id: 'rule', enabled: true, filter: { form: 'filter' }, ...actions }];
}

function ruleTo(storageClass: string): string {
  return encodeLifecycle(rules({ transitions: [{ days: 0, storageClass }] }));
}

async function nextPass(): Promise<void> {
  nowMs += 48 * hourMs;
  await engine.runLifecycle();
}

async function moveTo(storageClass: string): Promise<void> {
  await set('lifecycle', ruleTo(storageClass));
  await nextPass();
}

async function recall(): Promise<void> {
  await engine.tiers.setRecalled('COLD', true);
  await engine.tiers.runNow();
}

async function collect(afterMs = 2 * hourMs): Promise<void> {
  nowMs += afterMs;
  await engine.collectGarbage();
  await engine.tiers.runNow();
}

async function copies(): Promise<{ here: number; there: number }> {
  const { versions } = await far.listVersions({ maxKeys: 100 });
  return {
    here: fixture.data.live.size,
    there: versions.filter(({ key }) => !key.includes('s3d-owner')).length,
  };
}

async function classes(): Promise<string[]> {
  const { items } = await fixture.state.scan({ table: 'versions', prefix: Buffer.from(bucket), limit: 100 });
  return items.map(({ value }) => decodeVersion(value).storageClass);
}

async function upload(more: Partial<Parameters<Engine['createMultipartUpload']>[0]> = {}): Promise<Buffer> {
  const { uploadId } = await engine.createMultipartUpload({ ...named, owner, metadata, ...more });
  const request = {
    ...named,
    uploadId,
    ...(more.encryption?.type === 'customer' && { customerKey: more.encryption.key }),
  };
  const parts = [];
  for (const [at, bytes] of [firstPart, content].entries()) {
    const body = { stream: once(bytes), sizeBytes: bytes.length };
    const { etag } = await engine.uploadPart({ ...request, partNumber: at + 1, body });
    parts.push({ partNumber: at + 1, etag });
  }
  await engine.completeMultipartUpload({ ...request, parts });
  return Buffer.concat([firstPart, content]);
}

/** Runs an action once, while the next upload to the tier is on its way. */
function duringUpload(action: () => Promise<unknown>): void {
  remotes.intercept = async (_call, apply) => {
    remotes.intercept = undefined;
    await action();
    return apply();
  };
}

function flipDownloads(at: number): void {
  remotes.intercept = async ({ method, key }, apply) => {
    const answer = await apply();
    if (method !== 'GET' || key === '') return answer;
    const bytes = Buffer.from(await answer.arrayBuffer());
    bytes[at]! ^= 1;
    return new Response(bytes, answer);
  };
}

describe('a transition', () => {
  it.each(['none', 'AES256', 'customer'] as const)(
    'changes nothing but the class, with encryption %s',
    async (type) => {
      const key = randomBytes(32);
      const request = { ...named, ...(type === 'customer' && { customerKey: key }) };
      await set('versioning', 'Enabled');
      await set('object-lock', '{}');
      const marks = { tags: new Map([['a', 'b']]), lock: { legalHold: true } };
      const whole = await upload({ ...marks, ...(type !== 'none' && { encryption: { type, key } }) });
      const head = (): Promise<ObjectHead> => engine.headObject({ ...request, parts: { after: 0, max: 9 } });
      const before = await head();
      const other = await fixture.another();
      // Replicas are compared by this, wherever each site keeps them.
      const keyless = async (): Promise<Buffer> =>
        buffer((await other.getObject({ ...named, mayReadKeyless: () => true })).body);
      const stored = await keyless();
      for (const [step, storageClass, there] of [
        [moveTo, 'WIDE', 0],
        [moveTo, 'COLD', 2],
        [recall, 'WIDE', 0],
      ] as const) {
        await step(storageClass);
        await collect();
        expect(await head()).toEqual({ ...before, storageClass, ...(there > 0 && { isInTier: true }) });
        expect((await buffer((await other.getObject(request)).body)).equals(whole)).toBe(true);
        expect((await keyless()).equals(stored)).toBe(true);
        expect(await copies()).toEqual({ here: 2 - there, there });
      }
    },
  );

  it('only relabels content that would be stored alike', async () => {
    await put(engine, 'k', content);
    await moveTo('STANDARD_IA');
    expect([await classes(), fixture.data.reads]).toEqual([['STANDARD_IA'], 0]);
  });

  it('moves what the preview counts, and leaves the newest noncurrent versions', async () => {
    await set('versioning', 'Enabled');
    for (const size of [0, 10, 20, 30]) await put(engine, 'k', content.subarray(0, size));
    const noncurrentTransitions = [{ days: 1, newer: 1, storageClass: 'COLD' }];
    const wanted = rules({ noncurrentTransitions, filter: { form: 'filter', smallerThan: 100 } });
    await nextPass();
    const preview = await engine.previewLifecycle({
      ...named,
      rules: wanted,
      authorizeTags: () => authorize,
    });
    expect(preview.effects.moved).toMatchObject({ count: 2, bytes: 10 });
    await set('lifecycle', encodeLifecycle(wanted));
    await nextPass();
    expect(await classes()).toEqual(['STANDARD', 'STANDARD', 'COLD', 'COLD']);
    await recall();
    expect(await classes()).not.toContain('COLD');
  });

  it.each([
    [undefined, 'STANDARD_IA', 'STANDARD_IA'],
    [undefined, 'GLACIER', 'STANDARD'],
    ['all_storage_classes_128K', 'STANDARD_IA', 'STANDARD'],
    ['all_storage_classes_128K', 'GLACIER', 'STANDARD'],
    ['varies_by_storage_class', 'STANDARD_IA', 'STANDARD'],
    ['varies_by_storage_class', 'COLD', 'STANDARD'],
    ['varies_by_storage_class', 'GLACIER', 'COLD'],
  ] as const)(
    'with the minimum %s to %s leaves a small object in %s',
    async (minimumSize, storageClass, small) => {
      if (storageClass === 'GLACIER') await engine.tiers.setAlias('COLD', storageClass, true);
      await put(engine, 'large', content.subarray(0, 128 * 1024));
      await put(engine, 'small', content.subarray(1, 128 * 1024));
      await nextPass();
      const transitions = [{ days: 0, storageClass }];
      await set('lifecycle', encodeLifecycle(rules({ transitions, ...(minimumSize && { minimumSize }) })));
      const preview = await engine.previewLifecycle({
        ...named,
        rules: rules({ transitions }),
        authorizeTags: () => authorize,
      });
      expect(preview.effects.moved.count).toBe(small === 'STANDARD' ? 1 : 2);
      await nextPass();
      expect(await classes()).toEqual([storageClass.replace('GLACIER', 'COLD'), small]);
    },
  );

  it('can name an alias, which means one tier for as long as a rule has it', async () => {
    const { tiers } = engine;
    await tiers.add({ ...place, name: 'DEEP_ARCHIVE', prefix: 'deep' });
    await expect(moveTo('GLACIER')).rejects.toThrow('s3d admin tier alias');
    await tiers.setAlias('COLD', 'GLACIER', true);
    await tiers.setAlias('COLD', 'GLACIER', true);
    await expect(tiers.setAlias('COLD', 'GLACIER_IR', true)).rejects.toThrow('an alias is');
    await expect(tiers.setAlias('COLD', 'DEEP_ARCHIVE', true)).rejects.toThrow('there is a storage class');
    await expect(tiers.setAlias('DEEP_ARCHIVE', 'GLACIER', true)).rejects.toThrow('alias of tier COLD');
    await expect(tiers.add({ ...place, name: 'GLACIER' })).rejects.toThrow('alias of tier COLD');

    const steps = [{ days: 1, storageClass: 'GLACIER' }];
    const written = encodeLifecycle(rules({ transitions: steps, noncurrentTransitions: steps }));
    await set('lifecycle', written);
    const { settings } = await engine.headBucket(named);
    expect(lifecycleConfigurationXml(settings.get('lifecycle')!)).toBe(lifecycleConfigurationXml(written));
    await expect(tiers.remove('COLD')).rejects.toThrow('named by a lifecycle rule');
    await expect(tiers.setAlias('COLD', 'GLACIER', false)).rejects.toThrow('named by a lifecycle rule');
    await moveTo('COLD');
    await tiers.setAlias('COLD', 'GLACIER', false);
    await expect(moveTo('GLACIER')).rejects.toMatchObject({ code: 'InvalidStorageClass' });
  });

  it('is refused for an unknown class, and while a process is too old for it', async () => {
    await expect(moveTo('GLACIER')).rejects.toMatchObject({ code: 'InvalidStorageClass' });
    const mixed = await fixture.another({
      requireFormat: () => Promise.reject(new BackendError('ServiceUnavailable', 'upgrade')),
    });
    await expect(set('lifecycle', ruleTo('WIDE'), mixed)).rejects.toThrow('upgrade');
    await set('lifecycle', encodeLifecycle(rules({ abortDays: 1 })), mixed);
  });

  it('waits for replication and migration, as an expiration does', async () => {
    const marks = [{ replication: 'PENDING' }, { replication: 'FAILED' }, { isAtSource: true }, {}] as const;
    await set('versioning', 'Enabled');
    for (let count = 0; count <= marks.length; count++) await put(engine, 'k', content);
    const { items } = await fixture.state.scan({
      table: 'versions',
      prefix: versionsOfKey(bucket, 'k'),
      limit: 9,
    });
    for (const [at, { key, value }] of items.slice(1).entries())
      await fixture.state.set('versions', key, encodeVersion({ ...decodeVersion(value), ...marks[at] }));
    const noncurrentTransitions = [{ days: 0, storageClass: 'WIDE' }];
    await set(
      'lifecycle',
      encodeLifecycle(rules({ noncurrentTransitions, noncurrentExpiration: { days: 5 } })),
    );
    const waiting = Array<string>(4).fill('STANDARD');
    await set('migration', '{}');
    await nextPass();
    expect(await classes()).toEqual([...waiting, 'STANDARD']);
    await set('migration', undefined);
    await nextPass();
    expect(await classes()).toEqual([...waiting, 'WIDE']);
    await nextPass();
    expect(await classes()).toEqual(waiting);
  });

  it('lets a download finish that outlasts the delay', async () => {
    const whole = await upload();
    const { body } = await engine.getObject(named);
    await moveTo('COLD');
    await collect();
    expect((await buffer(body)).equals(whole)).toBe(true);
    await collect();
    expect(await copies()).toEqual({ here: 0, there: 2 });
  });

  it.each(['during', 'after'])('survives the retirement of a master key %s it', async (when) => {
    await put(engine, 'k', content, { encryption: { type: 'AES256' } });
    const rotate = async (): Promise<void> => {
      keys = ring('b', { a: [oldKey], b: [newKey] });
      await engine.reloadKeys();
      await engine.rotateKeys();
    };
    if (when === 'during') duringUpload(rotate);
    await moveTo('COLD');
    if (when === 'after') await rotate();
    keys = ring('b', { b: [newKey] });
    await engine.reloadKeys();
    expect([await classes(), (await get(engine, 'k')).equals(content)]).toEqual([['COLD'], true]);
  });

  it.each<[string, () => void]>([
    ['the object is replaced', () => duringUpload(() => put(engine, 'k', content))],
    ['the rule is removed', () => duringUpload(() => set('lifecycle', undefined))],
    ['the tier is recalled', () => duringUpload(recall)],
    ['its gateway counts as gone', () => duringUpload(() => collect().then(() => collect()))],
    ['the copy comes back wrong', () => flipDownloads(200_000)],
  ])('is given up without an orphan if %s', async (_, disturb) => {
    await put(engine, 'k', content);
    disturb();
    await moveTo('COLD');
    await collect();
    expect([await classes(), await copies()]).toEqual([['STANDARD'], { here: 1, there: 0 }]);
    expect((await get(engine, 'k')).equals(content)).toBe(true);
  });

  it('commits no copy whose epoch has ended', async () => {
    await put(engine, 'k', content);
    const conditions = [{ table: 'state', key: Buffer.from('epoch/1'), exists: true }];
    fixture.data.afterWrite = (written) => ({ ...written, conditions });
    await moveTo('WIDE');
    expect([await classes(), fixture.data.live.size]).toEqual([['STANDARD'], 1]);
  });
});

describe.each(['WIDE', 'COLD', 'recall'])('a move (%s) that fails at each step', (kind) => {
  it.each(['crash', 'lost answer'])(
    'by a %s loses nothing and leaves nothing',
    { timeout: 120_000 },
    async (fault) => {
      const move = kind === 'recall' ? () => engine.tiers.runNow() : nextPass;
      let steps = 0;
      let failAt = Infinity;
      const step = async <T>(_: unknown, apply: () => Promise<T>): Promise<T> => {
        if (++steps >= failAt && fault === 'crash') throw new UnavailableError('the gateway is gone');
        const isLost = steps === failAt;
        const result = await apply();
        if (isLost) throw new Error('the answer is lost');
        return result;
      };
      fixture.state.onBatch = step;
      remotes.intercept = step;
      await set('lifecycle', ruleTo(kind === 'WIDE' ? kind : 'COLD'));
      for (let at = 1, hasFailed = true; hasFailed; at++) {
        const whole = await upload();
        if (kind === 'recall') {
          await engine.tiers.setRecalled('COLD', false);
          await nextPass();
          await engine.tiers.setRecalled('COLD', true);
        }
        failAt = steps + at;
        await Promise.allSettled([move()]);
        hasFailed = steps >= failAt;
        expect(hasFailed || at > 4).toBe(true);
        failAt = Infinity;
        await collect();
        await move();
        await collect();
        expect(await classes()).toEqual([kind === 'recall' ? 'STANDARD' : kind]);
        expect((await get(engine, 'k')).equals(whole)).toBe(true);
        await engine.deleteObject(named);
        await collect();
        expect(await copies()).toEqual({ here: 0, there: 0 });
        expect(await Array.fromAsync(fixture.state.listKeys('objects', Buffer.of()))).toEqual([]);
        expect(await engine.tiers.list()).toMatchObject([
          { versions: 0, bytes: 0, remoteObjects: 0, remoteBytes: 0 },
        ]);
      }
    },
  );
});

describe('a tier', () => {
  beforeEach(async () => {
    await put(engine, 'k', content);
    await moveTo('COLD');
    await collect();
  });

  it('takes no object of a tier, so that a bucket which leads back to itself does not grow', async () => {
    const [object] = (await far.listVersions({ maxKeys: 1 })).versions;
    const stored = await far.get(object!);
    await engine.putObject({
      ...named,
      key: 'of a tier',
      owner,
      metadata: stored.metadata,
      body: { stream: stored.body },
    });
    await nextPass();
    expect(await classes()).toEqual(['COLD', 'STANDARD']);
  });

  it('sees no plain text, and can not make a read return a wrong byte', async () => {
    const [object] = (await far.listVersions({ maxKeys: 1 })).versions;
    expect((await buffer((await far.get(object!)).body)).includes(content.subarray(0, 16))).toBe(false);
    const read = async (): Promise<Buffer> =>
      buffer((await engine.getObject({ ...named, range: { start: 131_070, end: 131_079 } })).body);
    expect(await read()).toEqual(content.subarray(131_070, 131_080));
    flipDownloads(131_071);
    await expect(read()).rejects.toThrow();
    await recall();
    const [tier] = await engine.tiers.list();
    expect(tier?.versions).toBe(1);
    expect(tier?.lastError).toContain('"bbb/k"');
  });

  it('keeps deleted content for the delay, for the last backup and while deletion is halted', async () => {
    const backUp = (): Promise<void> =>
      fixture.state.batch({
        conditions: [],
        operations: recordBackup({ createdMs: nowMs, index: nowMs }, []),
      });
    await engine.deleteObject(named);
    await collect(60_000);
    await backUp();
    // Local garbage exceeds the space for backups, which is no reason to delete in a tier.
    await put(engine, 'local', content);
    await engine.deleteObject({ ...named, key: 'local' });
    await collect();
    expect(await copies()).toEqual({ here: 0, there: 1 });
    await backUp();
    await engine.collectGarbage();
    await fixture.state.set('state', auditHaltedKey, Buffer.from('restored'));
    await collect();
    expect((await copies()).there).toBe(1);
    await fixture.state.delete('state', auditHaltedKey);
    await collect();
    expect((await copies()).there).toBe(0);
  });

  it('that is away gives 503, gets few attempts, and holds up no other garbage', async () => {
    remotes.intercept = () => Promise.reject(new Error('no route'));
    await expect(get(engine, 'k')).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    const others = Array.from({ length: 12 }, (_, at) => `other-${at}`);
    for (const key of others) await put(engine, key, content);
    await nextPass();
    expect((await engine.tiers.list())[0]?.remoteObjects).toBeLessThan(others.length);
    for (const key of ['k', ...others]) await engine.deleteObject({ ...named, key });
    await collect();
    remotes.intercept = undefined;
    expect(await copies()).toEqual({ here: 0, there: 1 });
    await collect();
    expect((await copies()).there).toBe(0);
  });

  it('is the only remote place where garbage is deleted', async () => {
    const remote = { remote: 'far', bucket: 'cold', key: 'theirs', etag: '', isSource: true } as const;
    await far.put({ key: remote.key, body: once(content), sizeBytes: content.length });
    const contentId = randomBytes(32);
    await fixture.state.set('objects', contentId, encodeContent({ sizeBytes: content.length, remote }));
    await fixture.state.set('objects', deletedKey(contentId), encodeDeleted({ deletedMs: nowMs }));
    await collect();
    expect([await fixture.state.exists('objects', contentId), (await copies()).there]).toEqual([false, 2]);
  });

  it('passes its content on to another tier', async () => {
    await engine.tiers.add({ ...place, name: 'ICE' });
    await moveTo('ICE');
    await collect();
    expect(await engine.tiers.list()).toMatchObject([
      { versions: 0, remoteObjects: 0 },
      { versions: 1, bytes: content.length, remoteObjects: 1 },
    ]);
    expect((await get(engine, 'k')).equals(content)).toBe(true);
  });

  it('can be removed only when nothing needs it', async () => {
    await expect(engine.tiers.remove('COLD')).rejects.toThrow('still holds content');
    await engine.deleteObject(named);
    await recall();
    await expect(engine.tiers.remove('COLD')).rejects.toThrow("rule of bucket 'bbb'");
    await set('lifecycle', undefined);
    await expect(engine.tiers.remove('COLD')).rejects.toThrow('old copies');
    await collect();
    expect(await tiersOfRemote(fixture.state, 'far')).toEqual(['the tier COLD']);
    await engine.tiers.remove('COLD');
    expect(await tiersOfRemote(fixture.state, 'far')).toEqual([]);
  });

  it('needs a free name and a bucket that works', async () => {
    for (const [wrong, code] of [
      [{ name: 'COLD' }, 'TierExists'],
      [{ name: 'WIDE' }, 'TierExists'],
      [{ name: 'a\0' }, 'InvalidArgument'],
      [{ prefix: '../x' }, 'InvalidArgument'],
      [{ remote: 'other' }, 'NoSuchRemote'],
      [{ bucket: 'other' }, 'NoSuchBucket'],
    ] as const)
      await expect(engine.tiers.add({ ...place, name: 'NEW', ...wrong })).rejects.toMatchObject({ code });
  });
});

describe('an object of a tier', () => {
  it('is uploaded in parts if it is large, and deleted with its unfinished uploads', async () => {
    const whole = Buffer.concat([firstPart, content]);
    const object = { key: 'large', sizeBytes: whole.length, partBytes: firstPart.length };
    await expect(putTierObject(far, { ...object, body: once(firstPart) })).rejects.toThrow('delivered');
    expect((await putTierObject(far, { ...object, body: once(whole) })).etag).toMatch(/-2$/);
    expect((await buffer((await far.get(object)).body)).equals(whole)).toBe(true);
    await deleteTierObject(far, object);
    expect([await far.listUploads(object), (await copies()).there]).toEqual([[], 0]);
  });

  it('is read and deleted at a remote that returns version IDs without having versions', async () => {
    remotes.intercept = async ({ query }, apply) =>
      query.has('versionId') || query.has('versions')
        ? new Response('<Error><Code>NotImplemented</Code></Error>', { status: 501 })
        : apply();
    await put(engine, 'k', content);
    await moveTo('COLD');
    expect([await classes(), (await get(engine, 'k')).equals(content)]).toEqual([['COLD'], true]);
    await engine.deleteObject(named);
    await collect();
    expect((await copies()).there).toBe(0);
  });
});
