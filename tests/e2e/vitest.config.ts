import { defineConfig } from 'vitest/config';
import { FileTimes } from '../runner/file_times.ts';
import { SkippedTests } from '../runner/skipped_tests.ts';
import { filesOf, root, seldomChanged } from '../runner/tiers.ts';

/**
 * These kill or stall processes under load and expect the others to answer in time, so no browser or build runs beside
 * them. They wait for about half of their time, which leaves room for two at once.
 */
const faultTests = [
  'discovery',
  'disks',
  'failures',
  'first_cluster',
  'membership',
  'postgres/faults',
  'three_machines',
].map((name) => `tests/e2e/${name}.test.ts`);
const common = {
  root,
  setupFiles: ['tests/runner/cpu_setup.ts', 'tests/fuzz/seed.ts', 'tests/runner/memory_setup.ts'],
  env: { S3D_POISON_MEMORY: '1' },
  testTimeout: 240_000,
  hookTimeout: 240_000,
  expect: { poll: { timeout: 60_000 } },
};
const named = [...faultTests, ...Object.values(seldomChanged).flat()];
const groups = { main: filesOf('e2e').filter((file) => !named.includes(file)), ...seldomChanged };

/** Runs real processes and clients. Each file starts its own cluster. */
export default defineConfig({
  test: {
    reporters: ['default', new FileTimes(), new SkippedTests([])],
    globalSetup: ['tests/e2e/install_clients.ts', 'tests/runner/bundle_setup.ts'],
    projects: [
      ...Object.entries(groups).map(([name, include]) => ({
        extends: false as const,
        test: { ...common, name, include, maxWorkers: 2 },
      })),
      {
        extends: false,
        test: {
          ...common,
          name: 'faults',
          include: faultTests,
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
    ],
  },
});
