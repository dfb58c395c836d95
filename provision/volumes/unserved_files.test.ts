import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { pathsIn, unservedFiles } from './unserved_files.ts';

/** Returns the notes on a volume with these files. A name that ends with a slash is a folder. */
async function notes(names: readonly string[], besideMinio = false): Promise<string> {
  const volume = await mkdtemp(join(tmpdir(), 's3d-unserved-'));
  onTestFinished(() => rm(volume, { recursive: true }));
  for (const path of names.map((name) => join(volume, name))) {
    await mkdir(dirname(path), { recursive: true });
    await (path.endsWith('/') ? mkdir(path) : writeFile(path, ''));
  }
  const used = new Set(pathsIn({ backup: { path: `${volume}/backups/` }, disks: [volume] }));
  const found = await unservedFiles([volume], { besideMinio, used, maxEntries: 20 })();
  return found.map(({ problem, remedy }) => `${problem}; ${remedy}`).join('\n');
}

const many = (end: string): string[] => Array.from({ length: 30 }, (_, at) => `photos/${at}/${end}`);

test('a file at any depth is named, however many there are', async () => {
  expect(await notes(['empty/', 'Old_Photos/a/b/cat'])).toMatch(/not served, such as .*b\/cat; .*mc mirror/);
  expect(await notes(many('cat'), true)).toContain('not served, such as');
});

test('what never was an object gets no note', async () => {
  const harmless = [
    'lost+found/1',
    '.s3d.sys/a',
    'photos/.keep',
    'empty/a/',
    'certs/public.crt',
    'minio.log',
  ];
  expect(await notes([...harmless, 'backups/a'])).toBe('');
});

test("MinIO's own files get a note only if no move can have read them", async () => {
  expect(await notes(['.minio.sys/format.json', 'photos/cat/xl.meta'])).toBe('');
  expect(await notes(many('xl.meta'), true)).toBe('');
  expect(await notes(['photos/cat/xl.meta'])).toContain('their folder .minio.sys');
});

test('a search that reaches its limit says so', async () => {
  expect(await notes(many(''))).toContain('could not be searched');
});
