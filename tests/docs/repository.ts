import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  findBrokenPageNames,
  findBrokenReferences,
  findUnlistedPages,
  type Repository,
} from './references.ts';

/** Returns the files of a checkout that Git doesn't ignore. */
export function readRepository(folder: string): Repository {
  const list = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], {
    cwd: folder,
    encoding: 'utf8',
  });
  return {
    files: list.split('\0').filter((path) => path !== '' && existsSync(join(folder, path))),
    read: (file) => readFileSync(join(folder, file), 'utf8'),
  };
}

/** Stored data, and the tests of this check, whose pages are made up. */
const unchecked =
  /^tests\/(?:compatibility\/stores\/|docs\/references\.test\.ts$)|\.png$|^package-lock\.json$/;

/** Returns a line for each broken link, path or page name, and for each page that the table of contents lacks. */
export function findAllBroken(repository: Repository): string[] {
  const broken = repository.files
    .filter((file) => !unchecked.test(file))
    .flatMap((file) =>
      [
        ...(file.endsWith('.md') ? findBrokenReferences(file, repository) : []),
        ...findBrokenPageNames(file, repository),
      ].map(({ line, text }) => `${file}:${line}: ${text}`),
    );
  return [...broken, ...findUnlistedPages(repository).map((page) => `${page}: is not in docs/SUMMARY.md`)];
}
