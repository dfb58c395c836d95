/**
 * Calls of functions on the host that has one of MinIO's disks. A request is CBOR. An answer is a row of frames, each a length
 * of 32 bits and CBOR. The caller supplies the connection, which must be authenticated.
 */
import { encode } from 'cborg';
import { z } from 'zod';
import { withTimeout } from '../../base/async/waiting.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { fieldsOf, type ErrorFields } from '../../base/threads/errors.ts';
import { parseCbor } from '../../base/parsing/cbor.ts';
import { RemoteError } from '../remotes/remote.ts';
import { damaged, rebuiltError, UnreadableError } from './errors.ts';

/** A disk of another host. */
export interface HostPath {
  readonly host: string;
  readonly path: string;
}

/** A disk of this host by its path, or one of another host. */
export type DiskName = string | HostPath;

/**
 * Has `answerCall` on a host answer a request. Resolves with undefined if the host has left the store for good.
 * @throws RemoteError to have it passed on; any other error means that the host does not answer
 */
export type SendToHost = (
  host: string,
  request: Uint8Array,
  signal?: AbortSignal,
) => Promise<AsyncIterable<Uint8Array> | undefined>;

/** The host was removed from the store, so its disks count as lost. */
export class HostRemovedError extends UnreadableError {}

type Frame = readonly ['value', unknown] | readonly ['error', ErrorFields] | readonly ['wait' | 'end'];

const requestSchema = z.object({ path: z.string(), name: z.string(), args: z.array(z.unknown()) });
const lengthBytes = 4;
const maxFrameBytes = 256 * 1024 ** 2;
/** A long call sends a frame at this interval, so that its connection does not count as stalled. */
const waitMs = 2000;

export function diskText(disk: DiskName): string {
  return typeof disk === 'string' ? disk : `${disk.host}:${disk.path}`;
}

interface Call {
  readonly send: SendToHost;
  readonly name: string;
  readonly args: readonly unknown[];
  readonly signal?: AbortSignal | undefined;
}

/**
 * Yields the result of a function, or all that it yields.
 * @throws the function's error, or UnreadableError if the host does not answer
 */
export async function* streamFromHost({ host, path }: HostPath, call: Call): AsyncGenerator {
  const { send, name, args, signal } = call;
  let last: Frame | undefined;
  try {
    const answer = await send(host, encode({ path, name, args }), signal);
    if (answer === undefined) throw new HostRemovedError('damaged', `${host} was removed from the store`);
    for await (last of framesIn(answer)) if (last[0] === 'value') yield last[1];
  } catch (error) {
    signal?.throwIfAborted();
    throw error instanceof RemoteError ? error : damaged(`${host} does not answer (${messageOf(error)})`);
  }
  if (last?.[0] === 'error') throw rebuiltError(last[1]);
  if (last?.[0] !== 'end') throw damaged(`the answer of ${host} is cut short`);
}

export async function callHost(disk: HostPath, call: Call): Promise<unknown> {
  return (await Array.fromAsync(streamFromHost(disk, call)))[0];
}

/**
 * Runs a request, and yields the bytes of its answer.
 * @param functionsOf returns what may be called for a path, and throws if that is none of MinIO's disks
 */
export async function* answerCall(
  request: Uint8Array,
  functionsOf: (path: string) => Promise<object>,
): AsyncGenerator<Uint8Array> {
  const results = resultsOf(request, functionsOf);
  try {
    for (;;) {
      const next = results.next();
      let result;
      while ((result = await withTimeout(next, { ms: waitMs, late: () => undefined })) === undefined)
        yield framed(['wait']);
      if (result.done === true) break;
      yield framed(['value', result.value]);
    }
    yield framed(['end']);
  } catch (error) {
    yield framed(['error', { ...fieldsOf(error, 0), stack: undefined }]);
  } finally {
    await results.return(undefined);
  }
}

async function* resultsOf(
  request: Uint8Array,
  functionsOf: (path: string) => Promise<object>,
): AsyncGenerator {
  const { path, name, args } = requestSchema.parse(parseCbor(request));
  const functions = await functionsOf(path);
  if (!Object.hasOwn(functions, name))
    throw damaged(`${path} does not exist, or its host does not know the call ${name}`);
  const result = (Reflect.get(functions, name) as (...args: unknown[]) => unknown)(...args);
  if (typeof result === 'object' && result !== null && Symbol.asyncIterator in result)
    yield* result as AsyncIterable<unknown>;
  else yield await result;
}

function framed(frame: Frame): Buffer {
  const body = encode(frame);
  const bytes = Buffer.allocUnsafe(lengthBytes + body.length);
  bytes.writeUInt32LE(body.length);
  bytes.set(body, lengthBytes);
  return bytes;
}

async function* framesIn(answer: AsyncIterable<Uint8Array>): AsyncGenerator<Frame> {
  let pieces: Buffer[] = [];
  let [have, wanted] = [0, lengthBytes];
  for await (const piece of answer) {
    // A connection may use the memory of a piece again.
    pieces.push(Buffer.from(piece));
    if ((have += piece.length) < wanted) continue;
    let bytes = Buffer.concat(pieces);
    for (;;) {
      wanted = lengthBytes + (bytes.length < lengthBytes ? 0 : bytes.readUInt32LE());
      if (wanted > maxFrameBytes) throw new Error(`a frame of its answer has ${wanted} bytes`);
      if (bytes.length < wanted) break;
      yield parseCbor(bytes.subarray(lengthBytes, wanted)) as Frame;
      bytes = bytes.subarray(wanted);
    }
    [pieces, have] = [[bytes], bytes.length];
  }
}
