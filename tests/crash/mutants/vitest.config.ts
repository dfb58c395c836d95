import { resolve } from 'node:path';
import { defineConfig } from 'vitest/config';
import { mutants } from './mutants.ts';
import { mutate } from './mutate.ts';

const root = resolve(import.meta.dirname, '../../..');
const mutant = mutants.find(({ name }) => name === process.env['S3D_MUTANT']);

/** Runs tests with the bug that `S3D_MUTANT` names, or without a bug if it isn't set. */
export default defineConfig({
  root,
  plugins: [
    {
      name: 'mutant',
      enforce: 'pre',
      transform: (source, id) =>
        mutant !== undefined && id === resolve(root, mutant.file) ? mutate(source, mutant) : undefined,
    },
  ],
  test: {
    include: [mutant?.only ?? 'none'],
    // A cached module could contain the bug of another mutant.
    fsModuleCache: false,
    pool: 'forks',
    // One failed test is enough to catch a mutant.
    bail: 1,
    // A test that only runs out of time would count as a catch.
    testTimeout: 120_000,
    hookTimeout: 30_000,
  },
});
