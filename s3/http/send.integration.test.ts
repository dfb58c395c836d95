import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { defaultLimits } from '../limits.ts';
import { writeReply } from './send.ts';

const chunkBytes = 256 * 1024;
const chunks = 64;

it('sends parallel downloads from the same few buffers, each with its own bytes', async () => {
  const slabs = new Set<number | undefined>();
  async function* content(first: number) {
    for (let i = 0; i < chunks; i++) {
      const chunk = bufferPool.take(chunkBytes).fill(first + i);
      slabs.add(bufferPool.offsetOf(chunk));
      yield bufferPool.lend(chunk);
    }
  }
  await using server = createServer((incoming, outgoing) => {
    const body = { stream: content(Number(incoming.url!.slice(1))), sizeBytes: chunks * chunkBytes };
    const options = { head: false, pace: defaultLimits.pace, end: true, onSent: () => undefined };
    void writeReply(outgoing, { status: 200, headers: {}, body }, options);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const firsts = [0, 64, 128, 192];
  await Promise.all(
    firsts.map(async (first) => {
      const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/${first}`);
      const bytes = Buffer.from(await response.arrayBuffer());
      const expected = Array.from({ length: chunks }, (_, i) => Buffer.alloc(chunkBytes, first + i));
      expect(bytes.equals(Buffer.concat(expected))).toBe(true);
    }),
  );
  expect(slabs.size + bufferPool.allocatedBytes / chunkBytes).toBeLessThan((firsts.length * chunks) / 2);
});
