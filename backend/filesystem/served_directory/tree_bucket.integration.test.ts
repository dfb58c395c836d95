import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import {
  appendFile,
  chmod,
  cp,
  link,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  symlink,
  utimes,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  alice,
  anyone,
  bytesOf,
  get,
  keysOf,
  md5,
  put,
  refusal,
  startUpload,
  uploadParts,
} from '../../../tests/contract/requests.ts';
import { BackendError } from '../../errors.ts';
import type { Engine } from '../../engine/engine.ts';
import { LocalState } from '../local_state.ts';
import { openFilesystemBackend } from '../filesystem_backend.ts';

const bucket = 'served';
let base: string;
let tree: string;
let backend: Engine;
/** Offset of the backend's clock. Files count as settled two seconds after their last change. */
let aheadMs = 0;

async function open(): Promise<Engine> {
  return openFilesystemBackend({
    basePath: join(base, 'data'),
    region: 'eu-test-1',
    logger: quietLogger,
    clock: () => Date.now() + aheadMs,
    buckets: [
      { name: bucket, owner: alice, public: true, pathname: tree },
      { name: 'engine-kept', owner: alice, public: false },
    ],
  });
}

/** Repeats a change until the file has another change time. The file system's clock may tick only every few milliseconds. */
async function changeLater(path: string, change: () => Promise<void>): Promise<void> {
  const { ctimeNs } = await stat(path, { bigint: true });
  do await change();
  while ((await stat(path, { bigint: true })).ctimeNs === ctimeNs);
}

beforeEach(async () => {
  aheadMs = 0;
  base = await mkdtemp(join(tmpdir(), 's3d-tree-'));
  tree = join(base, 'tree');
  await mkdir(tree);
  backend = await open();
});
afterEach(async () => {
  await backend.close();
  await rm(base, { recursive: true });
});

const at = (key: string): { bucket: string; key: string; authorize: typeof anyone } => ({
  bucket,
  key,
  authorize: anyone,
});

describe('a served directory', () => {
  it('shows what is in it already, and what others change, at once', async () => {
    await mkdir(join(tree, 'sub', 'empty'), { recursive: true });
    await writeFile(join(tree, 'sub', 'a.txt'), 'one');
    expect(await keysOf(backend, bucket)).toEqual(['sub/a.txt']);
    const head = await backend.headObject(at('sub/a.txt'));
    expect(head).toMatchObject({ etag: md5('one'), sizeBytes: 3, metadata: { system: {}, user: {} } });
    expect(head.checksum?.algorithm).toBe('CRC64NVME');
    await writeFile(join(tree, 'sub', 'a.txt'), 'two');
    expect((await backend.headObject(at('sub/a.txt'))).etag).toBe(md5('two'));
    expect((await get(backend, at('sub/a.txt'))).toString()).toBe('two');
    await rm(join(tree, 'sub', 'a.txt'));
    await refusal(backend.headObject(at('sub/a.txt')), 'NoSuchKey');
    const rolled = await backend.listObjects({
      bucket,
      prefix: '',
      delimiter: '/',
      maxKeys: 10,
      authorize: anyone,
    });
    expect(rolled).toEqual({ objects: [], prefixes: [] });
  });

  it('keeps objects as plain files of the same names', async () => {
    await put(backend, at('dir/file.bin'), 'content');
    expect(await readFile(join(tree, 'dir', 'file.bin'), 'utf8')).toBe('content');
    await backend.deleteObject(at('dir/file.bin'));
    expect(await readdir(tree)).toEqual(['.s3d']);
    expect(await readdir(join(tree, '.s3d', 'tmp'))).toEqual([]);
  });

  it('gives files the type that their name stands for, unless an upload has given another', async () => {
    await mkdir(join(tree, 'site'));
    await writeFile(join(tree, 'site', 'index.html'), '<p>');
    const typeOf = async (key: string): Promise<string | undefined> =>
      (await backend.headObject(at(key))).metadata.system.contentType;
    expect(await typeOf('site/index.html')).toBe('text/html');
    const metadata = { system: { contentType: 'text/x-own' }, user: {} };
    await put(backend, at('site/own.html'), 'x', { metadata });
    expect(await typeOf('site/own.html')).toBe('text/x-own');
  });

  it('takes metadata as said of the very file it was said of', async () => {
    const metadata = { system: { contentType: 'text/css' }, user: { a: 'b' } };
    await put(backend, at('k'), 'x', { metadata });
    expect((await backend.headObject(at('k'))).metadata).toEqual(metadata);
    await backend.close();
    backend = await open();
    expect((await backend.headObject(at('k'))).metadata).toEqual(metadata);
    await writeFile(join(tree, 'k'), 'changed by somebody');
    expect((await backend.headObject(at('k'))).metadata).toEqual({ system: {}, user: {} });
  });

  it('notices a change after which the file has its old modification time again', async () => {
    aheadMs = 10_000;
    const path = join(tree, 'k');
    const metadata = { system: {}, user: { a: 'b' } };
    await put(backend, at('k'), 'aaaa', { metadata });
    for (const content of ['bbbb', 'cccc']) {
      const { atime, mtime } = await stat(path);
      await changeLater(path, async () => {
        await writeFile(path, content);
        await utimes(path, atime, mtime);
      });
      const head = await backend.headObject(at('k'));
      expect([head.etag, head.metadata.user]).toEqual([md5(content), {}]);
    }
  });

  it('keeps ETags and metadata when the directory is replaced by a copy', async () => {
    const metadata = { system: { contentType: 'text/css' }, user: { a: 'b' } };
    await put(backend, at('k'), 'content', { metadata });
    const upload = await startUpload(backend, at('parts'));
    const parts = await uploadParts(backend, upload, [Buffer.alloc(5 * 1024 * 1024, 1), 'end']);
    const { etag } = await backend.completeMultipartUpload({ ...upload, parts });
    for (const settledMs of [0, 10_000]) {
      await backend.close();
      await cp(tree, join(base, 'copy'), { recursive: true });
      await rm(tree, { recursive: true });
      await rename(join(base, 'copy'), tree);
      aheadMs = settledMs;
      backend = await open();
      for (let i = 0; i < 2; i++) {
        expect(await backend.headObject(at('k'))).toMatchObject({ etag: md5('content'), metadata });
        expect(await backend.headObject(at('parts'))).toMatchObject({ etag, partsCount: 2 });
      }
    }
  });

  it('completes no upload whose caller has lost the permission while the parts were joined', async () => {
    const upload = await startUpload(backend, at('parts'));
    const parts = await uploadParts(backend, upload, ['part']);
    let isAllowed = true;
    const request = {
      ...upload,
      parts,
      authorize: () => {
        if (!isAllowed) throw new BackendError('AccessDenied', 'no longer allowed');
      },
      renewCaller: () => {
        isAllowed = false;
        return Promise.resolve(true);
      },
    };
    await refusal(backend.completeMultipartUpload(request), 'AccessDenied');
    await refusal(backend.headObject(at('parts')), 'NoSuchKey');
    await backend.completeMultipartUpload({ ...upload, parts });
  });

  it('keeps ETag and metadata of a file that gets another mode or a hard link', async () => {
    const metadata = { system: { contentType: 'text/css' }, user: { a: 'b' } };
    await put(backend, at('k'), 'content', { metadata });
    const upload = await startUpload(backend, at('parts'));
    const parts = await uploadParts(backend, upload, [Buffer.alloc(5 * 1024 * 1024, 1), 'end']);
    await backend.completeMultipartUpload({ ...upload, parts });
    const before = [await backend.headObject(at('k')), await backend.headObject(at('parts'))];
    for (const key of ['k', 'parts']) {
      await changeLater(join(tree, key), () => chmod(join(tree, key), 0o600));
      await link(join(tree, key), join(base, key));
    }
    expect([await backend.headObject(at('k')), await backend.headObject(at('parts'))]).toEqual(before);
  });

  it('does not remember the ETag of a file that may still change within its tick', async () => {
    const path = join(tree, 'k');
    const tick = new Date();
    await writeFile(path, 'aaaa');
    await utimes(path, tick, tick);
    expect((await backend.headObject(at('k'))).etag).toBe(md5('aaaa'));
    await writeFile(path, 'bbbb');
    await utimes(path, tick, tick);
    expect((await backend.headObject(at('k'))).etag).toBe(md5('bbbb'));
  });

  it('forgets what it knew of earlier states of a file that others change', async () => {
    aheadMs = 10_000;
    await put(backend, at('k'), 'x', { metadata: { system: {}, user: { a: 'b' } } });
    const path = join(tree, 'k');
    for (let i = 0; i < 3; i++) {
      await writeFile(path, `state ${i}`);
      const settled = new Date(Date.now() - 60_000 - i * 1000);
      await utimes(path, settled, settled);
      await backend.headObject(at('k'));
    }
    await backend.close();
    const state = await LocalState.open(join(base, 'data', 'state'));
    const rows: string[] = [];
    for await (const key of state.listKeys('state', Buffer.from('tree:facts:')))
      rows.push(Buffer.from(key).toString());
    await state.close();
    backend = await open();
    expect(rows).toHaveLength(1);
  });

  it('lets a and a/b live together, whichever came first, and outlive a restart', async () => {
    await put(backend, at('a'), 'file');
    await put(backend, at('a/b'), 'below');
    await put(backend, at('c/d'), 'below');
    await put(backend, at('c'), 'file');
    await put(backend, at('c/'), 'marker');
    const all = ['a', 'a/b', 'c', 'c/', 'c/d'];
    expect(await keysOf(backend, bucket)).toEqual(all);
    await backend.close();
    backend = await open();
    expect(await keysOf(backend, bucket)).toEqual(all);
    expect((await get(backend, at('a/b'))).toString()).toBe('below');
    expect((await get(backend, at('c'))).toString()).toBe('file');
    for (const key of all) await backend.deleteObject(at(key));
    expect(await keysOf(backend, bucket)).toEqual([]);
    await backend.close();
    backend = await open();
    expect(await keysOf(backend, bucket)).toEqual([]);
    expect(await readdir(join(tree, '.s3d', 'keys'))).toEqual([]);
  });

  it('prefers the plain file where somebody made one beside a hidden one, and drops the hidden one on writing', async () => {
    await put(backend, at('a'), 'file');
    await put(backend, at('a/b'), 'hidden');
    await rm(join(tree, 'a'));
    await mkdir(join(tree, 'a'));
    await writeFile(join(tree, 'a', 'b'), 'plain');
    expect((await get(backend, at('a/b'))).toString()).toBe('plain');
    expect(await keysOf(backend, bucket)).toEqual(['a/b']);
    await put(backend, at('a/b'), 'written');
    await rm(join(tree, 'a'), { recursive: true });
    await refusal(backend.headObject(at('a/b')), 'NoSuchKey');
    expect(await keysOf(backend, bucket)).toEqual([]);
  });

  it('follows no symbolic link, to read, list, write or delete', async () => {
    const outside = join(base, 'outside');
    await mkdir(outside);
    await writeFile(join(outside, 'secret'), 'secret');
    await symlink(join(outside, 'secret'), join(tree, 'file-link'));
    await symlink(outside, join(tree, 'dir-link'));
    await symlink('/etc', join(tree, 'etc'));
    expect(await keysOf(backend, bucket)).toEqual([]);
    for (const key of ['file-link', 'dir-link/secret', 'dir-link', 'etc/passwd']) {
      await refusal(backend.getObject(at(key)), 'NoSuchKey');
    }
    await put(backend, at('file-link'), 'mine');
    await put(backend, at('dir-link/secret'), 'mine');
    await put(backend, at('dir-link/new'), 'mine');
    expect((await get(backend, at('file-link'))).toString()).toBe('mine');
    expect((await get(backend, at('dir-link/secret'))).toString()).toBe('mine');
    await backend.deleteObject(at('dir-link/secret'));
    await backend.deleteObject(at('file-link'));
    expect(await readdir(outside)).toEqual(['secret']);
    expect(await readFile(join(outside, 'secret'), 'utf8')).toBe('secret');
    expect(await readFile(join(tree, 'file-link'), 'utf8')).toBe('secret');
  });

  it('lets no key out of the directory, nor into what is its own', async () => {
    await writeFile(join(base, 'beside'), 'beside');
    for (const key of [
      '../beside',
      'x/../../beside',
      '/../beside',
      './../beside',
      '..',
      '.s3d/tmp/x',
      '.s3d/keys/y',
    ]) {
      await refusal(backend.getObject(at(key)), 'NoSuchKey');
      await put(backend, at(key), 'mine');
      expect((await get(backend, at(key))).toString()).toBe('mine');
      await backend.deleteObject(at(key));
    }
    expect(await readFile(join(base, 'beside'), 'utf8')).toBe('beside');
    expect((await readdir(base)).sort()).toEqual(['beside', 'data', 'tree']);
    expect(await readdir(join(tree, '.s3d', 'tmp'))).toEqual([]);
  });

  it('is not led out by whoever swaps a directory for a link while keys are resolved', async () => {
    const outside = join(base, 'outside');
    await mkdir(join(outside, 'deep'), { recursive: true });
    await writeFile(join(outside, 'deep', 'k'), 'secret');
    await mkdir(join(tree, 'd', 'deep'), { recursive: true });
    await writeFile(join(tree, 'd', 'deep', 'k'), 'inside');
    await symlink(outside, join(tree, 'link'));
    const swapping = new AbortController();
    const swapper = (async () => {
      while (!swapping.signal.aborted) {
        await rename(join(tree, 'd'), join(tree, 'parked'));
        await rename(join(tree, 'link'), join(tree, 'd'));
        await rename(join(tree, 'd'), join(tree, 'link'));
        await rename(join(tree, 'parked'), join(tree, 'd'));
      }
    })();
    const seen = new Set<string>();
    for (let i = 0; i < 300; i++) {
      const outcome = await get(backend, at('d/deep/k')).then(
        (bytes) => bytes.toString(),
        () => 'refused',
      );
      seen.add(outcome);
    }
    swapping.abort();
    await swapper;
    expect([...seen].filter((outcome) => outcome !== 'inside' && outcome !== 'refused')).toEqual([]);
  });

  it('does not wait for pipes, and leaves what is no file alone', async () => {
    execFileSync('mkfifo', [join(tree, 'pipe')]);
    await refusal(backend.getObject(at('pipe')), 'NoSuchKey');
    expect(await keysOf(backend, bucket)).toEqual([]);
    await put(backend, at('pipe'), 'mine');
    expect((await get(backend, at('pipe'))).toString()).toBe('mine');
    expect((await stat(join(tree, 'pipe'))).isFIFO()).toBe(true);
  });

  it('breaks off a read of a file that is changed meanwhile', async () => {
    const path = join(tree, 'log');
    await writeFile(path, Buffer.alloc(3_000_000, 1));
    const read = await backend.getObject(at('log'));
    await appendFile(path, 'more');
    await expect(bytesOf(read)).rejects.toThrow('changed');
    // A replacement is a new file, so the reader keeps reading the old one.
    await put(backend, at('log'), Buffer.alloc(3_000_000, 2));
    const whole = await backend.getObject(at('log'));
    await put(backend, at('log'), 'new');
    expect((await bytesOf(whole)).equals(Buffer.alloc(3_000_000, 2))).toBe(true);
  });

  it('makes an object of the parts of an upload, and frees the parts', async () => {
    const upload = await startUpload(backend, at('videos/film'));
    const parts = await uploadParts(backend, upload, [Buffer.alloc(5 * 1024 * 1024, 1), 'end']);
    expect(await keysOf(backend, bucket)).toEqual([]);
    const written = await backend.completeMultipartUpload({ ...upload, parts });
    expect((await stat(join(tree, 'videos', 'film'))).size).toBe(5 * 1024 * 1024 + 3);
    expect(await backend.headObject(at('videos/film'))).toMatchObject({ etag: written.etag, partsCount: 2 });
    expect(written.etag.endsWith('-2')).toBe(true);
    await refusal(backend.abortMultipartUpload(upload), 'NoSuchUpload');
    expect(await readdir(join(tree, '.s3d', 'tmp'))).toEqual([]);
  });

  it('copies from and to buckets that the engine keeps', async () => {
    const kept = { bucket: 'engine-kept', key: 'k', authorize: anyone };
    await put(backend, kept, 'content', { metadata: { system: { contentType: 'a/b' }, user: {} } });
    const copy = { owner: alice, authorize: anyone };
    await backend.copyObject({ ...copy, ...at('copied'), source: kept });
    expect(await readFile(join(tree, 'copied'), 'utf8')).toBe('content');
    expect((await backend.headObject(at('copied'))).metadata.system.contentType).toBe('a/b');
    await backend.copyObject({ ...copy, ...kept, key: 'back', source: at('copied') });
    expect((await get(backend, { ...kept, key: 'back' })).toString()).toBe('content');
    const stale = { ...at('copied'), preconditions: { ifNoneMatch: [md5('content')] } };
    await refusal(backend.copyObject({ ...copy, ...kept, source: stale }), 'PreconditionFailed');
    const upload = await startUpload(backend, { ...kept, key: 'parts' });
    const part = await backend.uploadPartCopy({
      ...upload,
      partNumber: 1,
      source: at('copied'),
      range: { start: 1, end: 3 },
    });
    expect(part.etag).toBe(md5('ont'));
    // The file is truncated after its size was checked and before its bytes are read.
    let looks = 0;
    const shrinking = {
      ...at('copied'),
      authorize: () => {
        if (++looks === 2) writeFileSync(join(tree, 'copied'), 'co');
      },
    };
    const range = { start: 1, end: 3 };
    await refusal(
      backend.uploadPartCopy({ ...upload, partNumber: 2, source: shrinking, range }),
      'InvalidArgument',
    );
  });

  it('is part of the configuration: neither deleted nor made again', async () => {
    await refusal(backend.deleteBucket({ bucket, authorize: anyone }), 'MethodNotAllowed');
    await refusal(
      backend.createBucket({ bucket, owner: alice, region: 'eu-test-1' }),
      'BucketAlreadyOwnedByYou',
    );
    expect((await backend.headBucket({ bucket, authorize: anyone })).public).toBe(true);
    const { buckets } = await backend.listBuckets({ owner: alice, maxBuckets: 10 });
    expect(buckets.map(({ name }) => name)).toEqual(['engine-kept', 'served']);
  });

  it.skipIf(process.getuid?.() === 0)(
    'says so where the directory may not be written (needs another user than root)',
    async () => {
      await chmod(tree, 0o500);
      await refusal(put(backend, at('k'), 'x'), 'AccessDenied');
      await chmod(tree, 0o700);
    },
  );

  it('drops what a crash left in .s3d/tmp', async () => {
    await put(backend, at('k'), 'x');
    await backend.close();
    await writeFile(join(tree, '.s3d', 'tmp', 'left'), 'half');
    backend = await open();
    expect(await readdir(join(tree, '.s3d', 'tmp'))).toEqual([]);
    expect((await get(backend, at('k'))).toString()).toBe('x');
  });

  it('refuses to start where there is no directory, and gives the base path free again', async () => {
    await backend.close();
    const kept = tree;
    tree = join(base, 'nowhere');
    await expect(open()).rejects.toThrow('ENOENT');
    tree = kept;
    backend = await open();
  });

  it('shares no inode: a hard link beside the bucket keeps the old content', async () => {
    await put(backend, at('k'), 'old');
    await link(join(tree, 'k'), join(base, 'linked'));
    await put(backend, at('k'), 'new');
    expect(await readFile(join(base, 'linked'), 'utf8')).toBe('old');
    expect(
      createHash('md5')
        .update(await readFile(join(tree, 'k')))
        .digest('hex'),
    ).toBe(md5('new'));
  });
});
