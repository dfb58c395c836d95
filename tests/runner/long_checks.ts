/**
 * The checks that `.ci/run` runs in full only if their inputs have changed since they last passed.
 * `node tests/runner/long_checks.ts NAME` prints the fingerprint of one.
 */
import { mutants } from '../crash/mutants/mutants.ts';
import { fingerprint, type Inputs } from './fingerprint.ts';
import { root } from './tiers.ts';

/** Programs that are started by their path, so that no import leads to them. */
const levelThread = 'base/level/threads/program.ts';
const mutantLoaders = ['tests/crash/mutants/install.ts', 'tests/crash/mutants/vitest.config.ts'];

const testsOfMutants = mutants.map(({ only }) => only).filter((only) => only.endsWith('.test.ts'));

export const longChecks: Readonly<Record<string, Inputs>> = {
  simulations: { programs: ['tests/sim/run.ts', levelThread], files: [] },
  'crash-points': { programs: ['tests/crash/run.ts', ...mutantLoaders, levelThread], files: [] },
  'test-mutants': {
    programs: ['tests/crash/run.ts', ...mutantLoaders, ...testsOfMutants, levelThread],
    files: ['backend/**/*.wasm'],
  },
  'docs-check': {
    programs: ['tests/docs/run.ts'],
    files: [
      ...['README.md', 'docs/start.md', 'docs/reference/library.md', 'tests/docs/library_program.ts'],
      ...['index.ts', 'package.json', 'bin/*', 'config/*', 'packaging/*.*', 'cmd/**', 'server/**'],
    ],
  },
};

/** The lockfile fixes the libraries and Node.js, and the Makefile says how the checks run. */
const common = ['package-lock.json', 'Makefile'];

export function inputsOf(name: string): Inputs {
  const inputs = longChecks[name];
  if (inputs === undefined) throw new Error(`'${name}' is none of ${Object.keys(longChecks).join(', ')}`);
  return { ...inputs, files: [...inputs.files, ...common] };
}

if (import.meta.main) process.stdout.write(`${await fingerprint(inputsOf(process.argv[2] ?? ''), root)}\n`);
