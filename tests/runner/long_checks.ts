/**
 * The checks that `.ci/run` runs in full only if their inputs have changed since they last passed.
 * `node tests/runner/long_checks.ts NAME` prints the fingerprint of one.
 */
import { mutants } from '../crash/mutants/mutants.ts';
import { fingerprint, type Inputs } from './fingerprint.ts';
import { root, seldomChanged } from './tiers.ts';

/** Programs that are started by their path, so that no import leads to them. */
const levelThread = 'base/level/threads/program.ts';
const mutantLoaders = ['tests/crash/mutants/install.ts', 'tests/crash/mutants/vitest.config.ts'];

const testsOfMutants = mutants.map(({ only }) => only).filter((only) => only.endsWith('.test.ts'));
const installation = ['package.json', 'tsconfig.build.json', 'bin/*', 'packaging/**', 'LICENSE'];

export const longChecks: Readonly<Record<string, Inputs>> = {
  simulations: { programs: ['tests/sim/run.ts', levelThread], files: [] },
  'crash-points': { programs: ['tests/crash/run.ts', ...mutantLoaders, levelThread], files: [] },
  'test-mutants': {
    programs: ['tests/crash/run.ts', ...mutantLoaders, ...testsOfMutants, levelThread],
    files: ['backend/**/*.wasm'],
  },
  packages: {
    programs: seldomChanged.packages,
    files: [...installation, 'Dockerfile', '.dockerignore', 'compose*.yaml', 'docs/deploy/install.md'],
  },
  proxies: {
    programs: [...seldomChanged.proxies, 'base/http/proxy/*.ts'],
    files: ['docs/deploy/network.md'],
  },
};

/** The lockfile fixes the libraries and Node.js, and the others say how the checks run. */
const common = ['package-lock.json', 'Makefile', '.ci/run'];

export function inputsOf(name: string): Inputs {
  const inputs = longChecks[name];
  if (inputs === undefined) throw new Error(`'${name}' is none of ${Object.keys(longChecks).join(', ')}`);
  return { ...inputs, files: [...inputs.files, ...common] };
}

if (import.meta.main) process.stdout.write(`${await fingerprint(inputsOf(process.argv[2] ?? ''), root)}\n`);
