import { createHash } from 'node:crypto';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { salvaged, salvageLevel, type LostRange } from './level_salvage.ts';
import { LevelStore } from './level_store.ts';

const inTable = 1000;
const inLog = 50;
let root: string;
let directory: string;

const keyOf = (number: number): Buffer => Buffer.from(String(number).padStart(6, '0'));
const put = (number: number) =>
  ({ type: 'put', key: keyOf(number), value: createHash('sha512').update(keyOf(number)).digest() }) as const;

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 's3d-salvage-'));
  directory = join(root, 'level');
  let level = await LevelStore.open(directory);
  await level.batch(Array.from({ length: inTable }, (_, at) => put(at)));
  await level.close();
  level = await LevelStore.open(directory);
  await level.batch([{ type: 'del', key: keyOf(0) }]);
  for (let at = 0; at < inLog; at++) await level.batch([put(inTable + at)], { sync: false });
  await level.close();
});
afterEach(() => rm(root, { recursive: true }));

/** Flips a bit, and returns the numbers of the rows that are not salvaged. */
async function salvageAfter(
  name: RegExp,
  offsetIn: (sizeBytes: number) => number,
): Promise<{ missing: number[]; lost: LostRange[] }> {
  const file = join(
    directory,
    (await readdir(directory)).find((one) => name.test(one))!,
  );
  const bytes = await readFile(file);
  bytes[offsetIn(bytes.length)]! ^= 1;
  await writeFile(file, bytes);
  const scratch = await LevelStore.open(join(root, 'scratch'));
  const lost = await salvageLevel(directory, scratch);
  const missing = new Set(Array.from({ length: inTable + inLog }, (_, at) => at));
  for await (const one of salvaged(scratch)) {
    if (one.type === 'del') continue;
    const number = Number(Buffer.from(one.key));
    expect(Buffer.from(one.value)).toEqual(put(number).value);
    missing.delete(number);
  }
  await scratch.close();
  expect(missing.delete(0)).toBe(true);
  return { missing: [...missing], lost };
}

test.each([
  ['the MANIFEST', /^MANIFEST/, () => 20],
  ['CURRENT', /^CURRENT/, () => 3],
  ["a table's index", /\.ldb$/, (size: number) => size - 60],
  ["a table's footer", /\.ldb$/, (size: number) => size - 43],
])('a bit in %s costs no row', async (_, name, offsetIn) => {
  expect((await salvageAfter(name, offsetIn)).missing).toEqual([]);
});

test.each([0, 4, 30])('a bit at offset %i of a record in the log costs only that record', async (offset) => {
  // The deletion takes 27 bytes, and each row 92.
  expect((await salvageAfter(/\.log$/, () => 27 + 10 * 92 + offset)).missing).toEqual([inTable + 10]);
});

test('a bit in a table costs only one block, whose keys are named', async () => {
  const { missing, lost } = await salvageAfter(/\.ldb$/, (size) => size >> 1);
  expect(missing.length).toBeLessThan(70);
  expect(lost).toEqual([{ first: keyOf(missing[0]! - 1), last: keyOf(missing.at(-1)! + 1) }]);
});
