import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { gatherBody } from './gather_body.ts';

const highWaterMark = 256 * 1024;

/** Returns a stream whose source, like the HTTP parser, stops at a refused push until the stream asks for more. */
function gathered() {
  let resume = () => {};
  const stream = new Readable({ highWaterMark, read: () => resume() });
  gatherBody(stream);
  const push = async (piece: Uint8Array) => {
    const copy = Buffer.allocUnsafeSlow(piece.length).fill(piece);
    if (!stream.push(copy)) await new Promise<void>((resolve) => (resume = resolve));
  };
  return { stream, push };
}

test('keeps all bytes in their order, whenever they arrive and however slowly they are read', async () => {
  const piece = fc.record({ bytes: fc.constantFrom(1, 700, 16_384, 65_536), endsTurn: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 60, size: 'max' }), fc.nat(3), async (pieces, readerTurns) => {
      const { stream, push } = gathered();
      const sent = pieces.map(({ bytes }) => randomBytes(bytes));
      const sending = (async () => {
        for (const [i, bytes] of sent.entries()) {
          await push(bytes);
          if (pieces[i]!.endsTurn) await setImmediate();
        }
        stream.push(null);
      })();
      const received = [];
      for await (const chunk of stream as AsyncIterable<Buffer>) {
        received.push(Buffer.from(chunk));
        bufferPool.sent(chunk);
        for (let turn = 0; turn < readerTurns; turn += 1) await setImmediate();
      }
      await sending;
      expect(Buffer.concat(received).equals(Buffer.concat(sent))).toBe(true);
    }),
    { numRuns: 60 },
  );
});

test('passes on the pieces of one turn as one chunk, without waiting for more', async () => {
  const { stream } = gathered();
  for (let i = 0; i < 5; i += 1) stream.push(Buffer.alloc(16_384));
  expect(stream.readableLength).toBe(0);
  await setImmediate();
  expect(stream.read()).toHaveLength(5 * 16_384);
});

test('stops its source at the limit of the stream', () => {
  const { stream } = gathered();
  let pushedBytes = 16_384;
  while (stream.push(Buffer.alloc(16_384)) && pushedBytes < 10 * highWaterMark) pushedBytes += 16_384;
  expect(pushedBytes).toBe(highWaterMark);
  expect(stream.readableLength).toBe(highWaterMark);
});
