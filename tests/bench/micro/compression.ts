/**
 * Compares the compression algorithms on frames as s3d stores them, in MB per second of CPU time:
 * `node tests/bench/micro/compression.ts [FILE...]`. It uses the first 4 MiB of each file.
 */
import { createReadStream, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { compressFrame, decompressFrame } from '../../../backend/content/compression/codecs.ts';
import type { Compression } from '../../../backend/content/compression/rules.ts';
import { defaultFrameBytes, frameCount } from '../../../backend/content/frames/geometry.ts';
import { cpuMsOf } from '../../../base/testing/cpu_time.ts';

const sampleBytes = 4 << 20;
const budgetMs = 200;
const choices: readonly Compression[] = [
  { algorithm: 'lz4' },
  { algorithm: 'snappy' },
  ...[1, 3, 9].map((level) => ({ algorithm: 'zstd', level }) as const),
  ...[3, 9].map((level) => ({ algorithm: 'gzip', level }) as const),
];

async function speed(sizeBytes: number, work: () => Promise<unknown>): Promise<string> {
  let cpuMs = 0;
  let runs = 0;
  for (; cpuMs < budgetMs; runs++) cpuMs += await cpuMsOf(work);
  return ((runs * sizeBytes) / 1000 / cpuMs).toFixed(0);
}

function print(...cells: readonly string[]): void {
  process.stdout.write(`${cells.map((cell) => cell.padStart(16)).join('')}\n`);
}

async function compare(name: string, data: Buffer): Promise<void> {
  const frames = Array.from({ length: frameCount(data.length, defaultFrameBytes) }, (_, i) =>
    data.subarray(i * defaultFrameBytes, (i + 1) * defaultFrameBytes),
  );
  print(name, 'ratio', 'compress MB/s', 'decompress MB/s');
  for (const choice of choices) {
    const compress = () => Promise.all(frames.map((frame) => compressFrame(frame, choice)));
    const stored = await compress();
    const decompress = () => Promise.all(stored.map((frame, i) => decompressFrame(frame, frames[i]!.length)));
    print(
      [choice.algorithm, choice.level].join(' ').trim(),
      (data.length / Buffer.concat(stored).length).toFixed(2),
      await speed(data.length, compress),
      await speed(data.length, decompress),
    );
  }
}

const files = process.argv.slice(2);
for (const file of files) await compare(file, await buffer(createReadStream(file, { end: sampleBytes - 1 })));
if (files.length === 0) {
  const sources = globSync(join(import.meta.dirname, '../../../{backend,s3}/**/*.ts')).sort();
  await compare('source code', Buffer.concat(sources.map((file) => readFileSync(file))));
  const start = 32 << 20;
  await compare(
    'program',
    await buffer(createReadStream(process.execPath, { start, end: start + sampleBytes - 1 })),
  );
}
