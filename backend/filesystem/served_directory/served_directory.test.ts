import { mkdir, mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { alice, anyone, get, keysOf, put, refusal } from '../../../tests/contract/requests.ts';
import type { Authorize } from '../../backend.ts';
import { BackendError } from '../../errors.ts';
import { openAuditedBackend } from '../filesystem_backend.ts';
import { LocalState } from '../local_state.ts';

const errors: string[] = [];
const logger = {
  debug: nothing,
  info: nothing,
  warn: nothing,
  error: (_: object, message: string) => void errors.push(message),
};
const bucket = 'served';
/** Key that can't be a plain file, so it is stored under `.s3d`. */
const hidden = 'dir//file';
let base: string;
let tree: string;
let opened: Awaited<ReturnType<typeof openAuditedBackend>>;

function nothing(): void {
  // Tests check only errors.
}

async function start(): Promise<void> {
  const buckets = [{ name: bucket, owner: alice, public: true, pathname: tree }];
  opened = await openAuditedBackend({ basePath: join(base, 'data'), region: 'eu-test-1', logger, buckets });
}

/** Restarts the backend with an empty directory in place of the disk. */
async function restartUnmounted(): Promise<void> {
  await opened.engine.close();
  await rename(tree, join(base, 'disk'));
  await mkdir(tree);
  await start();
}

async function mount(): Promise<void> {
  await rm(tree, { recursive: true });
  await rename(join(base, 'disk'), tree);
}

const at = (key: string): { bucket: string; key: string; authorize: typeof anyone } => ({
  bucket,
  key,
  authorize: anyone,
});

beforeEach(async () => {
  errors.length = 0;
  base = await mkdtemp(join(tmpdir(), 's3d-served-'));
  tree = join(base, 'tree');
  await mkdir(tree);
  await start();
});
afterEach(async () => {
  await opened.engine.close();
  await rm(base, { recursive: true });
});

describe('a served directory whose disk is not mounted', () => {
  it('is neither shown as empty nor written to, and is back with all its keys once it is mounted', async () => {
    const metadata = { system: { contentType: 'text/css' }, user: { a: 'b' } };
    await put(opened.engine, at('plain'), 'one', { metadata });
    await put(opened.engine, at(hidden), 'two');
    await restartUnmounted();
    expect(errors).toEqual([expect.stringContaining('mount its disk')]);
    expect(await opened.warnings()).toEqual([
      expect.stringContaining(`bucket ${bucket}: ${tree} lacks what it had`),
    ]);
    await refusal(keysOf(opened.engine, bucket), 'ServiceUnavailable');
    await refusal(put(opened.engine, at('new'), 'x'), 'ServiceUnavailable');
    await refusal(opened.engine.deleteObject(at('plain')), 'ServiceUnavailable');
    expect(await readdir(tree)).toEqual([]);

    await mount();
    const keys = (): Promise<readonly string[]> => keysOf(opened.engine, bucket).catch(() => []);
    await expect.poll(keys).toEqual([hidden, 'plain']);
    expect(await opened.warnings()).toEqual([]);
    expect((await opened.engine.headObject(at('plain'))).metadata).toEqual(metadata);
    expect((await get(opened.engine, at(hidden))).toString()).toBe('two');
  });

  it('is noticed too where nothing was ever written through the bucket', async () => {
    await writeFile(join(tree, 'a'), 'of others');
    await opened.engine.close();
    await start();
    expect(await keysOf(opened.engine, bucket)).toEqual(['a']);
    await restartUnmounted();
    await refusal(keysOf(opened.engine, bucket), 'ServiceUnavailable');
  });

  it('is served as it is once somebody makes .s3d in it', async () => {
    await put(opened.engine, at('gone'), 'x');
    await restartUnmounted();
    await mkdir(join(tree, '.s3d'));
    await expect.poll(() => keysOf(opened.engine, bucket).catch(String)).toEqual([]);
    await put(opened.engine, at('new'), 'y');
    expect(await keysOf(opened.engine, bucket)).toEqual(['new']);
  });
});

describe('a served directory whose policy is removed during a read', () => {
  it('does not show what was stored afterwards', async () => {
    const byPolicy: Authorize = ({ settings }) => {
      if (!settings.has('policy')) throw new BackendError('AccessDenied', 'no policy');
    };
    const change = (policy: string | undefined): Promise<void> =>
      opened.engine.updateBucketSettings({ bucket, authorize: anyone, change: () => ({ policy }) });
    const reads = [
      () => opened.engine.getObject({ ...at('k'), authorize: byPolicy }),
      () => opened.engine.headObject({ ...at('k'), authorize: byPolicy }),
      () => opened.engine.listObjects({ bucket, prefix: '', maxKeys: 10, authorize: byPolicy }),
    ];
    for (const read of reads) {
      await change('anybody may read');
      const readRow = LocalState.prototype.get.bind(opened.state);
      const row = vi.spyOn(opened.state, 'get');
      row.mockImplementation(async (table, key) => {
        const before = await readRow(table, key);
        if (table !== 'buckets') return before;
        row.mockRestore();
        await change(undefined);
        await writeFile(join(tree, 'k'), 'secret');
        return before;
      });
      await refusal(read(), 'AccessDenied');
    }
  });
});
