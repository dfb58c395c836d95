/**
 * Reads from sockets into given memory. Node.js would allocate a buffer for each 16 KiB.
 * This uses private fields; see docs/internals/private-interfaces.md. Nothing is read this way before a self-test has passed.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { connect, Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { native } from './native.ts';

interface Handle {
  /** Adds a listener that reads into this buffer, and from then on into those that the socket's generator returns. */
  useUserBuffer(buffer: Uint8Array): void;
}

interface Parser extends Record<number, unknown> {
  readonly constructor: { readonly kOnBody: number };
  readonly incoming: IncomingMessage | null;
  readonly _consumed: boolean;
  consume(handle: Handle): void;
  unconsume(): void;
  execute(bytes: Uint8Array): number | Error;
}

interface SocketInternals extends Record<symbol, unknown> {
  readonly parser?: Parser | null;
  readonly _handle?: Handle | null;
}

export interface BodySink {
  /** Returns where the next bytes go. It must not be empty, and must stay valid until `onBytes` or the turn after `stop`. */
  space(): Uint8Array;
  /** Says that so many bytes have arrived at the beginning of `space`. They must stay valid until the current task ends. */
  onBytes(count: number): void;
}

const [kBuffer, kCallback, kGenerator] = ['kBuffer', 'kBufferCb', 'kBufferGen'].map(
  (name) =>
    Object.getOwnPropertySymbols(new Socket()).find(({ description }) => description === name) ??
    Symbol(name),
) as [symbol, symbol, symbol];
/** Each use leaves two small listeners on the socket's handle, which Node.js can't remove. */
const maxUsesOfSocket = 1024;
const uses = new WeakMap<Socket, number>();
/** Takes what is read if somebody detaches the parser later, as node:http does before it closes a connection. */
const nowhere = new Uint8Array(4096);
/** It holds one record of TLS, and all sockets of the thread share it. */
const transient = Buffer.allocUnsafeSlow(16 * 1024);
const selfTestMs = 5000;

let isEnabled = false;
let selfTest: Promise<boolean> | undefined;

/** Runs the self-test, once in each thread. Direct reads go with native calls, and so are off on Node.js 24, which fails it. */
export async function enableDirectReads(): Promise<'on' | 'off' | 'failed'> {
  if (native === undefined) return 'off';
  isEnabled = await (selfTest ??= passesSelfTest());
  return isEnabled ? 'on' : 'failed';
}

/**
 * Reads the rest of a body with a Content-Length. The parser still counts each byte, so it alone decides where the request
 * ends, and ends the stream as usual. It must not be running during this call.
 * @param leftBytes number of the body's bytes that the parser hasn't seen
 * @returns a function that gives the socket back to the parser early, or undefined if the parser keeps it
 */
export function readDirectly(
  incoming: IncomingMessage,
  leftBytes: number,
  sink: BodySink,
): (() => void) | undefined {
  return isEnabled ? divert(incoming, leftBytes, sink) : undefined;
}

/**
 * Passes all further bytes of a flowing socket to `onBytes` in place of the event `data`, unless direct reads are off. The bytes
 * are valid only during the call. This is the option `onread`, which an accepted socket lacks.
 */
export async function readTransiently(socket: Socket, onBytes: (bytes: Buffer) => void): Promise<void> {
  if ((await enableDirectReads()) !== 'on') return;
  await setImmediate();
  const fields = socket as unknown as SocketInternals;
  const { _handle: handle } = fields;
  // Bytes that wait in the stream would be overtaken.
  if (handle === undefined || handle === null || socket.destroyed || socket.readableLength > 0) return;
  fields[kCallback] = (count: number): void =>
    onBytes(count === transient.length ? transient : transient.subarray(0, count));
  fields[kBuffer] = transient;
  handle.useUserBuffer(transient);
}

function divert(incoming: IncomingMessage, leftBytes: number, sink: BodySink): (() => void) | undefined {
  const { socket } = incoming;
  const fields = socket as unknown as SocketInternals;
  const { parser, _handle: handle } = fields;
  const used = uses.get(socket) ?? 0;
  if (parser?.incoming !== incoming || !parser._consumed || incoming.complete || socket.destroyed)
    return undefined;
  if (handle === undefined || handle === null || used >= maxUsesOfSocket) return undefined;
  uses.set(socket, used + 1);
  let isDiverted = true;
  // No read can pass the end of the body, so the next request reaches the parser.
  const space = (): Uint8Array | undefined => (isDiverted ? sink.space().subarray(0, leftBytes) : undefined);
  const stop = (): void => {
    if (!isDiverted) return;
    isDiverted = false;
    fields[kBuffer] = null;
    if (socket.destroyed) return;
    // The earlier listener still has the address of the sink's memory, and must never get bytes again.
    handle.useUserBuffer(nowhere);
    if (parser._consumed) parser.consume(handle);
  };
  fields[kGenerator] = space;
  fields[kCallback] = (count: number, buffer: Uint8Array): void => {
    leftBytes -= count;
    if (leftBytes === 0) stop();
    sink.onBytes(count);
    if (skip(parser, buffer.subarray(0, count)) !== count || incoming.complete !== (leftBytes === 0)) {
      stop();
      socket.destroy(new Error('the HTTP parser disagrees on the end of a body'));
    }
  };
  const first = sink.space().subarray(0, leftBytes);
  parser.unconsume();
  handle.useUserBuffer(first);
  fields[kBuffer] = first;
  return stop;
}

/** Without its callback, the parser counts the bytes of a body, but doesn't copy them. */
function skip(parser: Parser, bytes: Uint8Array): number | Error {
  const { kOnBody } = parser.constructor;
  const onBody = parser[kOnBody];
  parser[kOnBody] = null;
  try {
    return parser.execute(bytes);
  } finally {
    parser[kOnBody] = onBody;
  }
}

/** Sends requests over a socket without a port or a file. Each changes between the parser and direct reads within its body. */
export async function passesSelfTest(): Promise<boolean> {
  const path = `\0s3d-${randomUUID()}`;
  const server = createServer().on('error', () => undefined);
  server.listen({ path, exclusive: true });
  const client = connect(path).on('error', () => undefined);
  const signal = AbortSignal.timeout(selfTestMs);
  const next = async (bytes: string): Promise<IncomingMessage> => {
    client.write(bytes);
    const [incoming] = (await once(server, 'request', { signal })) as [IncomingMessage];
    return incoming.on('error', () => undefined);
  };
  const parts = [randomUUID(), randomUUID().repeat(50), randomUUID()] as const;
  const body = parts.join('');
  const head = `PUT / HTTP/1.1\r\nHost: test\r\nContent-Length: ${body.length}\r\n\r\n`;
  const space = Buffer.alloc(1000);
  let received = '';
  const sink: BodySink = {
    space: () => space,
    onBytes: (count) => void (received += space.toString('latin1', 0, count)),
  };
  const divertSoon = async (incoming: IncomingMessage): Promise<(() => void) | undefined> => {
    await setImmediate();
    received = String(incoming.read() ?? '');
    return divert(incoming, body.length - received.length, sink);
  };
  const isWhole = (incoming: IncomingMessage): boolean =>
    incoming.complete && received + String(incoming.read() ?? '') === body && incoming.readableLength === 0;
  try {
    // Some parsers keep the callback that they have found at a body's first byte.
    const first = await next(head + parts[0]);
    if ((await divertSoon(first)) === undefined) return false;
    const second = await next(parts[1] + parts[2] + head);
    if (!isWhole(first)) return false;
    const stop = await divertSoon(second);
    client.write(parts[0] + parts[1]);
    while (received.length < parts[0].length + parts[1].length) await setImmediate(undefined, { signal });
    stop?.();
    return (await next(parts[2] + head)).method === 'PUT' && isWhole(second);
  } catch {
    // A field has changed, or a request didn't arrive in time. That is what this test looks for.
    return false;
  } finally {
    client.destroy();
    server.close().closeAllConnections();
  }
}
