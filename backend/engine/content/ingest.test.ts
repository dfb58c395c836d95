import { createHash, randomBytes } from 'node:crypto';
import { expect, it, vi } from 'vitest';
import { Checksums } from '../../content/checksums/checksums.ts';
import type { Md5 } from '../../content/checksums/md5_pool.ts';
import type { DataStore } from '../../data_store.ts';
import { storeVerified } from './ingest.ts';
import { dialects } from '../../../base/dialect/dialect.ts';

const pieceBytes = 16 * 1024;
const pieces = 40;

/** Reads the body to its end and keeps nothing. */
const swallow: DataStore['write'] = async (_id, body) => {
  let sizeBytes = 0;
  for await (const piece of body) sizeBytes += piece.length;
  return { sizeBytes, locator: new Uint8Array(0), conditions: [], operations: [] };
};

/** Gives up in the middle, without telling the body. */
const failHalfway: DataStore['write'] = async (_id, body) => {
  const iterator = body[Symbol.asyncIterator]();
  for (let i = 0; i < pieces / 2; i += 1) await iterator.next();
  throw new Error('the store failed');
};

it('hashes parallel uploads rightly while others break off, differ from their MD5 or fail to be stored', async () => {
  const checksums = await Checksums.load();
  const created: Md5[] = [];
  const createMd5 = checksums.createMd5.bind(checksums);
  vi.spyOn(checksums, 'createMd5').mockImplementation(() => {
    const md5 = createMd5();
    created.push(md5);
    return md5;
  });
  const kinds = ['whole', 'broken off', 'whole', 'wrong MD5', 'whole', 'not stored'] as const;
  const uploads = Array.from({ length: 60 }, async (_, i) => {
    const kind = kinds[i % kinds.length] ?? 'whole';
    const data = randomBytes(pieces * pieceBytes - i);
    const stream = async function* (): AsyncGenerator<Uint8Array> {
      for (let at = 0; at < data.length; at += pieceBytes) {
        if (kind === 'broken off' && at > data.length / 2) throw new Error('the client went away');
        await new Promise(setImmediate);
        yield data.subarray(at, at + pieceBytes);
      }
    };
    const body = { stream: stream(), ...(kind === 'wrong MD5' ? { contentMd5: new Uint8Array(16) } : {}) };
    const stored = storeVerified(
      { checksums, dialect: () => dialects.aws, maxObjectBytes: () => Infinity },
      { contentId: new Uint8Array(32), body, algorithms: [] },
      kind === 'not stored' ? failHalfway : swallow,
    );
    if (kind === 'broken off') await expect(stored).rejects.toThrow('the client went away');
    else if (kind === 'wrong MD5') await expect(stored).rejects.toThrow('Content-MD5');
    else if (kind === 'not stored') await expect(stored).rejects.toThrow('the store failed');
    else expect(Buffer.from((await stored).md5)).toEqual(createHash('md5').update(data).digest());
  });
  await Promise.all(uploads);
  // Each has given back its memory.
  expect(created).toHaveLength(uploads.length);
  for (const md5 of created) expect(() => md5.digest()).toThrow('closed');
});
