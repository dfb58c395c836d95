import { execFileSync } from 'node:child_process';
import type fs from 'node:fs';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { readHead } from '../../s3/client/object_headers.ts';
import { compareKeys } from '../migration/source.ts';
import { MinioDisks } from './minio_disks.ts';
import { listAll } from './testing/snapshot.ts';
import { formatDisks, hashes, pack, writeFile, writeKey, xlMeta } from './testing/written_disks.ts';

const hanging = vi.hoisted(() => ({ below: '\0', release: Promise.resolve() }));

vi.mock('node:fs', async (original) => {
  const real = await original<typeof fs & { default: typeof fs }>();
  function open(path: string, ...rest: [number, () => void]): void {
    if (path.startsWith(hanging.below)) void hanging.release.then(() => real.open(path, ...rest));
    else real.open(path, ...rest);
  }
  return { ...real, default: { ...real.default, open } };
});

const internal = 'x-minio-internal-';

describe('open', () => {
  it.each([
    ['FsMode', { format: 'fs', xl: undefined }],
    ['Unsupported', { version: '2' }],
  ])('refuses with %s', async (code, fields) => {
    await expect(MinioDisks.open(formatDisks(1, fields))).rejects.toMatchObject({ code });
  });

  it('refuses blank folders, and disks of different deployments', async () => {
    const [mine = ''] = formatDisks(2);
    const [, other = ''] = formatDisks(2, { id: '11111111-0000-4000-8000-123456789abc' });
    await expect(MinioDisks.open([mine, other])).rejects.toThrow('different deployments');
    await expect(MinioDisks.open([join(mine, 'old'), join(mine, 'absent')])).rejects.toMatchObject({
      code: 'NotMinio',
    });
  });

  it("refuses one host's disks, even if they are enough to read", async () => {
    const [mine = '', other = ''] = formatDisks(2);
    const body = Buffer.concat([Buffer.of(1, 0, 1, 0), pack({ pls: [{ cl: 'http://host{1...2}/data' }] })]);
    const shard = Buffer.concat([hashes.ofShard(body), body]);
    const fields = { EcN: 1, EcDist: [1, 2], Size: body.length, PartSizes: [body.length] };
    writeKey(join(mine, '.minio.sys'), 'pool.bin', [{ fields }]);
    writeFile(join(mine, '.minio.sys/pool.bin/09090909-0909-0909-0909-090909090909/part.1'), shard);
    await expect(MinioDisks.open([mine])).rejects.toThrow('only 1 of its 2 disks were named');
    rmSync(join(other, '.minio.sys'), { recursive: true });
    expect((await MinioDisks.open([mine, other])).missingDisks).toBe(1);
  });
});

describe('listings', () => {
  const uuid = '0b1c2d3e-0000-4000-8000-123456789abc';
  const text = fc
    .array(fc.constantFrom('a', 'b', '/', '/', '-', '0', '\uff5e', '😀', uuid), { maxLength: 5 })
    .map((parts) => parts.join(''));
  const keySets = fc.uniqueArray(
    text.filter((key) => /^[^/]/.test(key) && !key.includes('//')),
    { maxLength: 25, size: 'max' },
  );
  const requests = fc.record({
    prefix: fc.oneof(
      fc.constant(''),
      text.map((key) => Array.from(key).slice(0, 2).join('')),
    ),
    keyMarker: fc.oneof(fc.constant(''), text),
    delimiter: fc.constantFrom('', '/', '-'),
    maxKeys: fc.integer({ min: 1, max: 9 }),
    isCurrent: fc.boolean(),
  });

  it.each([0, Infinity])(
    "equal S3's for any keys, prefix, delimiter and marker (thread after %d)",
    async (threadAfter) => {
      const paths = formatDisks(1);
      const folder = join(paths[0]!, 'old');
      const bucket = (await MinioDisks.open(paths, { threadAfter, namesInMemory: 8 })).bucket(
        'old',
        readHead,
      );
      await fc.assert(
        fc.property(keySets, fc.array(requests, { minLength: 6, maxLength: 6 }), async (keys, listings) => {
          rmSync(folder, { recursive: true });
          mkdirSync(join(folder, 'empty/folder'), { recursive: true });
          for (const key of keys) writeKey(folder, key);
          for (const key of keys.slice(0, 5)) writeFile(join(folder, key, uuid, 'part.1'), '');
          for (const { prefix, keyMarker, delimiter, ...listing } of listings) {
            const entries = keys
              .filter((key) => key.startsWith(prefix))
              .sort(compareKeys)
              .map((key) => {
                const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
                return at < 0 ? { key, isPrefix: false } : { key: key.slice(0, at + 1), isPrefix: true };
              })
              .filter(({ key }) => compareKeys(key, keyMarker) > 0);
            const { versions, prefixes } = await listAll(bucket, {
              prefix,
              keyMarker,
              delimiter,
              ...listing,
            });
            expect(versions.map(({ key }) => key)).toEqual(
              entries.filter(({ isPrefix }) => !isPrefix).map(({ key }) => key),
            );
            expect(prefixes).toEqual([
              ...new Set(entries.filter(({ isPrefix }) => isPrefix).map(({ key }) => key)),
            ]);
          }
        }),
        { numRuns: 20 },
      );
    },
  );

  it('sort a large folder once, in a file, and again when it has changed', async () => {
    const paths = formatDisks(1);
    const [folder, scratch] = [join(paths[0]!, 'old'), join(paths[0]!, '../scratch')];
    const keys = Array.from({ length: 1500 }, (_, at) => `key-${at}`).sort();
    for (const key of keys) writeKey(folder, key);
    mkdirSync(scratch);
    const bucket = (await MinioDisks.open(paths, { scratch, namesInMemory: 100 })).bucket('old', readHead);
    await bucket.listVersions({ maxKeys: 1 });
    expect(readdirSync(scratch)).toEqual([]);
    // Without this folder, sorting again would fail.
    rmSync(scratch, { recursive: true });
    expect((await listAll(bucket, { maxKeys: 400 })).versions.map(({ key }) => key)).toEqual(keys);
    writeKey(folder, 'new');
    await expect(listAll(bucket)).rejects.toMatchObject({ isTransient: true });
    mkdirSync(scratch);
    expect((await listAll(bucket, { prefix: 'n' })).versions).toMatchObject([{ key: 'new' }]);
  });

  it('do not sort a folder again while its keys are freed, until MinIO has run', async () => {
    const [disk = ''] = formatDisks(1);
    const [folder, scratch] = [join(disk, 'old'), join(disk, '../scratch')];
    const keys = Array.from({ length: 1500 }, (_, at) => `key-${at}`).sort();
    for (const key of keys) writeKey(folder, key);
    writeFile(join(disk, '.minio.sys/s3d-freed-keys/old'), '1\n');
    mkdirSync(scratch);
    const disks = await MinioDisks.open([disk], { scratch, namesInMemory: 100, threadAfter: 0 });
    const bucket = disks.bucket('old', readHead);
    await bucket.listVersions({ maxKeys: 1 });
    rmSync(scratch, { recursive: true });
    for (const key of keys.splice(1, 1200)) rmSync(join(folder, key), { recursive: true });
    // The second listing skips what the first has found gone.
    for (const maxKeys of [400, 7])
      expect((await listAll(bucket, { maxKeys })).versions.map(({ key }) => key)).toEqual(keys);
    mkdirSync(scratch);
    writeKey(folder, 'key-1');
    mkdirSync(join(disk, '.minio.sys/tmp'));
    expect((await listAll(bucket)).versions.map(({ key }) => key)).toEqual([...keys, 'key-1'].sort());
  });
});

describe('versions', () => {
  it("leaves out deleted ones, and counts those that can't be read", async () => {
    const paths = formatDisks(1);
    const folder = join(paths[0]!, 'old');
    writeKey(folder, 'kept', [
      { id: 1, time: 3, isMarker: true, metadata: { [`${internal}free-version`]: '' } },
      { id: 2, time: 2, metadata: { [`${internal}purgestatus`]: 'arn=PENDING;' } },
      { body: 'kept' },
    ]);
    writeKey(folder, 'tiered', [{ metadata: { [`${internal}transition-status`]: 'complete' } }]);
    writeKey(folder, 'sse-c', [{ metadata: { 'X-Minio-Internal-Server-Side-Encryption-Sealed-Key': 'x' } }]);
    writeFile(join(folder, 'ancient/xl.json'), '{}');
    writeFile(join(folder, 'future/xl.meta'), xlMeta([{}], 4));
    writeFile(join(folder, 'empty/xl.meta'), '');
    mkdirSync(join(folder, 'pipe'));
    execFileSync('mkfifo', [join(folder, 'pipe/xl.meta')]);
    const disks = await MinioDisks.open(paths, { threadAfter: 0 });
    const { buckets, unreadable } = await disks.survey();
    expect(buckets).toEqual([{ name: 'old', objects: 7, versions: 7, bytes: 4, unreadable: 6 }]);
    expect(
      Object.fromEntries(unreadable.map(({ reason, examples }) => [reason, examples.map(({ key }) => key)])),
    ).toEqual({
      ...{ legacy: ['ancient'], damaged: ['empty', 'pipe'], 'unknown-format': ['future'] },
      ...{ 'customer-key': ['sse-c'], tiered: ['tiered'] },
    });
    const bucket = disks.bucket('old', readHead);
    expect(Buffer.concat(await Array.fromAsync((await bucket.get({ key: 'kept' })).body)).toString()).toBe(
      'kept',
    );
    await expect(bucket.head({ key: 'tiered' })).rejects.toMatchObject({ status: 500, isTransient: false });
    await expect(bucket.delete({ key: 'kept' })).rejects.toMatchObject({ status: 405 });
    await expect(listAll(disks.bucket('absent', readHead))).rejects.toMatchObject({ code: 'NoSuchBucket' });
  });

  it('does not believe a disk that MinIO was healing that a key is absent', async () => {
    const [full = '', ...others] = formatDisks(4);
    writeKey(join(full, 'old'), 'key');
    const keysOn = async (): Promise<unknown> =>
      (await (await MinioDisks.open([full, ...others])).survey()).buckets;
    expect(await keysOn()).toMatchObject([{ versions: 0 }]);
    for (const path of others.slice(1)) writeFile(join(path, '.minio.sys/buckets/.healing.bin'), '');
    expect(await keysOn()).toMatchObject([{ versions: 1, unreadable: 1 }]);
  });

  it('goes on without a disk that hangs', async () => {
    const paths = formatDisks(4);
    for (const path of paths) writeKey(join(path, 'old'), 'key');
    const bucket = (await MinioDisks.open(paths, { timeoutMs: 2000 })).bucket('old', readHead);
    const { promise, resolve } = Promise.withResolvers<undefined>();
    Object.assign(hanging, { below: paths[0], release: promise });
    onTestFinished(() => resolve(undefined));
    expect(await bucket.head({ key: 'key' })).toMatchObject({ etag: 'etag-1' });
    await expect(listAll(bucket)).rejects.toMatchObject({ isTransient: true });
    expect((await listAll(bucket)).versions).toHaveLength(1);
  });
});
