import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { PowerLoss } from '../../base/files/testing/power_loss.ts';
import { LevelPowerLoss } from '../../base/level/testing/level_power_loss.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { alice, anyone, bodyOf, put } from '../../tests/contract/requests.ts';
import { FileDataStore } from './file_data_store.ts';
import { openAuditedBackend } from './filesystem_backend.ts';
import { LocalState } from './local_state.ts';
import { auditReportRow } from '../state/audit_report.ts';

let base: string;

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 's3d-power-'));
});
afterEach(() => rm(base, { recursive: true }));

it('a power loss takes no acknowledged batch of the metadata', async () => {
  const loss = new LevelPowerLoss();
  const [directory, left] = [join(base, 'state'), join(base, 'left')];
  const key = new Uint8Array(Buffer.from('key'));
  const state = await LocalState.open(directory);
  try {
    await state.set('objects', key, key);
    await loss.copy(directory, left);
  } finally {
    loss.stop();
    await state.close();
  }
  const found = await LocalState.open(left);
  expect(await found.get('objects', key)).toEqual(key);
  await found.close();
});

it.each([10_000, 2_000_000])('a power loss takes no content of %i bytes', async (sizeBytes) => {
  const [directory, left] = [join(base, 'data'), join(base, 'left')];
  await mkdir(directory);
  const loss = await PowerLoss.watch(directory);
  const data = await FileDataStore.open(directory);
  const content = randomBytes(sizeBytes);
  let locator: Uint8Array;
  try {
    ({ locator } = await data.write(new Uint8Array(randomBytes(32)), bodyOf(content).stream, {}));
    await loss.copy(left);
  } finally {
    loss.stop();
    await data.close();
  }
  const found = await FileDataStore.open(left);
  const pieces: Uint8Array[] = [];
  for await (const piece of await found.read(locator)) pieces.push(piece);
  expect(Buffer.concat(pieces).equals(content)).toBe(true);
  await found.close();
});

it('a power loss takes no object of a served directory, and brings no deleted one back', async () => {
  const [tree, left] = [join(base, 'tree'), join(base, 'left')];
  await mkdir(tree);
  const loss = await PowerLoss.watch(tree);
  const { engine } = await openAuditedBackend({
    basePath: join(base, 'data'),
    region: 'eu-test-1',
    logger: quietLogger,
    buckets: [{ name: 'served', owner: alice, public: true, pathname: tree }],
  });
  const at = (key: string) => ({ bucket: 'served', key, authorize: anyone });
  try {
    await put(engine, at('new/file'), 'new');
    await put(engine, at('replaced'), 'old');
    await put(engine, at('replaced'), 'newer');
    // This key can't be a plain file, so it is stored under `.s3d`.
    await put(engine, at('hidden//file'), 'hidden');
    await put(engine, at('deleted'), 'deleted');
    await engine.deleteObject(at('deleted'));
    await loss.copy(left);
  } finally {
    loss.stop();
    await engine.close();
  }
  expect(await readFile(join(left, 'new/file'), 'utf8')).toBe('new');
  expect(await readFile(join(left, 'replaced'), 'utf8')).toBe('newer');
  const hidden = await readdir(join(left, '.s3d/keys'), { recursive: true, withFileTypes: true });
  const files = hidden.filter((entry) => entry.isFile());
  expect(files).toHaveLength(1);
  for (const { parentPath, name } of files)
    expect(await readFile(join(parentPath, name), 'utf8')).toBe('hidden');
  expect(await readdir(left)).not.toContain('deleted');
});

it('a power loss after the first writes of a new store takes none of its directories', async () => {
  const left = join(base, 'left');
  const disk = join(base, 'disk');
  await mkdir(disk);
  const loss = await PowerLoss.watch(disk);
  const basePath = join(disk, 'srv/s3d');
  const { engine, state } = await openAuditedBackend({ basePath, region: 'eu-test-1', logger: quietLogger });
  // The first audit renames a file. PowerLoss walks the tree at each sync, and fails if a file vanishes meanwhile.
  await expect.poll(() => state.exists('state', auditReportRow.key), { interval: 5 }).toBe(true);
  const users = await LocalState.open(join(basePath, 'users'));
  try {
    await engine.createBucket({ bucket: 'bucket', owner: alice, region: 'eu-test-1' });
    await put(engine, { bucket: 'bucket', key: 'k' }, 'content');
    await users.set('users', Buffer.from('alice'), Buffer.from('key'));
    await loss.copy(left);
  } finally {
    loss.stop();
    await engine.close();
    await users.close();
  }
  // LevelDB syncs its own files, which PowerLoss can't see.
  expect((await readdir(join(left, 'srv/s3d'))).toSorted()).toEqual(['archive.s3d', 'fs', 'state', 'users']);
});
