import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { userEnvironment } from '../docs/clone.ts';
import { revisionOf } from './releases.ts';

const checkout = resolve(import.meta.dirname, '../..');

/**
 * Returns the path of an earlier version's program. A revision is unpacked and installed below `artifacts/upgrade/` once.
 * @param from folder of a checkout or an installed package, a release of the changelog, or a Git revision.
 * Empty: the release before this one.
 * @throws Error that says what to give instead
 */
export function earlierProgram(from: string): string {
  if (from !== '' && existsSync(join(from, 'bin/s3d'))) return resolve(from, 'bin/s3d');
  const revision = revisionOf(from);
  const commit = git('rev-parse', '--verify', '--quiet', '--end-of-options', `${revision}^{commit}`);
  if (commit === '') {
    throw new Error(
      `'${revision}' is no revision of this clone, and has no bin/s3d; give FROM=RELEASE, FROM=REVISION, or FROM=FOLDER with an installed checkout`,
    );
  }
  const folder = join(checkout, 'artifacts/upgrade', commit);
  if (!existsSync(folder)) install(commit, folder);
  return join(folder, 'bin/s3d');
}

/** The folder gets its name only when it is complete, so that an interrupted installation is repeated. */
function install(commit: string, folder: string): void {
  const partial = `${folder}.part`;
  rmSync(partial, { recursive: true, force: true });
  mkdirSync(partial, { recursive: true });
  const archive = join(partial, 'source.tar');
  execFileSync('git', ['archive', '--output', archive, commit], { cwd: checkout });
  execFileSync('tar', ['xf', archive], { cwd: partial });
  rmSync(archive);
  execFileSync('npm', ['ci', '--no-audit', '--no-fund', '--loglevel=error'], {
    cwd: partial,
    env: userEnvironment(),
    stdio: 'inherit',
  });
  renameSync(partial, folder);
}

/** Returns the output of Git, or nothing if it has found nothing or this is no clone. */
function git(...args: readonly string[]): string {
  const { status, stdout } = spawnSync('git', args, { cwd: checkout, encoding: 'utf8', maxBuffer: 64 << 20 });
  return status === 0 ? stdout.trim() : '';
}
