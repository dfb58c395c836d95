/** Reads of a link while the worker copies the version, and the source then loses it. */
import { randomBytes } from 'node:crypto';
import { buffer, text } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import type { GetObjectRequest } from '../backend.ts';
import { once } from '../engine/testing/encrypted_objects.ts';
import { RemoteError } from '../remotes/remote.ts';
import { inBucket, openStores, put, read, write, type Stores } from './testing/stores.ts';

const key = 'k';
const partBytes = 5 * 1024 ** 2;
const sentBytes = 70_001;
const content = Buffer.from(randomBytes(100_000).toString('hex'));
const large = Buffer.concat([Buffer.alloc(partBytes, content), content]);
const encryption = { type: 'AES256' } as const;

interface Kind {
  readonly bytes: Buffer;
  readonly settings?: Parameters<typeof openStores>[0];
  readonly options?: Parameters<typeof openStores>[1];
  readonly more?: { readonly encryption: typeof encryption };
  /** What the store tells about the first part of the copy. */
  readonly stored?: object;
}

const kinds: Record<string, Kind> = {
  plain: { bytes: content },
  versioned: { bytes: content, settings: { versioning: 'Enabled' } },
  encrypted: { bytes: content, more: { encryption }, stored: { isEncrypted: true } },
  compressed: {
    bytes: content,
    options: { compression: { algorithm: 'zstd' } },
    stored: { isCompressed: true },
  },
  multipart: { bytes: large, more: { encryption }, stored: { isEncrypted: true } },
};

/** Returns stores in which the key is a link. */
async function withLink({ bytes, settings, options, more }: Kind = { bytes: content }): Promise<Stores> {
  const stores = await openStores(settings, options);
  const { source, here } = stores;
  if (bytes.length <= partBytes) await put(source, key, { content: bytes.toString(), ...more });
  else {
    const { uploadId } = await source.createMultipartUpload({ ...write, key, ...more });
    const parts = [];
    for (const [at, part] of [bytes.subarray(0, partBytes), bytes.subarray(partBytes)].entries()) {
      const body = { stream: once(Buffer.from(part)) };
      const { etag } = await source.uploadPart({ ...inBucket, key, uploadId, partNumber: at + 1, body });
      parts.push({ partNumber: at + 1, etag });
    }
    await source.completeMultipartUpload({ ...inBucket, key, uploadId, parts });
  }
  await stores.start();
  await here.headObject({ ...inBucket, key });
  return stores;
}

type Moment = 'before the first byte' | 'during the download';

/** Runs `meanwhile` at that moment of the next read of the key. From then on, the source doesn't have it. */
function loseSource({ remotes }: Stores, moment: Moment, meanwhile: () => Promise<unknown>): void {
  const missing = (): Response => new Response('<Error><Code>NoSuchKey</Code></Error>', { status: 404 });
  const lose = async (): Promise<void> => {
    await meanwhile();
    remotes.intercept = async (call, apply) => (call.key === key ? missing() : apply());
  };
  remotes.intercept = async (call, apply) => {
    if (call.key !== key) return apply();
    remotes.intercept = undefined;
    if (moment === 'before the first byte') return lose().then(missing);
    const answer = await apply();
    const bytes = new Uint8Array(await answer.arrayBuffer());
    async function* broken(): AsyncGenerator<Uint8Array> {
      yield bytes.subarray(0, sentBytes);
      await lose();
      throw new Error('the file has vanished');
    }
    return new Response(ReadableStream.from(broken()), answer);
  };
}

async function expectBytes({ here }: Stores, request: Partial<GetObjectRequest>, all: Buffer): Promise<void> {
  const { body, range } = await here.getObject({ ...inBucket, key, ...request });
  const bytes = await buffer(body);
  expect(bytes.equals(all.subarray(range?.start, range && range.end + 1))).toBe(true);
}

describe.each<Moment>(['before the first byte', 'during the download'])(
  'the source vanishes %s',
  (moment) => {
    it.each(Object.entries(kinds))('goes on from the %s copy', async (_, kind) => {
      const stores = await withLink(kind);
      loseSource(stores, moment, stores.run);
      await expectBytes(stores, { range: { start: 13, end: kind.bytes.length - 7 } }, kind.bytes);
      const { parts } = await stores.here.inspector.object({ ...inBucket, key });
      expect(parts).toHaveLength(kind.bytes === large ? 2 : 1);
      expect(await stores.here.inspector.content(parts[0]!.contentId)).toMatchObject(kind.stored ?? {});
    });

    it.each([{}, { partNumber: 1 }, { range: { suffix: 300_000 } }])('answers %j', async (request) => {
      const stores = await withLink({ bytes: large });
      loseSource(stores, moment, stores.run);
      await expectBytes(stores, request, large);
    });

    it('copies the object', async () => {
      const stores = await withLink();
      loseSource(stores, moment, stores.run);
      await stores.here.copyObject({ ...write, key: 'copy', source: { ...inBucket, key } });
      expect(await read(stores.here, 'copy')).toBe(content.toString());
    });

    it('copies a range into a part', async () => {
      const stores = await withLink();
      const { here } = stores;
      const { uploadId } = await here.createMultipartUpload({ ...write, key: 'copy' });
      const upload = { ...inBucket, key: 'copy', uploadId };
      loseSource(stores, moment, stores.run);
      const range = { start: 5, end: 149_999 };
      const { etag } = await here.uploadPartCopy({
        ...upload,
        partNumber: 1,
        source: { ...inBucket, key },
        range,
      });
      await here.completeMultipartUpload({ ...upload, parts: [{ partNumber: 1, etag }] });
      expect(await read(here, 'copy')).toBe(content.toString('utf8', 5, 150_000));
    });

    it('fails if the version was not copied', async () => {
      const stores = await withLink();
      loseSource(stores, moment, () => Promise.resolve());
      await expect(read(stores.here, key)).rejects.toThrow(
        moment === 'during the download' ? RemoteError : /unable to handle/,
      );
    });
  },
);

describe('a client replaces the version', () => {
  const other = content.toString().toUpperCase();

  it('answers with the new one if no byte was sent', async () => {
    const stores = await withLink();
    loseSource(stores, 'before the first byte', () => put(stores.here, key, { content: other }));
    expect(await read(stores.here, key)).toBe(other);
  });

  it('fails a download instead of going on in the new one', async () => {
    const stores = await withLink();
    loseSource(stores, 'during the download', async () => {
      await stores.run();
      await put(stores.here, key, { content: other });
    });
    const { body } = await stores.here.getObject({ ...inBucket, key });
    await expect(text(body)).rejects.toThrow(RemoteError);
  });

  it('goes on in a version that has become noncurrent', async () => {
    const stores = await withLink(kinds['versioned']);
    loseSource(stores, 'during the download', async () => {
      await stores.run();
      await put(stores.here, key, { content: other });
    });
    await expectBytes(stores, {}, content);
  });
});
