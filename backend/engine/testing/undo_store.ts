import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { onTestFinished } from 'vitest';
import type { ChecksumAlgorithm, CopyObjectRequest } from '../../backend.ts';
import type { EngineOptions } from '../engine.ts';
import { authorize, bucket, metadata, once, owner, put } from './encrypted_objects.ts';
import { openFixture } from './fixture.ts';

export const hourMs = 3_600_000;
export const partBytes = 5 * 1024 ** 2;
export const named = (key: string) => ({ bucket, key, authorize });

/** Opens a store with undo and one bucket. Its clock moves only by `pass`, and it ends with the test. */
export async function openUndoStore(options: Partial<EngineOptions> = {}) {
  let nowMs = Date.UTC(2030, 0, 1);
  const clock = (): number => nowMs;
  const fixture = await openFixture({
    ...{
      clock,
      monotonicClock: clock,
      gcDelayMs: hourMs,
      runsBackgroundJobs: false,
      cache: { sizeBytes: 0 },
    },
    ...options,
  });
  onTestFinished(fixture.close);
  const { engine, state } = fixture;
  await engine.undo.enable();
  await engine.createBucket({ bucket, owner, region: 'eu-test-1' });
  /** Returns a moment within the time that has passed. */
  const pass = (ms = 1000): number => (nowMs += ms) - ms / 2;
  return {
    ...fixture,
    pass,
    async write(key: string): Promise<Buffer> {
      const content = randomBytes(200_000);
      await put(engine, key, content);
      return content;
    },
    async writeParts(key: string, algorithm?: ChecksumAlgorithm): Promise<Buffer> {
      const checksum = algorithm && { checksum: { algorithm, type: 'COMPOSITE' } as const };
      const { uploadId } = await engine.createMultipartUpload({
        ...named(key),
        owner,
        metadata,
        ...checksum,
      });
      const pieces = [randomBytes(partBytes), randomBytes(200_000)];
      const parts = [];
      for (const [at, piece] of pieces.entries()) {
        const part = { ...named(key), uploadId, partNumber: at + 1, body: { stream: once(piece) } };
        parts.push({ partNumber: at + 1, etag: (await engine.uploadPart(part)).etag });
      }
      await engine.completeMultipartUpload({ ...named(key), uploadId, parts });
      return Buffer.concat(pieces);
    },
    copy: (from: string, key: string, more: Partial<CopyObjectRequest> = {}) =>
      engine.copyObject({ ...named(key), owner, source: named(from), ...more }),
    remove: (key: string) => engine.deleteObject(named(key)),
    /** Lets this time pass, and collects all garbage. */
    async collect(ms = 2 * hourMs): Promise<void> {
      pass(ms);
      for (let round = 0; round < 4; round++) await engine.collectGarbage();
    },
    async undo(toMs: number, more: { readonly into?: string; readonly takesBack?: boolean } = {}) {
      await engine.undo.start({ bucket, toMs, ...more });
      await engine.undo.runNow();
      const job = await engine.undo.lastJob(bucket);
      assert(job !== undefined);
      return job;
    },
    keys: async (name = bucket) =>
      (await engine.listObjects({ bucket: name, prefix: '', maxKeys: 1000, authorize })).objects.map(
        ({ key }) => key,
      ),
    rows: async (prefix: string) =>
      (await state.scan({ table: 'state', prefix: Buffer.from(prefix), limit: 10_000 })).items,
  };
}
