import { createHash } from 'node:crypto';
import { Duplex } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { afterEach, expect, it } from 'vitest';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { echo, Rig } from '../testing/rig.ts';
import { http3Driver } from './http3.ts';
import { QuicByteStream } from './quic_stream.ts';

const rig = new Rig({ driver: () => http3Driver, secure: true });
afterEach(() => rig.close());

it('joins the chunks of a turn into one write, and sends what waits before the end', async () => {
  const writes: string[] = [];
  const duplex = new Duplex({
    write: (chunk: Buffer, _encoding, done) => {
      writes.push(chunk.toString());
      done();
    },
  });
  const stream = new QuicByteStream(duplex, { abort: () => duplex.destroy(), sendNow: () => 0 });
  for (const text of 'abc') stream.write(Buffer.from(text));
  await setImmediate();
  stream.write(Buffer.from('d'));
  stream.end();
  expect(writes).toEqual(['abc', 'd']);
});

it('sends past the stream only while nothing waits in it, and queues what the library refuses', async () => {
  const writes: string[] = [];
  const callbacks: (() => void)[] = [];
  const duplex = new Duplex({
    write: (chunk: Buffer, _encoding, done) => {
      writes.push(`queued ${chunk.toString()}`);
      callbacks.push(done);
    },
  });
  const sendNow = (bytes: Buffer): number => {
    writes.push(`now ${bytes.toString('latin1', 0, 2)}`);
    return Math.min(2, bytes.length);
  };
  const stream = new QuicByteStream(duplex, { abort: () => duplex.destroy(), sendNow });
  for (const text of ['ab', 'cde', 'f']) {
    for (const letter of text) stream.write(Buffer.from(letter));
    await setImmediate();
  }
  callbacks.shift()?.();
  expect(writes).toEqual(['now ab', 'now cd', 'queued e', 'queued f']);
});

it('delivers chunks that came before the start ahead of later ones', async () => {
  const duplex = new Duplex({ read: () => undefined });
  const stream = new QuicByteStream(duplex, { abort: () => duplex.destroy(), sendNow: () => 0 });
  const received: string[] = [];
  const ignore = (): void => undefined;
  duplex.push(Buffer.from('a'));
  stream.start({ onData: (chunk) => received.push(chunk.toString()), onDrain: ignore, onClose: ignore });
  duplex.push(Buffer.from('b'));
  await setImmediate();
  duplex.push(Buffer.from('c'));
  expect(received.join('')).toBe('abc');
});

it('frees sent and received chunks, but none that the library, a header or another body still needs', async () => {
  const peer = await rig.pair({ echo });
  const chunks: Uint8Array[] = [];
  async function exchange(call: number): Promise<Uint8Array> {
    const [sent, received] = [createHash('md5'), createHash('md5')];
    async function* body(): AsyncGenerator<Uint8Array> {
      for (let i = 0; i < 12; i++) yield bufferPool.lend(filled(40_000 + 23_456 * i, `${call}/${i}`));
    }
    function filled(sizeBytes: number, text: string): Uint8Array {
      const chunk = bufferPool.take(sizeBytes).fill(text);
      sent.update(chunk);
      chunks.push(chunk);
      return chunk;
    }
    const request = { header: Uint8Array.of(call), body: body() };
    const response = await peer.call('echo', request, { deadlineMs: 60_000, lane: 'bulk' });
    for await (const chunk of response.body) {
      await setImmediate();
      received.update(chunk);
      chunks.push(chunk);
      bufferPool.sent(chunk);
    }
    expect(received.digest('hex')).toBe(sent.digest('hex'));
    return response.header;
  }
  const headers = await Promise.all([1, 2, 3, 4].map(exchange));
  expect([...Buffer.concat(headers)]).toEqual([1, 2, 3, 4]);
  expect(chunks.filter(({ length }) => length > 0)).toHaveLength(0);
});
