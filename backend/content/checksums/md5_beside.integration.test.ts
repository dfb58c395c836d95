import { hash, randomBytes } from 'node:crypto';
import type { Worker } from 'node:worker_threads';
import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { dialects } from '../../../base/dialect/dialect.ts';
import { IdleCores } from '../../../base/runtime/idle_cores.ts';
import type { DataStore } from '../../data_store.ts';
import { storeVerified } from '../../engine/content/ingest.ts';
import { Checksums } from './checksums.ts';
import { Md5Thread } from './md5_beside.ts';

const mib = 1024 * 1024;
const huge = 32 * mib;
const content = randomBytes(7 * mib);
const idleCores = vi.spyOn(IdleCores.prototype, 'read');

beforeAll(() => bufferPool.useSharedMemory());

function lent(bytes: Uint8Array): Uint8Array {
  const chunk = bufferPool.take(bytes.length);
  chunk.set(bytes);
  return bufferPool.lend(chunk);
}

/** Returns the threads that start from now on. */
function watchThreads(): Worker[] {
  const threads: Worker[] = [];
  const note = (thread: Worker): number => threads.push(thread);
  process.on('worker', note);
  onTestFinished(async () => {
    process.off('worker', note);
    await Promise.all(threads.map((thread) => thread.terminate()));
  });
  idleCores.mockReturnValue({ cores: 1, intervalMs: 250 });
  return threads;
}

it('hashes parallel uploads rightly while others break off, differ from their MD5 or fail to be stored', async () => {
  watchThreads();
  const checksums = await Checksums.load();
  (await checksums.createMd5Beside(huge))!.close();
  const own = vi.spyOn(checksums, 'createMd5');
  const kinds = ['whole', 'broken off', 'right MD5', 'wrong MD5', 'whole', 'not stored'] as const;
  const uploads = Array.from({ length: 18 }, async (_, i) => {
    const kind = kinds[i % kinds.length]!;
    const data = content.subarray(i, mib + i * 333_333);
    const stream = async function* (): AsyncGenerator<Uint8Array> {
      for (let at = 0, count = 0; at < data.length; count++) {
        if (kind === 'broken off' && at > 0) throw new Error('the client went away');
        await new Promise(setImmediate);
        // A client that has become slow sends small chunks, which aren't in shared memory.
        yield count % 3 === 1 ? data.subarray(at, (at += 1001)) : lent(data.subarray(at, (at += mib)));
      }
    };
    const write: DataStore['write'] = async (_id, body) => {
      let sizeBytes = 0;
      for await (const chunk of body) {
        if (kind === 'not stored') throw new Error('the store failed');
        sizeBytes += chunk.length;
      }
      return { sizeBytes, locator: new Uint8Array(0), conditions: [], operations: [] };
    };
    const md5 = hash('md5', data, 'buffer');
    const claimed = kind.endsWith('MD5') && { contentMd5: kind === 'right MD5' ? md5 : new Uint8Array(16) };
    const stored = storeVerified(
      { checksums, dialect: () => dialects.aws, maxObjectBytes: () => Infinity },
      { contentId: new Uint8Array(32), body: { stream: stream(), ...claimed }, algorithms: [] },
      write,
    );
    if (kind === 'broken off') await expect(stored).rejects.toThrow('the client went away');
    else if (kind === 'wrong MD5') await expect(stored).rejects.toThrow('Content-MD5');
    else if (kind === 'not stored') await expect(stored).rejects.toThrow('the store failed');
    else expect(Buffer.from((await stored).md5)).toEqual(md5);
  });
  await Promise.all(uploads);
  expect(own).not.toHaveBeenCalled();
});

it('makes an upload wait while its hash is far behind', async () => {
  watchThreads();
  const md5 = (await new Md5Thread().open(huge))!;
  for (let at = 0; at < 3 * mib; at += mib) md5.add(content.subarray(at, at + mib));
  expect(md5.keepUp()).toBeUndefined();
  md5.add(content.subarray(3 * mib));
  await expect(md5.keepUp()).resolves.toBeUndefined();
  expect(Buffer.from(await md5.digest())).toEqual(hash('md5', content, 'buffer'));
  md5.close();
});

it.each([
  ['no core is free', { cores: 0.1, intervalMs: 250 }, huge],
  ['a single upload is short', { cores: 1, intervalMs: 60_000 }, 4 * mib],
])('starts no thread if %s', async (_, idle, sizeBytes) => {
  const threads = watchThreads();
  idleCores.mockReturnValue(idle);
  expect(await new Md5Thread().open(sizeBytes)).toBeUndefined();
  await new Promise(setImmediate);
  expect(threads).toEqual([]);
});

it('fails the running uploads if the thread dies, and leaves later ones to the serving thread', async () => {
  const threads = watchThreads();
  const logger = { warn: vi.fn() };
  const thread = new Md5Thread(logger);
  const md5 = (await thread.open(huge))!;
  md5.add(content);
  const digest = md5.digest();
  threads[0]!.emit('error', new Error('out of memory'));
  await expect(digest).rejects.toThrow('the thread for MD5 has failed');
  expect(logger.warn).toHaveBeenCalledOnce();
  expect(await thread.open(huge)).toBeUndefined();
});
