import { mkdtemp, readFile, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { replaceFile } from './durable_files.ts';

async function* pieces(...items: readonly (string | Error)[]): AsyncGenerator<Uint8Array> {
  for (const item of items) {
    if (item instanceof Error) throw item;
    yield Buffer.from(item);
  }
}

test('a stream replaces a file only when it is complete, and never through a foreign temporary file', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-durable-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const path = join(folder, 'file');
  const write = (content: AsyncIterable<Uint8Array>): Promise<void> =>
    replaceFile(path, { temporary: `${path}.part`, content, isExclusive: true });
  await write(pieces('a', 'b'));
  await expect(write(pieces('c', new Error('cut short')))).rejects.toThrow('cut short');
  await expect(write(pieces('d'))).rejects.toThrow('EEXIST');
  expect([await readFile(path, 'utf8'), (await stat(path)).mode & 0o777]).toEqual(['ab', 0o600]);
});
