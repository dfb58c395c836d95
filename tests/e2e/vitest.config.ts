import { defineConfig } from 'vitest/config';
import { FailedTests } from '../runner/failed_tests.ts';
import { FileTimes } from '../runner/file_times.ts';
import { SkippedTests } from '../runner/skipped_tests.ts';
import { filesOf, root } from '../runner/tiers.ts';
import { filesOfSlice } from './slices.ts';

/**
 * These kill or stall processes under load and expect the others to answer in time, so no browser or build runs beside
 * them. They wait for about half of their time, which leaves room for two at once.
 */
const faultTests = [
  'discovery',
  'disk_changes',
  'disks',
  'failures',
  'first_cluster',
  'membership',
  'postgres/faults',
  'recover',
  'replica_moves',
  'server_cluster',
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
const slice = process.env['S3D_TEST_SLICE'] ?? '';
const files = slice === '' ? filesOf('e2e') : filesOfSlice(slice);

/** Runs real processes and clients. Each file starts its own cluster. */
export default defineConfig({
  test: {
    reporters: ['default', new FileTimes(), new SkippedTests([]), new FailedTests()],
    globalSetup: ['tests/e2e/install_clients.ts', 'tests/runner/bundle_setup.ts'],
    projects: [
      {
        extends: false,
        test: {
          ...common,
          name: 'e2e',
          include: files.filter((file) => !faultTests.includes(file)),
          maxWorkers: 2,
        },
      },
      {
        extends: false,
        test: {
          ...common,
          name: 'e2e-faults',
          include: files.filter((file) => faultTests.includes(file)),
          maxWorkers: 2,
          sequence: { groupOrder: 1 },
        },
      },
    ],
  },
});
