import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { randomFile } from '../../e2e/clients/files.ts';
import type { Random } from '../../sim/random.ts';

const KiB = 1024;
/** Each step writes so many files of up to this size. The smallest are stored in the metadata. */
const batch = [
  { count: 8, maxBytes: 4 * KiB },
  { count: 8, maxBytes: 200 * KiB },
  { count: 1, maxBytes: 12 * KiB * KiB },
];
const keptBatches = 6;

/** Gives a folder a new batch of files, removes its oldest batch, and overwrites one file. */
export async function changeFiles(
  folder: string,
  { step, random }: { step: number; random: Random },
): Promise<void> {
  await rm(join(folder, `${step - keptBatches}`), { recursive: true, force: true });
  await mkdir(join(folder, `${step}`), { recursive: true });
  const sizes = batch.flatMap(({ count, maxBytes }) =>
    Array.from({ length: count }, () => random.between(maxBytes / 2, maxBytes)),
  );
  for (const [at, sizeBytes] of sizes.entries()) await randomFile(join(folder, `${step}/${at}`), sizeBytes);
  await randomFile(join(folder, 'latest'), 100 * KiB);
}
