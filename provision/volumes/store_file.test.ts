import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { lacksSpare, openSeal, readStoreFile, writeStoreFile, type StoreFile } from './store_file.ts';

/** As 0.13.0 wrote it. These bytes never change. */
const recorded = `{"version":1,"clusterId":"0123456789abcdef","disks":4,"position":3,"isFounded":true,"seal":{"generation":2,"slot":{"kind":"admin","salt":"52b3bed12c9208d2b8299d01d56785d7","ephemeralKey":"7f45b3ec31c7e70155c36669f665404fbc07e247c8abc1d063955390efca9d26","wrappedKey":"84a4df136453cc057ee6a58acd0094d81e48a7d7b09b33022f0d887c294aa45f00a61c7b68374ed518786d538532937c"},"sealed":"Q5m/5i7ol+RvahuUT4mmAaEgBW00XBals4HgwmV0CXx/PewpAskRlZM="}}
ab8ce867a43be84a5e71d0137d2b3c65607a10822289cc75930fc0f7178ab4d5
`;

test('a recorded file opens with its password only, and damage is told from a wrong password', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-store-file-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, 'store.json'), recorded);
  const file = (await readStoreFile(folder)) as StoreFile;
  expect(file).toMatchObject({ disks: 4, position: 3, isFounded: true });
  expect(await openSeal(file, 'recorded password')).toEqual({ 'cluster.secret': 'text' });
  expect(await openSeal(file, 'another password')).toBeUndefined();
  expect(
    await openSeal({ ...file, seal: { ...file.seal, generation: 3 } }, 'recorded password'),
  ).toBeUndefined();
  await writeFile(join(folder, 'store.json'), recorded.replace('"position":3', '"position":2'));
  expect(await readStoreFile(folder)).toBe('damaged');
});

test('the file of a store in one folder survives a flipped bit in any of its lines or their ends', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-store-file-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const path = join(folder, 'store.json');
  await writeFile(path, recorded);
  const file = { ...((await readStoreFile(folder)) as StoreFile), disks: 1, position: 0 };
  await writeStoreFile(folder, file);
  expect(await lacksSpare(folder, file)).toBe(false);
  const bytes = await readFile(path);
  for (const at of [...bytes.keys()].filter((one) => one % 50 === 0 || bytes[one] === 0x0a)) {
    await writeFile(path, bytes.with(at, bytes[at]! ^ 1));
    expect(await readStoreFile(folder)).toEqual(file);
    expect(await lacksSpare(folder, file)).toBe(true);
  }
});
