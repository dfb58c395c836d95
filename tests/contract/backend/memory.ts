import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { Backend } from '../../../backend/backend.ts';
import { collectGarbage } from './collect_garbage.ts';
import { anyone, newBucket, patternOf, put } from '../requests.ts';

const mebibyte = 1024 * 1024;
const sizeBytes = 256 * mebibyte;
const allowedBytes = 96 * mebibyte;

/** Returns the growth of heap and buffers while `work` runs. Only referenced memory can make it reach the limit. */
async function growthOf(work: (look: () => void) => Promise<void>): Promise<number> {
  const held = (): number => {
    const { heapUsed, external } = process.memoryUsage();
    return heapUsed + external;
  };
  collectGarbage();
  const before = held();
  let most = before;
  await work(() => {
    // Garbage collection takes a while. It is needed only if the growth with the garbage is too much.
    let now = held();
    if (now - before >= allowedBytes) {
      collectGarbage();
      now = held();
    }
    most = Math.max(most, now);
  });
  return most - before;
}

export function memoryCases(backend: () => Backend): void {
  describe('memory', () => {
    it('is bounded whatever the size of the object', { timeout: 120_000 }, async () => {
      const where = { bucket: await newBucket(backend()), key: 'big' };
      const piece = patternOf(mebibyte);
      const sent = createHash('sha1');
      const putGrowth = await growthOf(async (look) => {
        async function* stream(): AsyncGenerator<Uint8Array> {
          for (let i = 0; i < sizeBytes / mebibyte; i++) {
            // Use a new buffer each time, so that a reference to an old one becomes visible.
            const fresh = Buffer.from(piece);
            fresh.writeUInt32LE(i);
            sent.update(fresh);
            look();
            yield fresh;
          }
        }
        await put(backend(), where, '', { body: { stream: stream(), sizeBytes } });
      });
      const received = createHash('sha1');
      const getGrowth = await growthOf(async (look) => {
        const read = await backend().getObject({ ...where, authorize: anyone });
        for await (const bytes of read.body) {
          received.update(bytes);
          look();
          // Read slowly, so that unlimited reading ahead becomes visible.
          await new Promise(setImmediate);
        }
      });
      expect(received.digest('hex')).toBe(sent.digest('hex'));
      expect(putGrowth).toBeLessThan(allowedBytes);
      expect(getGrowth).toBeLessThan(allowedBytes);
      await backend().deleteObject({ ...where, authorize: anyone });
    });
  });
}
