import { mkdir, mkdtemp, readlink, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { loadConfig } from '../../config/load.ts';
import { otherFilesOn } from './other_files.ts';

vi.mock('node:fs/promises', { spy: true });

async function host(links: Record<string, string>) {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-other-files-'));
  onTestFinished(() => rm(basePath, { recursive: true }));
  await mkdir(join(basePath, 'disk'));
  for (const [name, target] of Object.entries(links)) await symlink(target, join(basePath, name));
  const config = await loadConfig('cluster.toml', { basePath });
  return {
    key: config.cluster.secret_file,
    look: (disk: string) => otherFilesOn(join(basePath, disk), config),
  };
}

test.each<[string, Record<string, string>, string]>([
  ['leads to an unmounted disk', { 'cluster.secret': 'disk/keys/secret' }, 'disk'],
  ['leads through the disk', { 'cluster.secret': 'disk/link', 'disk/link': '../secret' }, 'disk'],
  ['has another name for the disk', { 'cluster.secret': 'a/secret', a: 'disk', b: 'disk' }, 'b'],
])('a link that %s is found', async (_, links, disk) => {
  const { key, look } = await host(links);
  expect(await look(disk)).toEqual({ found: [key], unchecked: [] });
});

test('a disk whose mount point is gone has no other files', async () => {
  const { look } = await host({ 'cluster.secret': 'disk/secret' });
  expect(await look('gone')).toEqual({ found: [], unchecked: [] });
});

test.each([
  ['hangs', () => Promise.withResolvers<never>().promise],
  ['fails', () => Promise.reject(new Error('EIO'))],
])('a link that %s is not taken for a file elsewhere', async (_, read) => {
  const { key, look } = await host({});
  vi.useFakeTimers();
  onTestFinished(() => {
    vi.useRealTimers();
    vi.mocked(readlink).mockReset();
  });
  const noLink = Object.assign(new Error('no link'), { code: 'EINVAL' });
  vi.mocked(readlink).mockImplementation((path) => (path === key ? read() : Promise.reject(noLink)));
  const looking = look('disk');
  await vi.advanceTimersByTimeAsync(2000);
  expect(await looking).toEqual({ found: [], unchecked: [key] });
});
