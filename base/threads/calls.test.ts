import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { buffer } from 'node:stream/consumers';
import { MessageChannel } from 'node:worker_threads';
import { expect, onTestFinished, test } from 'vitest';
import { Calls, PortClosedError } from './calls.ts';

class KnownError extends Error {}
class UnlistedError extends KnownError {}

function connect<Offer extends Record<keyof Offer, (...args: never[]) => unknown>>(offer: Offer) {
  const { port1, port2 } = new MessageChannel();
  const server = new Calls(port2, { offer });
  const client = new Calls<Offer>(port1, { errors: [KnownError] });
  onTestFinished(() => client.close());
  return { client, server, serverPort: port2 };
}

/** An endless stream that counts its chunks of 64 KiB. */
function endless() {
  const closed = Promise.withResolvers<undefined>();
  const source = { chunks: 0, closed: closed.promise, body: body() };
  async function* body(): AsyncGenerator<Uint8Array> {
    try {
      for (; ; source.chunks += 1) yield Buffer.alloc(65_536);
    } finally {
      closed.resolve(undefined);
    }
  }
  return source;
}

test('values arrive as they were when the call was made', async () => {
  const { client } = connect({ echo: (value: unknown) => value });
  const [small, large] = [randomBytes(9).subarray(2), randomBytes(100_000)];
  const named: unknown = JSON.parse('{"__proto__":{"a":[1]}}');
  const rest = [Buffer.alloc(0), 1n, null, undefined, [[1, 2, 3]], new Map([['a', 1]]), named];
  const expected = { small: Buffer.from(small), large: Buffer.from(large), rest };
  const answer = client.call('echo', { small, large, rest });
  small.fill(0);
  large.fill(0);
  expect(await answer).toEqual(expected);
});

test('the calls of one turn, with their small streams, are one message', async () => {
  const { client, serverPort } = connect({ read: (body: AsyncIterable<Uint8Array>) => buffer(body) });
  let messages = 0;
  serverPort.on('message', () => (messages += 1));
  async function* body(text: string) {
    for (const letter of text) yield Buffer.from(letter);
  }
  const answers = await Promise.all([client.call('read', body('one')), client.call('read', body('two'))]);
  expect(answers.map(String)).toEqual(['one', 'two']);
  expect(messages).toBe(1);
});

test('a value that cannot be sent fails only its own call', async () => {
  const { client } = connect({ echo: (value: unknown) => value, wrong: () => new WeakMap() });
  const beside = client.call('echo', 1);
  expect(() => client.call('echo', { run: () => 1 })).toThrow(TypeError);
  await expect(client.call('wrong')).rejects.toThrow('could not be cloned');
  expect(await beside).toBe(1);
});

test('an error keeps its nearest known class, its code and its cause', async () => {
  const cause = Object.assign(new Error('disk'), { code: 'EIO' });
  const { client } = connect({ fail: () => Promise.reject(new UnlistedError('outer', { cause })) });
  const error = await client.call('fail').catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(KnownError);
  expect(error).toMatchObject({ message: 'outer', cause: { message: 'disk', code: 'EIO' } });
});

test('a stream is sent only a little ahead of its reader, and closed when the reader leaves', async () => {
  const source = endless();
  const { client } = connect({ open: () => ({ body: source.body }) });
  let read = 0;
  for await (const _ of (await client.call('open')).body) if (++read === 50) break;
  await source.closed;
  expect(source.chunks).toBeLessThanOrEqual(58);
});

test('a stream that the function leaves unread is closed', async () => {
  const source = endless();
  const { client } = connect({ refuse: (_: unknown) => Promise.reject(new KnownError('full')) });
  await expect(client.call('refuse', source.body)).rejects.toThrow('full');
  await source.closed;
});

test('a stream that fails or loses its port never looks complete', async () => {
  async function* failing() {
    yield Buffer.from('a');
    throw new KnownError('damaged');
  }
  const { client, server } = connect({ failing, endless: () => endless().body });
  await expect(buffer(await client.call('failing'))).rejects.toThrow(KnownError);
  const body = await client.call('endless');
  server.close();
  await expect(buffer(body)).rejects.toThrow(PortClosedError);
  await expect(client.call('failing')).rejects.toThrow(PortClosedError);
});

test('a signal reaches the function', async () => {
  const { client } = connect({
    wait: (signal: AbortSignal) => once(signal, 'abort').then(() => signal.throwIfAborted()),
  });
  const controller = new AbortController();
  const answer = client.call('wait', controller.signal);
  controller.abort(new Error('enough'));
  await expect(answer).rejects.toThrow('enough');
});

test('a port that waits for others still handles what was sent before it closed', async () => {
  const { port1, port2 } = new MessageChannel();
  const heard: number[] = [];
  const offer = { note: (value: number) => void heard.push(value) };
  const client = new Calls<typeof offer>(port1);
  client.tell('note', 1);
  client.flush();
  client.tell('note', 2);
  client.close();
  await new Promise<void>((onClose) => new Calls(port2, { offer, onClose, waitsForOthers: true }));
  expect(heard).toEqual([1, 2]);
});
