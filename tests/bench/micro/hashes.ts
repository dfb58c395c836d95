/**
 * Measures how fast one thread computes the hashes of uploads: CRC64NVME in pieces of several sizes, and MD5 of several
 * uploads at a time, beside Node's: `node tests/bench/micro/hashes.ts [milliseconds per measurement]`
 */
import { createHash, randomBytes } from 'node:crypto';

import { Checksums } from '../../../backend/content/checksums/checksums.ts';

const budgetMs = Number(process.argv[2] ?? 500);
const uploadBytes = 4 << 20;
/** Largest piece that a TLS connection delivers. */
const tlsPieceBytes = 16 << 10;
const checksums = await Checksums.load();

/**
 * Returns gigabytes per second of this thread's CPU time, which other processes affect little.
 * @param run does some work, and returns the number of bytes
 */
function speed(run: () => number): number {
  const start = performance.now();
  const before = process.threadCpuUsage();
  let bytes = 0;
  while (performance.now() - start < budgetMs) bytes += run();
  const { user, system } = process.threadCpuUsage(before);
  return bytes / 1000 / (user + system);
}

interface Hash {
  update(data: Uint8Array): unknown;
  digest(): unknown;
}

/** Returns the speed of uploads whose pieces arrive in random order. Each is followed by a new one. */
function speedOfUploads(count: number, create: () => Hash): number {
  const data = randomBytes(uploadBytes);
  const uploads = Array.from({ length: count }, (_, i) => ({
    hash: create(),
    at: Math.floor((i * uploadBytes) / count / tlsPieceBytes) * tlsPieceBytes,
  }));
  const result = speed(() => {
    const upload = uploads[Math.floor(Math.random() * count)];
    if (upload === undefined) return 0;
    upload.hash.update(data.subarray(upload.at, upload.at + tlsPieceBytes));
    upload.at += tlsPieceBytes;
    if (upload.at === uploadBytes) {
      upload.hash.digest();
      upload.hash = create();
      upload.at = 0;
    }
    return tlsPieceBytes;
  });
  for (const { hash } of uploads) hash.digest();
  return result;
}

process.stdout.write('piece KiB   CRC64NVME GB/s\n');
for (const pieceBytes of [4 << 10, tlsPieceBytes, 64 << 10, 1 << 20]) {
  const piece = randomBytes(pieceBytes);
  const summer = checksums.create('CRC64NVME');
  const crc64 = speed(() => {
    summer.update(piece);
    return pieceBytes;
  });
  process.stdout.write(`${String(pieceBytes >> 10).padStart(9)} ${crc64.toFixed(2).padStart(16)}\n`);
}

process.stdout.write("\n  uploads   MD5 GB/s   Node's GB/s   ratio\n");
for (const uploads of [1, 2, 4, 8, 16, 32]) {
  const own = speedOfUploads(uploads, () => checksums.createMd5());
  const node = speedOfUploads(uploads, () => createHash('md5'));
  const row = [String(uploads).padStart(9), own.toFixed(2).padStart(10), node.toFixed(2).padStart(13)];
  process.stdout.write(`${row.join(' ')} ${(own / node).toFixed(2).padStart(7)}\n`);
}
