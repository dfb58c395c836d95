import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LevelMemory } from './level_memory.ts';

let directory: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-level-memory-'));
});

afterEach(async () => {
  await rm(directory, { recursive: true });
});

async function logs(): Promise<string> {
  return (
    (await readdir(directory))
      .filter((name) => name.endsWith('.log'))
      .sort()
      .at(-1) ?? ''
  );
}

/** Sizes of rows that fill LevelDB's memory blocks well and badly. */
it.each([
  ['of 100 bytes', 60_000, () => 100],
  ['of 300 bytes', 30_000, () => 300],
  ['of 990 bytes', 10_000, () => 990],
  ['of 1100 bytes', 10_000, () => 1100],
  ['of 0 to 1100 bytes', 20_000, (random: number) => Math.floor(random * 1100)],
  ['of 0 to 20,000 bytes', 1200, (random: number) => Math.floor(random * 20_000)],
  ['that are deletions', 100_000, () => undefined],
])('says so before LevelDB moves rows %s, and not all the time', async (_, rows, sizeOf) => {
  const writeBufferSize = 1024 * 1024;
  const level = new Level<Uint8Array, Uint8Array>(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
    writeBufferSize,
  });
  await level.open();
  const memory = new LevelMemory(directory, writeBufferSize);
  let random = 1;
  let moved = 0;
  let warned = 0;
  let writes = 0;
  let log = await logs();
  for (let row = 0; row < rows; writes++) {
    const batch = Array.from({ length: 20 }, () => {
      random = (random * 1_103_515_245 + 12_345) % 2 ** 31;
      const key = new Uint8Array(Buffer.from(`row/${row++}`));
      const size = sizeOf(random / 2 ** 31);
      if (size === undefined) return { type: 'del' as const, key };
      return { type: 'put' as const, key, value: new Uint8Array(size) };
    });
    const mayMove = await memory.mayMove();
    if (mayMove) warned++;
    await level.batch(batch);
    memory.wrote(batch);
    const newest = await logs();
    if (newest !== log) {
      moved++;
      expect(mayMove, `at write ${writes}`).toBe(true);
    }
    log = newest;
  }
  await level.close();
  expect(moved).toBeGreaterThan(3);
  expect(warned / writes).toBeLessThan(0.25);
});
