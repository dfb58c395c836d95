/**
 * The floor of a rebuild: only what its bytes need. It reads and checks three blocks, decodes one and writes it durably.
 * There is no metadata, no index, no lane and no limit. Run as a program, this file is the other host.
 */
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { connect, createSecureServer, type ClientHttp2Session, type Http2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { crc32 } from '@node-rs/crc32';
import { CodecFactory } from '../../../backend/distributed/erasure/codec_factory.ts';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { NodeFileSystem } from '../../../base/files/node_file_system.ts';
import { http2ConnectionWindowBytes, http2StreamWindowBytes } from '../../../transport/drivers/http.ts';
import { TestAuthority } from '../../../transport/testing/certificates.ts';
import { cpuSeconds } from '../process_cpu.ts';

const blockBytes = 256 * 1024;
/** Number of blocks that are fetched from a shard at once, as in a real rebuild. */
const windowBlocks = 5;
const sourceBlocks = 1024;
const windows = 300;
const windowsAtOnce = 4;
const settings = { initialWindowSize: http2StreamWindowBytes };
const servername = 'bare.s3d';

type Block = readonly Uint8Array[];

interface Host {
  read(): Promise<Block[]>;
  write(blocks: readonly Block[]): Promise<void>;
  close(): Promise<unknown>;
}

/** Returns the seconds of CPU time for a rebuilt GB. On three hosts, two thirds of the writes and 5/9 of the reads travel. */
export async function bareSecondsPerGb(directory: string, hosts: 1 | 3): Promise<number> {
  await writeFile(join(directory, 'source'), randomBytes(sourceBlocks * blockBytes));
  const child = fork(import.meta.filename, [directory]);
  try {
    const [{ port, ca }] = (await once(child, 'message')) as [{ port: number; ca: string }];
    const session = connect(`https://127.0.0.1:${port}`, { ca, servername, settings });
    await once(session, 'connect');
    session.setLocalWindowSize(http2ConnectionWindowBytes);
    const here = await localHost(directory);
    const there = remoteHost(session);
    const rebuild = await rebuilder(here, hosts === 1 ? here : there);
    const pids = [process.pid, child.pid ?? 0];
    // The first round warms the compiler up.
    await rebuild();
    const before = await cpuSeconds(pids);
    await rebuild();
    const seconds = (await cpuSeconds(pids)) - before;
    await Promise.all([here.close(), there.close()]);
    return seconds / ((windows * windowBlocks * blockBytes) / 1e9);
  } finally {
    child.kill();
  }
}

async function rebuilder(here: Host, there: Host): Promise<() => Promise<unknown>> {
  const codec = (await CodecFactory.open((bytes) => bufferPool.take(bytes))).codec({ data: 3, parity: 2 });
  const rebuildWindow = async (window: number): Promise<void> => {
    const near = window % 3 === 0 ? here : there;
    const shards = await Promise.all([here.read(), near.read(), there.read()]);
    const rebuilt = Array.from({ length: windowBlocks }, (_, at) => {
      const present = [undefined, ...shards.map((blocks) => blocks[at])];
      const blocks = codec.reconstruct(present, { wanted: [0], lengthBytes: blockBytes });
      return blocks.map((block) => bufferPool.lend(block));
    });
    for (const piece of shards.flat(2)) bufferPool.sent(piece);
    await near.write(rebuilt);
  };
  const lane = async (first: number): Promise<void> => {
    for (let window = first; window < windows; window += windowsAtOnce) await rebuildWindow(window);
  };
  return () => Promise.all(Array.from({ length: windowsAtOnce }, (_, first) => lane(first)));
}

async function localHost(directory: string): Promise<Host> {
  const files = new NodeFileSystem();
  const source = await files.open(join(directory, 'source'), 'read');
  const log = await files.open(join(directory, `log-${randomBytes(4).toString('hex')}`), 'create');
  let [readBlocks, logBytes, writing] = [0, 0, Promise.resolve()];
  const readBlock = async (): Promise<Block> => {
    const block = bufferPool.take(blockBytes);
    await source.read(block, (readBlocks++ % sourceBlocks) * blockBytes);
    crc32(block);
    return [bufferPool.lend(block)];
  };
  const append = async (pieces: Block): Promise<void> => {
    for (const piece of pieces) crc32(piece);
    await log.writeDurably(pieces, logBytes);
    logBytes += windowBlocks * blockBytes;
    for (const piece of pieces) bufferPool.sent(piece);
  };
  return {
    read: () => Promise.all(Array.from({ length: windowBlocks }, readBlock)),
    write: (blocks) => (writing = writing.then(() => append(blocks.flat()))),
    close: () => Promise.all([source.close(), log.close()]),
  };
}

function remoteHost(session: ClientHttp2Session): Host {
  return {
    read: () => receive(session.request({ ':method': 'GET' })),
    write: async (blocks) => {
      const stream = session.request({ ':method': 'PUT' });
      send(stream, blocks);
      await receive(stream);
    },
    close: () => new Promise<void>((resolve) => session.close(resolve)),
  };
}

async function serve(directory: string): Promise<void> {
  const host = await localHost(directory);
  const authority = new TestAuthority();
  const server = createSecureServer({ ...authority.issue(servername), settings });
  server.on('session', (session) => session.setLocalWindowSize(http2ConnectionWindowBytes));
  server.on('stream', (stream: Http2Stream & { respond(): void }, headers) => {
    stream.respond();
    if (headers[':method'] === 'GET') void host.read().then((blocks) => send(stream, blocks));
    else void receive(stream).then((blocks) => host.write(blocks).then(() => stream.end()));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  assert(process.send !== undefined, 'only the benchmark starts this program');
  process.send({ port: (server.address() as AddressInfo).port, ca: authority.ca });
  process.on('disconnect', () => process.exit());
}

function send(stream: Http2Stream, blocks: readonly Block[]): void {
  for (const piece of blocks.flat()) stream.write(piece, () => bufferPool.sent(piece));
  stream.end();
}

async function receive(stream: Http2Stream): Promise<Block[]> {
  const blocks: Uint8Array[][] = [];
  let bytes = 0;
  stream.on('data', (chunk: Buffer) => {
    for (let at = 0; at < chunk.length;) {
      const piece = chunk.subarray(at, at + blockBytes - (bytes % blockBytes));
      (blocks[Math.floor(bytes / blockBytes)] ??= []).push(piece);
      bytes += piece.length;
      at += piece.length;
    }
  });
  await once(stream, 'end');
  return blocks;
}

if (import.meta.main) await serve(process.argv[2] ?? '');
