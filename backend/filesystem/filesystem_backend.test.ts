import { wallClockPasses } from '../../base/testing/wall_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { cp, mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { anyone, get, newBucket, patternOf, put, region } from '../../tests/contract/requests.ts';
import type { Engine } from '../engine/engine.ts';
import { auditReportRow, type AuditReport } from '../state/audit_report.ts';
import { auditHaltedKey } from '../state/lineage.ts';
import { openAuditedBackend, openFilesystemBackend } from './filesystem_backend.ts';
import { LocalState } from './local_state.ts';

let basePath: string;
let backend: Engine;
let openedMs: number;
let opened: Awaited<ReturnType<typeof openAuditedBackend>>;

async function open(): Promise<Engine> {
  openedMs = Date.now();
  opened = await openAuditedBackend({ basePath, region, logger: quietLogger, gcDelayMs: 1 });
  return opened.engine;
}

async function restart(meanwhile: () => Promise<void> = () => Promise.resolve()): Promise<void> {
  await backend.close();
  await meanwhile();
  backend = await open();
}

/** Restarts without the archive, which would mend the metadata. */
function restartUnarchived(meanwhile: () => Promise<void>): Promise<void> {
  return restart(() => rm(join(basePath, 'archive.s3d'), { recursive: true }).then(meanwhile));
}

/** Returns the report of this start's audit. */
async function report(): Promise<AuditReport> {
  const read = async (): Promise<AuditReport | undefined> => {
    const row = await opened.state.get('state', auditReportRow.key);
    return row === undefined ? undefined : auditReportRow.decode(row);
  };
  // The previous start's audit can end in the same millisecond in which the backend is opened again.
  await expect.poll(async () => (await read())?.finishedMs).toBeGreaterThan(openedMs);
  return (await read())!;
}

/** Returns the reason why deletion is halted. */
async function haltedBy(): Promise<string> {
  return Buffer.from((await opened.state.get('state', auditHaltedKey)) ?? []).toString();
}

/** Writes a file as a crash between content and metadata would leave it: complete, durable and without a row. */
async function leaveOrphan(): Promise<string> {
  const orphan = join('ab', `${'ab'.repeat(32)}-1`);
  await writeFile(join(basePath, 'fs', orphan), 'orphan');
  return orphan;
}

async function contentFiles(): Promise<string[]> {
  const all = await readdir(join(basePath, 'fs'), { recursive: true });
  return all.filter((name) => /[0-9a-f]{64}-\d+$/.test(name));
}

beforeEach(async () => {
  basePath = await mkdtemp(join(tmpdir(), 's3d-fsb-'));
  backend = await open();
});
afterEach(async () => {
  await backend.close();
  await rm(basePath, { recursive: true });
});

describe('the filesystem backend', () => {
  it('keeps everything over a restart', async () => {
    const where = { bucket: await newBucket(backend), key: 'k' };
    const content = patternOf(300_000);
    const written = await put(backend, where, content, {
      metadata: { system: { contentType: 'a/b' }, user: { c: 'd' } },
    });
    const head = await backend.headObject({ ...where, authorize: anyone });
    await backend.close();
    backend = await open();
    expect(await backend.headObject({ ...where, authorize: anyone })).toEqual(head);
    expect(head.etag).toBe(written.etag);
    expect((await get(backend, where)).equals(content)).toBe(true);
  });

  it('removes content that a crash left before its metadata was written, and only that', async () => {
    const bucket = await newBucket(backend);
    for (let i = 0; i < 100; i++) await put(backend, { bucket, key: `k${i}` }, 'kept');
    const orphan = await leaveOrphan();
    await restart();
    const written = await put(backend, { bucket, key: 'new' }, 'new');
    expect(written.sizeBytes).toBe(3);
    await expect.poll(contentFiles).not.toContain(orphan);
    expect(await contentFiles()).toHaveLength(101);
    expect((await get(backend, { bucket, key: 'k7' })).toString()).toBe('kept');
    expect((await get(backend, { bucket, key: 'new' })).toString()).toBe('new');
  });

  it('asks before it removes more than a hundredth, in a small store too', async () => {
    await put(backend, { bucket: await newBucket(backend), key: 'k' }, 'kept');
    const orphan = await leaveOrphan();
    await restart();
    expect(await report()).toMatchObject({
      deleted: 0,
      awaitingApproval: [{ node: 0, orphans: 1, shards: 2 }],
    });
    expect(await contentFiles()).toContain(orphan);
    await opened.audit.approve();
    await expect.poll(contentFiles).not.toContain(orphan);
    await expect.poll(async () => (await report()).awaitingApproval).toEqual([]);
    expect(await contentFiles()).toHaveLength(1);
  });

  it('removes nothing while its metadata is missing, and has all when it is back', async () => {
    const where = { bucket: await newBucket(backend), key: 'k' };
    await put(backend, where, 'kept');
    const state = join(basePath, 'state');
    await restartUnarchived(() => rename(state, join(basePath, 'elsewhere')));
    expect(await haltedBy()).toBe('the content directory served other metadata than this');
    await opened.audit.approve();
    await put(backend, { bucket: await newBucket(backend), key: 'new' }, 'new');
    await restart();
    expect(await contentFiles()).toHaveLength(2);
    await restartUnarchived(async () => {
      await rm(state, { recursive: true });
      await rename(join(basePath, 'elsewhere'), state);
    });
    expect(await haltedBy()).toBe('');
    expect((await get(backend, where)).toString()).toBe('kept');
  });

  it('keeps what an older copy of its metadata does not know, replaces or deletes', async () => {
    const bucket = await newBucket(backend);
    await put(backend, { bucket, key: 'k' }, 'kept');
    const [state, older, newest] = ['state', 'older', 'newest'].map((name) => join(basePath, name));
    await restart(() => cp(state!, older!, { recursive: true }));
    await put(backend, { bucket, key: 'today' }, 'today');
    await restartUnarchived(async () => {
      await rename(state!, newest!);
      await rename(older!, state!);
    });
    expect(await haltedBy()).toContain('the content directory served newer metadata than this, up to 20');
    await backend.deleteObject({ bucket, key: 'k', authorize: anyone });
    await wallClockPasses(1);
    await backend.collectGarbage();
    await restartUnarchived(async () => {
      await rm(state!, { recursive: true });
      await rename(newest!, state!);
    });
    expect(await haltedBy()).toBe('');
    expect((await get(backend, { bucket, key: 'k' })).toString()).toBe('kept');
    expect((await get(backend, { bucket, key: 'today' })).toString()).toBe('today');
  });

  it('goes on with new metadata when an operator says so', async () => {
    await put(backend, { bucket: await newBucket(backend), key: 'k' }, 'given up');
    await restartUnarchived(() => rm(join(basePath, 'state'), { recursive: true }));
    expect(await haltedBy()).not.toBe('');
    await opened.audit.resume();
    expect(await haltedBy()).toBe('');
    expect((await report()).awaitingApproval).toHaveLength(1);
    await opened.audit.approve();
    await expect.poll(contentFiles).toEqual([]);
  });

  it.each(['run', 'lineage.json'])('mends a damaged fs/%s', async (name) => {
    const where = { bucket: await newBucket(backend), key: 'k' };
    await put(backend, where, 'kept');
    await restart(() => writeFile(join(basePath, 'fs', name), 'q\n'));
    expect(await report()).toMatchObject({ shards: 1, orphans: 0 });
    expect(await haltedBy()).toBe('');
    expect(await opened.warnings()).toEqual([]);
    expect((await get(backend, where)).toString()).toBe('kept');
  });

  it('takes over a directory of an older version, whose metadata it has', async () => {
    const bucket = await newBucket(backend);
    for (let i = 0; i < 100; i++) await put(backend, { bucket, key: `k${i}` }, 'kept');
    const orphan = await leaveOrphan();
    await restart(async () => {
      const state = await LocalState.open(join(basePath, 'state'));
      await state.delete('state', Buffer.from('cluster:lineage'));
      await state.close();
      await rm(join(basePath, 'fs', 'lineage.json'));
    });
    expect(await report()).toMatchObject({ shards: 101, orphans: 1, deleted: 0, awaitingApproval: [] });
    expect(await contentFiles()).toContain(orphan);
    await restart();
    await expect.poll(contentFiles).toHaveLength(100);
  });

  it('leaves no file of what was deleted', async () => {
    const where = { bucket: await newBucket(backend), key: 'k' };
    await put(backend, where, 'one');
    await put(backend, where, 'two');
    await backend.deleteObject({ ...where, authorize: anyone });
    await wallClockPasses(1);
    await backend.collectGarbage();
    expect(await contentFiles()).toEqual([]);
  });

  it('is locked against a second process', async () => {
    await expect(open()).rejects.toThrow();
    const where = { bucket: await newBucket(backend), key: 'k' };
    await put(backend, where, 'still works');
  });
});

it('a store is not opened without its separate metadata, which the archive would otherwise clone', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-elsewhere-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const options = { basePath: join(folder, 'data'), region: 'us-east-1', logger: quietLogger };
  await (await openFilesystemBackend({ ...options, metadataPath: join(folder, 'ssd') })).close();
  await expect(openFilesystemBackend(options)).rejects.toThrow(`is in ${join(folder, 'ssd')}`);
});
