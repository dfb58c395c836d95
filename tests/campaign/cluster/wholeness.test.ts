import { expect, onTestFinished, test } from 'vitest';
import { EngineContentIndex } from '../../../backend/distributed/content_index.ts';
import {
  authorize,
  bucket,
  metadata,
  once,
  owner,
} from '../../../backend/engine/testing/encrypted_objects.ts';
import { openFixture } from '../../../backend/engine/testing/fixture.ts';
import { stillLive } from './wholeness.ts';

test('the parts of a deleted object may lack their shards, and those of another may not', async () => {
  const { engine, state, close } = await openFixture({ gcDelayMs: 3_600_000 });
  onTestFinished(close);
  await engine.createBucket({ bucket, owner, region: 'eu-test-1' });
  const object = { bucket, key: 'k', authorize };
  const { uploadId } = await engine.createMultipartUpload({ ...object, owner, metadata });
  const body = { stream: once(Buffer.alloc(100_000)) };
  const { etag } = await engine.uploadPart({ ...object, uploadId, partNumber: 1, body });
  await engine.completeMultipartUpload({ ...object, uploadId, parts: [{ partNumber: 1, etag }] });
  const index = new EngineContentIndex(state);
  const { contents } = await index.list({ startAfter: undefined, limit: 100 });
  expect(await stillLive(state, contents)).toHaveLength(1);

  await engine.deleteObject(object);
  expect(await index.find(contents[0]!.contentId)).toBeDefined();
  expect(await stillLive(state, contents)).toEqual([]);
});
