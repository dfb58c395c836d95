import { randomBytes } from 'node:crypto';
import { Checksums } from '../../../backend/content/checksums/checksums.ts';
import { CodecFactory } from '../../../backend/distributed/erasure/codec_factory.ts';
import { BufferPool } from '../../../base/bytes/buffer_pool.ts';
import { measure } from '../measured.ts';
import type { Figure } from './figure.ts';

const blockBytes = 256 * 1024;
const shape = { data: 3, parity: 2 };

/** Measures erasure coding and hashing on one thread. Each latency is that of one stripe. */
export async function* kernelFigures(seconds: number): AsyncGenerator<Figure> {
  const speed = async (unitBytes: number, run: () => unknown): Promise<Figure['ours']> => {
    const { perSecond, p99Ms } = await measure({ clients: 1, seconds }, async () => void run());
    return { value: (perSecond * shape.data * blockBytes) / unitBytes, p99Ms };
  };
  const pool = new BufferPool();
  const codec = (await CodecFactory.open((bytes) => pool.take(bytes))).codec(shape);
  const recycle = ([first]: readonly Uint8Array[]): void => pool.give(first!.buffer);
  const blocks = Array.from({ length: shape.data }, () => [randomBytes(blockBytes)]);
  const present = [
    undefined,
    undefined,
    blocks[2],
    ...codec.encode(blocks, blockBytes).map((block) => [block]),
  ];
  const limit = "WebAssembly's vectors have 128 bits, and each block is copied into the kernel's memory";
  yield {
    name: 'encoding, RS(3,2)',
    unit: 'GB/s',
    claimed: { value: 5, upTo: 10 },
    ours: await speed(1e9, () => recycle(codec.encode(blocks, blockBytes))),
    limit,
  };
  yield {
    name: 'decoding, two shards lost',
    unit: 'GB/s',
    claimed: { value: 27, upTo: 51 },
    ours: await speed(1e9, () =>
      recycle(codec.reconstruct(present, { wanted: [0, 1], lengthBytes: blockBytes })),
    ),
    limit: `it is the same work as encoding: ${limit}`,
  };

  const checksums = await Checksums.load();
  const stripe = Buffer.concat(blocks.flat());
  const hashes = [
    {
      name: 'CRC64NVME',
      hash: checksums.create('CRC64NVME'),
      limit: 'WebAssembly has no carry-less multiplication',
    },
    {
      name: 'MD5 of one upload',
      hash: checksums.createMd5(),
      limit: "S3's ETag needs MD5, whose steps depend on each other; only several uploads at once use SIMD",
    },
  ];
  for (const { name, hash, limit } of hashes) {
    yield {
      name: `hashing, ${name}`,
      unit: 'MB/s',
      claimed: { value: 880 },
      ours: await speed(1e6, () => hash.update(stripe)),
      limit,
    };
    hash.digest();
  }
}
