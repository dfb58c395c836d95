import { buffer } from 'node:stream/consumers';
import { beforeEach, expect, test } from 'vitest';
import type { EncryptionSetting } from '../../content/encryption/bucket_encryption.ts';
import { BackendError } from '../../errors.ts';
import type { Engine } from '../engine.ts';
import { authorize, bucket, metadata, once, owner, put, ring } from '../testing/encrypted_objects.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';

const content = Buffer.from('content');
const customerKey = new Uint8Array(32);
const encryption = { type: 'customer', key: customerKey } as const;
const named = { bucket, key: 'k', authorize };
const blocking = { type: 'AES256', blocked: 'SSE-C' } as const;
const denied = { code: 'AccessDenied' };

let fixture: Fixture;
let engine: Engine;
beforeEach(async () => {
  const readKeyring = ring('a', { a: ['11'.repeat(32)] });
  fixture = await openFixture({ encryption: { readKeyring, atRest: false, rotates: false } });
  ({ engine } = fixture);
  await engine.createBucket({ bucket, owner, region: 'eu-test-1' });
  return () => fixture.close();
});

function set(setting: EncryptionSetting, by = engine): Promise<void> {
  return by.updateBucketSettings({ ...named, change: () => ({ encryption: JSON.stringify(setting) }) });
}

test('a block refuses every write with SSE-C until it is lifted, and no read', async () => {
  await put(engine, 'k', content, { encryption });
  const fresh = { ...named, key: 'new', owner, metadata };
  const source = { ...named, customerKey };
  const { uploadId } = await engine.createMultipartUpload({ ...fresh, encryption });
  const part = { ...fresh, uploadId, customerKey, partNumber: 1 };
  const { etag } = await engine.uploadPartCopy({ ...part, source });
  const writes = [
    () => put(engine, 'new', content, { encryption }),
    () => engine.copyObject({ ...fresh, source, encryption }),
    () => engine.createMultipartUpload({ ...fresh, encryption }),
    () => engine.uploadPart({ ...part, body: { stream: once(content), sizeBytes: content.length } }),
    () => engine.uploadPartCopy({ ...part, source }),
    () => engine.completeMultipartUpload({ ...fresh, uploadId, parts: [{ partNumber: 1, etag }] }),
  ];
  await set(blocking);
  for (const write of writes) await expect(write()).rejects.toMatchObject(denied);
  expect(await buffer((await engine.getObject(source)).body)).toEqual(content);
  await engine.copyObject({ ...fresh, source });
  await set({ blocked: 'NONE' });
  for (const write of writes) await write();
});

test('a block applies to an upload that is under way', async () => {
  async function* body(): AsyncGenerator<Uint8Array> {
    await set(blocking);
    yield content;
  }
  await expect(put(engine, 'k', content, { encryption, stream: body() })).rejects.toMatchObject(denied);
});

test('a block alone is no default encryption', async () => {
  await set({ blocked: 'SSE-C' });
  expect(await put(engine, 'k', content)).not.toHaveProperty('encryption');
});

test('only a setting that earlier releases would not obey waits for the upgrade', async () => {
  const mixed = await fixture.another({
    requireFormat: () => Promise.reject(new BackendError('ServiceUnavailable', 'upgrade')),
  });
  await expect(set(blocking, mixed)).rejects.toThrow('upgrade');
  await expect(set({ blocked: 'NONE' }, mixed)).rejects.toThrow('upgrade');
  await set({ type: 'AES256', blocked: 'NONE' }, mixed);
});
