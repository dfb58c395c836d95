import { execFileSync } from 'node:child_process';
import {
  chmod,
  chown,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rename,
  rm,
  rmdir,
  stat,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import {
  alice,
  anyone,
  get,
  keysOf,
  md5,
  patternOf,
  put,
  refusal,
  startUpload,
  uploadParts,
} from '../../../tests/contract/requests.ts';
import type { Engine } from '../../engine/engine.ts';
import { openFilesystemBackend } from '../filesystem_backend.ts';
import { HeldDirectory } from './held_directory.ts';

const bucket = 'served';
const isRoot = process.getuid?.() === 0;
let base: string;
let tree: string;
let backend: Engine;

async function open(): Promise<Engine> {
  return openFilesystemBackend({
    basePath: join(base, 'data'),
    region: 'eu-test-1',
    logger: quietLogger,
    buckets: [{ name: bucket, owner: alice, public: true, pathname: tree }],
  });
}

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 's3d-rights-'));
  tree = join(base, 'tree');
  await mkdir(tree);
  backend = await open();
});
afterEach(async () => {
  vi.restoreAllMocks();
  await backend.close();
  await rm(base, { recursive: true });
});

const at = (key: string): { bucket: string; key: string; authorize: typeof anyone } => ({
  bucket,
  key,
  authorize: anyone,
});

async function rights(path: string): Promise<string> {
  const { uid, gid, mode } = await stat(path);
  return `${uid}:${gid} ${(mode & 0o7777).toString(8)}`;
}

describe('a file of a served directory that is written over', () => {
  it.each(['600', '640', '755', '666'])('keeps its mode %s', async (octal) => {
    const mode = Number.parseInt(octal, 8);
    const path = join(tree, 'k');
    await writeFile(path, 'old');
    await chmod(path, mode);
    const before = await rights(path);
    await put(backend, at('k'), 'new');
    expect([await rights(path), await readFile(path, 'utf8')]).toEqual([before, 'new']);
    const upload = await startUpload(backend, at('k'));
    const parts = await uploadParts(backend, upload, ['parts']);
    await backend.completeMultipartUpload({ ...upload, parts });
    expect([await rights(path), await readFile(path, 'utf8')]).toEqual([before, 'parts']);
  });

  it.skipIf(!isRoot)('keeps its owner and its group (needs root)', async () => {
    const path = join(tree, 'k');
    await writeFile(path, 'old', { mode: 0o600 });
    await chown(path, 1234, 2345);
    await put(backend, at('k'), 'new');
    expect(await rights(path)).toBe('1234:2345 600');
  });

  it('is nobody else’s business while it comes in', async () => {
    await put(backend, at('k'), 'x');
    expect((await stat(join(tree, '.s3d', 'tmp'))).mode & 0o777).toBe(0o700);
    await chmod(join(tree, '.s3d', 'tmp'), 0o755);
    await backend.close();
    backend = await open();
    expect((await stat(join(tree, '.s3d', 'tmp'))).mode & 0o777).toBe(0o700);
  });

  it.skipIf(!isRoot)('has the group of a set-group-ID folder where it is new (needs root)', async () => {
    const folder = join(tree, 'shared');
    await mkdir(folder);
    await chown(folder, 0, 2345);
    await chmod(folder, 0o2775);
    await put(backend, at('shared/k'), 'x');
    expect((await stat(join(folder, 'k'))).gid).toBe(2345);
  });
});

describe('a file that somebody puts into a served directory while its key is written', () => {
  /** Runs `work` after the existing file was checked and just before the new file is moved to its place. */
  function beforeTheMove(work: () => Promise<void>): void {
    const spy = vi.spyOn(HeldDirectory.prototype, 'moveToFree');
    spy.mockImplementationOnce(async function (this: HeldDirectory, ...move) {
      spy.mockRestore();
      await work();
      return this.moveToFree(...move);
    });
  }

  it('is not written over where the key was to be new', async () => {
    beforeTheMove(() => writeFile(join(tree, 'k'), 'theirs'));
    const preconditions = { ifNoneMatch: ['*'] };
    await refusal(put(backend, at('k'), 'mine', { preconditions }), 'PreconditionFailed');
    expect(await readFile(join(tree, 'k'), 'utf8')).toBe('theirs');
    expect(await readdir(join(tree, '.s3d', 'tmp'))).toEqual([]);
  });

  it('keeps its rights where it is written over', async () => {
    beforeTheMove(() => writeFile(join(tree, 'k'), 'theirs', { mode: 0o600 }));
    await put(backend, at('k'), 'mine');
    expect(await readFile(join(tree, 'k'), 'utf8')).toBe('mine');
    expect((await stat(join(tree, 'k'))).mode & 0o777).toBe(0o600);
  });
});

describe('a folder of a served directory whose last file is deleted', () => {
  it('stays where somebody made it, and goes where a key did', async () => {
    await mkdir(join(tree, 'incoming', 'scans'), { recursive: true });
    await chmod(join(tree, 'incoming'), 0o2770);
    await writeFile(join(tree, 'incoming', 'scans', 'a'), 'x');
    await put(backend, at('incoming/made/deep/b'), 'x');
    for (const key of ['incoming/scans/a', 'incoming/made/deep/b']) await backend.deleteObject(at(key));
    expect(await readdir(join(tree, 'incoming'))).toEqual(['scans']);
    expect((await stat(join(tree, 'incoming'))).mode & 0o7777).toBe(0o2770);
  });

  it('stays where it was given other rights, or made again by somebody else', async () => {
    for (const name of ['shared', 'again', 'moved']) await put(backend, at(`${name}/k`), 'x');
    await chmod(join(tree, 'shared'), 0o700);
    await rm(join(tree, 'again'), { recursive: true });
    await mkdir(join(tree, 'again'));
    await writeFile(join(tree, 'again', 'k'), 'x');
    await rename(join(tree, 'moved'), join(tree, 'renamed'));
    for (const key of ['shared/k', 'again/k', 'renamed/k']) await backend.deleteObject(at(key));
    expect((await readdir(tree)).sort()).toEqual(['.s3d', 'again', 'renamed', 'shared']);
  });

  it('goes after a restart as well', async () => {
    await put(backend, at('made/k'), 'x');
    await backend.close();
    backend = await open();
    await backend.deleteObject(at('made/k'));
    expect(await readdir(tree)).toEqual(['.s3d']);
  });
});

describe.skipIf(!canMount())(
  'another file system below a served directory (needs the right to mount one)',
  () => {
    let disk: string;
    beforeEach(async () => {
      disk = join(tree, 'disk');
      await mkdir(disk);
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=16m', 'tmpfs', disk]);
    });
    afterEach(() => {
      execFileSync('umount', [disk]);
    });

    it('takes files over those that are there, and new ones', async () => {
      await writeFile(join(disk, 'old'), 'old', { mode: 0o600 });
      const content = patternOf(3_000_000);
      const metadata = { system: { contentType: 'a/b' }, user: {} };
      for (const key of ['disk/old', 'disk/new', 'disk/folder/new']) {
        await put(backend, at(key), content, { metadata });
        expect((await readFile(join(tree, key))).equals(content)).toBe(true);
        expect((await get(backend, at(key))).equals(content)).toBe(true);
        const head = await backend.headObject(at(key));
        expect([head.etag, head.metadata]).toEqual([md5(content), metadata]);
      }
      expect((await stat(join(disk, 'old'))).mode & 0o777).toBe(0o600);
      expect((await readdir(disk)).sort()).toEqual(['folder', 'new', 'old']);
      expect(await readdir(join(tree, '.s3d', 'tmp'))).toEqual([]);
      expect(await readdir(join(tree, '.s3d'))).not.toContain('keys');
    });

    it('is not written where it is full: the old file stays', async () => {
      await writeFile(join(disk, 'k'), 'old');
      await refusal(put(backend, at('disk/k'), patternOf(20_000_000)), 'ServiceUnavailable');
      expect((await get(backend, at('disk/k'))).toString()).toBe('old');
      expect(await readdir(disk)).toEqual(['k']);
      expect(await readdir(join(tree, '.s3d', 'tmp'))).toEqual([]);
    });

    it('refuses to replace files where it may only be read, and leaves new ones beside it', async () => {
      await writeFile(join(disk, 'k'), 'old');
      execFileSync('mount', ['-o', 'remount,ro', disk]);
      await refusal(put(backend, at('disk/k'), 'new'), 'AccessDenied');
      expect((await get(backend, at('disk/k'))).toString()).toBe('old');
      await put(backend, at('disk/new'), 'new');
      expect((await get(backend, at('disk/new'))).toString()).toBe('new');
    });

    it('is served where it may only be read, whatever an earlier release left in it', async () => {
      await mkdir(join(disk, '.s3d', 'tmp'), { recursive: true, mode: 0o755 });
      await writeFile(join(disk, 'k'), 'kept');
      execFileSync('mount', ['-o', 'remount,ro', disk]);
      const served = await openFilesystemBackend({
        basePath: join(base, 'other'),
        region: 'eu-test-1',
        logger: quietLogger,
        buckets: [{ name: bucket, owner: alice, public: true, pathname: disk }],
      });
      expect((await get(served, at('k'))).toString()).toBe('kept');
      await refusal(put(served, at('k'), 'new'), 'AccessDenied');
      await served.close();
    });

    it('shows nothing of a copy that is on its way, and is rid of it after a crash', async () => {
      const name = 'ab'.repeat(32);
      await put(backend, at('disk/k'), 'x');
      await backend.close();
      await writeFile(join(tree, '.s3d', 'tmp', name), 'half');
      await writeFile(join(tree, '.s3d', 'tmp', `${name}.to`), JSON.stringify(['disk']));
      await writeFile(join(disk, `.s3d-${name}`), 'ha');
      backend = await open();
      expect(await readdir(disk)).toEqual(['k']);
      expect(await readdir(join(tree, '.s3d', 'tmp'))).toEqual([]);
      await writeFile(join(disk, `.s3d-${name}`), 'ha');
      expect(await keysOf(backend, bucket)).toEqual(['disk/k']);
      await refusal(backend.headObject(at(`disk/.s3d-${name}`)), 'NoSuchKey');
    });
  },
);

/** Returns whether the test can mount a file system. This needs root and a kernel that allows it. */
function canMount(): boolean {
  if (!isRoot) return false;
  const place = execFileSync('mktemp', ['-d'], { encoding: 'utf8' }).trim();
  try {
    execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', place], { stdio: 'ignore' });
    execFileSync('umount', [place]);
    return true;
  } catch {
    return false;
  } finally {
    void rmdir(place);
  }
}
