/** The program of the thread that computes the MD5 of large uploads. `md5_beside.ts` starts it. */
import { parentPort, receiveMessageOnPort } from 'node:worker_threads';
import { bufferPool, type SharedChunk } from '../../../base/bytes/buffer_pool.ts';
import { Md5Pool, sliceBytes, type Md5 } from './md5_pool.ts';

/** A stream begins with its first message. `uploads` also counts those that only wait for their disks, and will be followed by others. */
export type Md5Request = readonly [
  stream: number,
  what: SharedChunk | Uint8Array | 'digest' | 'hurry' | 'close',
  uploads: number,
];
/** The number of bytes that were hashed since the stream's last answer, or its digest. */
export type Md5Answer = readonly [stream: number, what: number | Uint8Array];

interface Stream {
  readonly md5: Md5;
  readonly chunks: Uint8Array[];
  /** Number of bytes of the first chunk that are hashed. */
  doneBytes: number;
  wantsDigest: boolean;
  /** Time from which its chunks no longer wait for other streams. */
  dueMs: number;
}

/** The kernel hashes this many streams in the time of two. */
const width = 8;
/** How long a stream's chunks may wait for those of others, unless its upload waits for them. */
const gatherMs = 50;

if (parentPort === null) throw new Error('this program runs as a thread');
const port = parentPort;
const pool = await Md5Pool.load();
const streams = new Map<number, Stream>();
let wantedStreams = 1;
let timer: NodeJS.Timeout | undefined;

function take([id, what, uploads]: Md5Request): void {
  wantedStreams = uploads <= 2 ? 1 : Math.min(width, uploads);
  const isNew = typeof what !== 'string' && !streams.has(id);
  if (isNew) streams.set(id, { md5: pool.create(), chunks: [], doneBytes: 0, wantsDigest: false, dueMs: 0 });
  const stream = streams.get(id);
  // Its digest is on the way already.
  if (stream === undefined) return;
  if (what === 'close') {
    for (const chunk of stream.chunks) bufferPool.sent(chunk);
    stream.md5.close();
    streams.delete(id);
  } else if (what === 'digest') {
    stream.wantsDigest = true;
    finishIfDone(id, stream);
  } else if (what === 'hurry') stream.dueMs = 0;
  else {
    if (stream.chunks.length === 0) stream.dueMs = performance.now() + gatherMs;
    stream.chunks.push(what instanceof Uint8Array ? what : bufferPool.adopt(what));
  }
}

function finishIfDone(id: number, { md5, chunks, wantsDigest }: Stream): void {
  if (!wantsDigest || chunks.length > 0) return;
  port.postMessage([id, md5.digest()] satisfies Md5Answer);
  streams.delete(id);
}

/** Hashes one slice of each stream that has data. */
function step(): void {
  for (const [id, stream] of streams) {
    const [chunk] = stream.chunks;
    if (chunk === undefined) continue;
    stream.md5.update(chunk.subarray(stream.doneBytes, (stream.doneBytes += sliceBytes)));
    if (stream.doneBytes < chunk.length) continue;
    if (!stream.wantsDigest) port.postMessage([id, chunk.length] satisfies Md5Answer);
    stream.chunks.shift();
    stream.doneBytes = 0;
    bufferPool.sent(chunk);
    finishIfDone(id, stream);
  }
}

/** Returns the time until the next step: 0 or less for now, and Infinity if no stream has data. */
function pauseMs(): number {
  const dueTimes = [...streams.values()].flatMap(({ chunks, dueMs }) => (chunks.length > 0 ? [dueMs] : []));
  return dueTimes.length >= wantedStreams ? 0 : Math.min(...dueTimes) - performance.now();
}

function run(): void {
  clearTimeout(timer);
  let waitMs: number;
  while ((waitMs = pauseMs()) <= 0) {
    step();
    for (let next; (next = receiveMessageOnPort(port)) !== undefined;) take(next.message as Md5Request);
  }
  if (waitMs < Infinity) timer = setTimeout(run, waitMs);
}

port.on('message', (request: Md5Request) => {
  take(request);
  run();
});
port.postMessage('ready');
