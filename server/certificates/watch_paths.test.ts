import { mkdir, mkdtemp, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { watchPaths } from './watch_paths.ts';

type At = (name: string) => string;

test.each<[string, (at: At) => Promise<void>]>([
  ['the file behind the link is written', (at) => writeFile(at('archive/cert1.pem'), 'new')],
  ['the link is removed, as certbot does before it makes the next', (at) => rm(at('live/cert.pem'))],
  ['the directory of the file is moved', (at) => rename(at('archive'), at('old'))],
  ['a missing directory of another path appears', (at) => mkdir(at('missing'))],
])('reports a change when %s', async (_name, change) => {
  const directory = await mkdtemp(join(tmpdir(), 's3d-watch-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const at: At = (name) => join(directory, name);
  for (const name of ['live', 'archive']) await mkdir(at(name));
  await writeFile(at('archive/cert1.pem'), 'old');
  await symlink('../archive/cert1.pem', at('live/cert.pem'));
  await symlink(at('loop'), at('loop'));
  const events: unknown[] = [];
  onTestFinished(
    watchPaths(['live/cert.pem', 'missing/key.pem', 'loop'].map(at), {
      onChange: () => events.push('change'),
      onError: (_directory, error) => events.push(error),
    }),
  );
  expect(events).toEqual([]);
  await change(at);
  await expect.poll(() => [...new Set(events)]).toEqual(['change']);
});
