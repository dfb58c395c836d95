import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { aliasCommands } from './aliases.ts';
import { parseLine } from './command.ts';

test('aliases that are set and removed at the same time all take effect', async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-mc-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const mc = (line: string) => {
    const { command, call } = parseLine([...line.split(' '), '-C', folder], aliasCommands);
    return command.run(call);
  };
  const names = ['a', 'b', 'c', 'd'];

  await Promise.all([
    mc('alias rm local'),
    ...names.map((name) => mc(`alias set ${name} http://127.0.0.1:1 key secret-key --api S3v4`)),
  ]);

  const { aliases } = JSON.parse(await readFile(join(folder, 'config.json'), 'utf8')) as { aliases: object };
  expect(Object.keys(aliases).toSorted()).toEqual(names);
});
