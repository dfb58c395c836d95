import { execFileSync } from 'node:child_process';
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { installConda } from './programs.ts';

test('the site has every page of the guide, and all its links lead somewhere', async () => {
  const site = mkdtempSync(join(tmpdir(), 's3d-site-'));
  onTestFinished(() => rmSync(site, { recursive: true }));
  execFileSync(process.execPath, ['packaging/site.ts', await installConda('mdbook'), site]);
  const pages = new Map(
    globSync('**/*.html', { cwd: site }).map((page) => [page, readFileSync(join(site, page), 'utf8')]),
  );
  expect(globSync('docs/**/*.md').filter((page) => !pages.has(page.replace('.md', '.html')))).toEqual([]);
  const broken = [...pages].flatMap(([page, html]) =>
    [...html.matchAll(/ (?:href|src)="([\w./@-]*)(?:#([\w-]+))?"/g)].flatMap(([link, path, anchor]) => {
      const target = path === '' ? page : join(dirname(page), path!);
      const isThere =
        anchor === undefined ? existsSync(join(site, target)) : pages.get(target)?.includes(`id="${anchor}"`);
      return isThere === true ? [] : [`${page}:${link}`];
    }),
  );
  expect(broken).toEqual([]);
});
