import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { installConda, installDebian, isOnPath } from '../e2e/programs.ts';

const run = promisify(execFile);

/** Programs that a recipe needs, apart from the Python clients of tests/e2e/requirements.txt and the npm packages. */
export interface Needs {
  readonly debian?: readonly string[];
  /** Packages of conda-forge, by the name of their program. Blanks separate several. */
  readonly conda?: Readonly<Record<string, string>>;
  /** Requirements for a Python environment of the recipe's own. */
  readonly pypi?: readonly string[];
  /** Name of a Go module in drivers/, which is built into the recipe's `bin`. */
  readonly go?: string;
  /** Variables by which the user names what no registry has, each with the name that it gets in the recipe's `bin`. */
  readonly named?: Readonly<Record<string, string>>;
}

/** Returns the variables that the user must still set. */
export function unsetVariables(needs: Needs): string[] {
  return Object.keys(needs.named ?? {}).filter((variable) => (process.env[variable] ?? '') === '');
}

/**
 * Installs what is missing, and links single programs into `bin`.
 * @returns the folders to put before the PATH
 * @throws Error if a variable names a file that doesn't exist
 */
export async function provide(recipe: { name: string; needs: Needs }, bin: string): Promise<string[]> {
  const { debian = [], conda = {}, go, pypi, named = {} } = recipe.needs;
  for (const [variable, name] of Object.entries(named)) {
    const path = resolve(process.env[variable] ?? '');
    if (!existsSync(path)) throw new Error(`${variable}: ${path} doesn't exist`);
    await symlink(path, join(bin, name));
  }
  await installDebian(debian.filter((name) => !isOnPath(name)));
  for (const [program, condaPackage] of Object.entries(conda)) {
    await symlink(await installConda(program, condaPackage), join(bin, program));
  }
  if (go !== undefined) {
    const program = resolve('artifacts/clients/go', go);
    await run('go', ['build', '-o', program, '.'], { cwd: join(import.meta.dirname, 'drivers', go) });
    await symlink(program, join(bin, go));
  }
  if (pypi === undefined) return [bin];
  const venv = resolve('artifacts/clients/python', recipe.name);
  if (!existsSync(join(venv, 'bin/pip'))) await run('python3', ['-m', 'venv', venv]);
  await run(join(venv, 'bin/pip'), [
    'install',
    '--quiet',
    '--no-compile',
    '--disable-pip-version-check',
    ...pypi,
  ]);
  return [bin, join(venv, 'bin')];
}
