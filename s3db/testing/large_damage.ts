import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { checkAllButTables } from '../../base/level/level_check.ts';
import { encodeKey, openBytesLevel, toLevelOperation } from '../tables/level_tables.ts';

/**
 * Adds so many rows to a closed database that its tables are checked in the background, and flips a bit in one that no
 * start reads. Returns the number in the name of that table.
 */
export async function addDamagedTable(directory: string): Promise<string> {
  const level = await openBytesLevel(directory, { writeBufferBytes: 64 * 1024 });
  // Each row gets a table of its own.
  for (let row = 0; row < 10; row++) {
    const value = randomBytes(1024 * 1024);
    await level.batch([toLevelOperation({ type: 'put', table: 'zz', key: Uint8Array.of(row), value })]);
  }
  await level.compact(Uint8Array.of(0), Uint8Array.of(0xff));
  await level.close();
  const key = encodeKey('zz', Uint8Array.of(9));
  const { tables } = await checkAllButTables(directory);
  const table = tables.find(
    ({ first, last }) => Buffer.compare(first, key) <= 0 && Buffer.compare(key, last) <= 0,
  );
  if (table === undefined) throw new Error('no table has the row');
  const bytes = await readFile(join(directory, table.name));
  bytes.writeUInt8(bytes.readUInt8(1000) ^ 1, 1000);
  await writeFile(join(directory, table.name), bytes);
  return table.name.replace('.ldb', '');
}
