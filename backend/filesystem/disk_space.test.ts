import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Disk } from '../../base/files/free_space.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { anyone, newBucket, patternOf, put, region, startUpload } from '../../tests/contract/requests.ts';
import { openAuditedBackend } from './filesystem_backend.ts';

const gib = 1024 ** 3;

describe('a full disk', () => {
  let basePath: string;
  let opened: Awaited<ReturnType<typeof openAuditedBackend>>;
  let disk: Disk;
  const errors: string[] = [];

  beforeEach(async () => {
    basePath = await mkdtemp(join(tmpdir(), 's3d-full-'));
    disk = { freeBytes: 50 * gib, sizeBytes: 100 * gib };
    errors.length = 0;
    const logger = { ...quietLogger, error: (_fields: object, message: string) => void errors.push(message) };
    const options = { basePath, region, logger, gcDelayMs: 3_600_000 };
    opened = await openAuditedBackend(options, { measureDisk: async () => disk });
  });
  afterEach(async () => {
    await opened.engine.close();
    await rm(basePath, { recursive: true });
  });

  test('refuses changes that only add metadata, which would use up the reserve', async () => {
    const { engine, warnings } = opened;
    const bucket = await newBucket(engine);
    disk = { ...disk, freeBytes: 1000 };
    await expect.poll(warnings).toHaveLength(1);
    await expect(startUpload(engine, { bucket, key: 'k' })).rejects.toThrow('unable to handle');
    await engine.deleteBucket({ bucket, authorize: anyone });
  });

  test('refuses new content, says so, and goes on deleting', async () => {
    const { engine, space, warnings } = opened;
    const bucket = await newBucket(engine);
    await put(engine, { bucket, key: 'old' }, patternOf(100));
    expect(await warnings()).toEqual([]);
    disk = { ...disk, freeBytes: 1000 };
    await expect
      .poll(() => put(engine, { bucket, key: 'new' }, patternOf(100)).then(() => 'stored', String))
      .toContain('unable to handle');
    expect(space.refusals).toBeGreaterThan(0);
    expect(errors).toEqual([expect.stringContaining('the disk is full')]);
    expect(await warnings()).toEqual([expect.stringContaining('is full')]);
    await engine.deleteObject({ bucket, key: 'old', authorize: anyone });
    disk = { ...disk, freeBytes: 50 * gib };
    await expect
      .poll(() => put(engine, { bucket, key: 'new' }, patternOf(100)).then(() => 'stored', String))
      .toBe('stored');
  });
});
