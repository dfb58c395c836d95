import { expect, it } from 'vitest';
import { once } from '../engine/testing/encrypted_objects.ts';
import { inBucket, openStores, put, read, write, type Stores } from './testing/stores.ts';

const key = 'k';
const etag = '0123456789abcdef'.repeat(2);
const encryption = { type: 'AES256' } as const;

const writers: Record<string, (stores: Stores) => Promise<{ readonly etag: string }>> = {
  'that kept the ETag of another store': ({ source }) =>
    put(source, key, {
      content: 'right',
      encryption,
      foreign: { kind: 'import', versionId: 'null', mtimeMs: 1000, sequence: 0, etag },
    }),
  'in parts': async ({ source }) => {
    const { uploadId } = await source.createMultipartUpload({ ...write, key, encryption });
    const upload = { ...inBucket, key, uploadId };
    const part = await source.uploadPart({
      ...upload,
      partNumber: 1,
      body: { stream: once(Buffer.from('right')) },
    });
    return source.completeMultipartUpload({ ...upload, parts: [{ partNumber: 1, etag: part.etag }] });
  },
};

it.each(Object.entries(writers))('copies an encrypted object %s', async (_, writer) => {
  const stores = await openStores();
  const written = await writer(stores);
  await stores.start();
  // The read links the version, so that its bytes arrive after its row.
  await read(stores.here, key);
  await stores.run();
  expect(await stores.verify()).toMatchObject({ state: 'verified', problems: 0 });
  expect(await read(stores.here, key)).toBe('right');
  expect(await stores.here.headObject({ ...inBucket, key })).toMatchObject({
    etag: written.etag,
    encryption,
    checksum: { type: 'FULL_OBJECT' },
  });
});

it.each(Object.entries(writers))('refuses wrong bytes of an encrypted object %s', async (_, writer) => {
  const stores = await openStores();
  await writer(stores);
  stores.remotes.intercept = async (call, apply) => {
    const answer = await apply();
    if (call.method !== 'GET' || call.key !== key) return answer;
    return new Response((await answer.text()).replace('right', 'wrong'), answer);
  };
  await stores.start();
  expect(await stores.run()).toMatchObject({ problems: 1 });
});
