import { execFileSync } from 'node:child_process';
import { chmod, mkdir, mkdtemp, realpath, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  completeCommands,
  exportLine,
  programName,
  shellQuote,
} from '../../../server/config/command_line.ts';

test('a shell reads every quoted word as it was', () => {
  const words = [
    '',
    'plain/path-1.toml',
    `it's a "test" $HOME ü`,
    '~',
    'a*b',
    '`id`',
    '\\',
    'two\nlines',
    '#',
    '!!',
  ];
  const script = `printf '%s\\0' ${words.map(shellQuote).join(' ')}`;
  expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\0').slice(0, -1)).toEqual(words);
  expect(shellQuote('/srv/s3d/config/server.toml')).toBe('/srv/s3d/config/server.toml');
});

test('a shell sets variables to what they were', () => {
  const script = `${exportLine({ A: 'a b', B: "it's" })}; printf '%s' "$A,$B"`;
  expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toBe("a b,it's");
});

test('commands in a message get the config that is in use', () => {
  const text = "make it with 's3d certs', or see 's3d help'";
  expect(completeCommands(text, ['-db', '--config=a.toml'], {})).toMatch(
    /^make it with '\S*s3d certs -config a\.toml', or see 's3d help'$/,
  );
  expect(completeCommands(text, ['-config', 'a b.toml'], { BASE_PATH: 'data' })).toMatch(
    /^make it with `\S*s3d certs -config 'a b\.toml' -base-path data`, or/,
  );
});

describe('the name of the program', () => {
  let root: string;
  let launcher: string;
  beforeAll(async () => {
    root = await realpath(await mkdtemp(join(tmpdir(), 's3d name ')));
    const installed = join(root, 'project/node_modules');
    await mkdir(join(installed, 's3d/bin'), { recursive: true });
    await mkdir(join(installed, '.bin'));
    await mkdir(join(root, 'project/below'));
    await mkdir(join(root, 'elsewhere'));
    launcher = join(installed, 's3d/bin/s3d');
    await writeFile(launcher, '#!/bin/sh\n');
    await chmod(launcher, 0o755);
    await symlink('../s3d/bin/s3d', join(installed, '.bin/s3d'));
  });
  afterAll(async () => {
    await rm(root, { recursive: true });
  });
  const nameIn = (folder: string, env: Record<string, string> = {}): string =>
    programName({ cwd: join(root, folder), env, launcher });

  test('is s3d where PATH has it', () => {
    expect(nameIn('elsewhere', { PATH: `/usr/bin:${root}/project/node_modules/.bin` })).toBe('s3d');
  });

  test('is npx s3d beside its node_modules, also while npm extends PATH', () => {
    const env = { PATH: `${root}/project/node_modules/.bin`, npm_command: 'exec' };
    expect(nameIn('project', env)).toBe('npx s3d');
    expect(nameIn('project/below', env)).toBe('npx s3d');
  });

  test('is bin/s3d in its own folder', () => {
    expect(nameIn('project/node_modules/s3d')).toBe('bin/s3d');
  });

  test('is the whole path where nothing shorter finds it', () => {
    expect(nameIn('elsewhere', { PATH: `${root}/project/node_modules/.bin`, npm_command: 'exec' })).toBe(
      `'${launcher}'`,
    );
  });
});
