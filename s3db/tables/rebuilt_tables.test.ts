import { mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { openRebuiltTables } from './rebuilt_tables.ts';

let directory: string;
const row = { key: Buffer.from('t\0a'), value: Buffer.alloc(5000, 1) };
const logger = { info: vi.fn(), error: vi.fn() };

async function fileOf(extension: string): Promise<string> {
  return join(
    directory,
    (await readdir(directory)).find((name) => name.endsWith(extension))!,
  );
}

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3db-tables-'));
  logger.error.mockClear();
  for (const value of [row.value, Buffer.alloc(5000, 2)]) {
    const level = await openRebuiltTables(directory, { logger });
    await level.batch([{ type: 'put', key: row.key, value }], { sync: true });
    await level.close();
  }
});

afterEach(() => rm(directory, { recursive: true }));

it('logs nothing about undamaged files', async () => {
  await (await openRebuiltTables(directory, { logger })).close();
  expect(logger.error).not.toHaveBeenCalled();
});

it('serves damaged metadata, and says which file is damaged', async () => {
  const file = await fileOf('.ldb');
  const bytes = await readFile(file);
  bytes[20]! ^= 1;
  await writeFile(file, bytes);
  await (await openRebuiltTables(directory, { logger })).close();
  expect(logger.error).toHaveBeenCalledOnce();
  expect(JSON.stringify(logger.error.mock.calls)).toContain(file);
});

it('refuses files that the disk cannot read, because LevelDB would end the process', async () => {
  const file = await fileOf('.log');
  await rm(file);
  // Linux answers reads at the start of this file with EIO.
  await symlink('/proc/self/mem', file);
  await expect(openRebuiltTables(directory, { logger })).rejects.toThrow(file);
});
