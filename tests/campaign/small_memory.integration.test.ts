import { execFile } from 'node:child_process';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { withSmallMemory } from './small_memory.ts';

const program = `
import { LevelStore } from ${JSON.stringify(new URL('../../base/level/level_store.ts', import.meta.url).href)};
const store = await LevelStore.open(process.argv[1]);
for (let i = 0; i < 300; i++) {
  await store.batch([{ type: 'put', key: Uint8Array.of(i >> 8, i), value: new Uint8Array(1000) }], { sync: false });
}
await store.close();
`;

test('a process of the campaign moves 300 kB of rows to tables, which otherwise stay in memory', async () => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-small-memory-'));
  const tables = async (env: NodeJS.ProcessEnv, name: string): Promise<number> => {
    const args = ['--input-type=module-typescript', '--eval', program, join(directory, name)];
    await promisify(execFile)(process.execPath, args, { env });
    return (await readdir(join(directory, name))).filter((file) => file.endsWith('.ldb')).length;
  };
  const { NODE_OPTIONS: _, ...env } = process.env;
  expect(await tables(env, 'plain')).toBe(0);
  expect(await tables({ ...env, ...withSmallMemory({}) }, 'small')).toBeGreaterThan(1);
  await rm(directory, { recursive: true });
});
