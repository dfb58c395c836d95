import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { isShortRun } from '../../base/testing/short_run.ts';
import { FailedTests } from '../runner/failed_tests.ts';
import { FileTimes } from '../runner/file_times.ts';
import { fingerprint } from '../runner/fingerprint.ts';
import { PassedFiles } from '../runner/passed_files.ts';
import { SkippedTests } from '../runner/skipped_tests.ts';
import { filesOf, root } from '../runner/tiers.ts';
import { inputsOfTest } from './subjects.ts';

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
const all = filesOf('e2e');
const passed = new PassedFiles(join(root, '.ci/passed/e2e'), async (file) => {
  const inputs = inputsOfTest(file);
  return inputs && fingerprint(inputs, root);
});
// Other runs may choose backends or single tests, so only those of `.ci/run` use the record.
const isRecorded = process.env['S3D_TEST_RECORD'] === '1';
const unchanged = isRecorded ? await passed.unchanged(all) : [];
const leftOut = isShortRun ? unchanged : [];
for (const file of leftOut) process.stdout.write(`has passed with the same inputs: ${file}\n`);
const files = all.filter((file) => !leftOut.includes(file));

/** Runs real processes and clients. Each file starts its own cluster. */
export default defineConfig({
  test: {
    reporters: [
      'default',
      new FileTimes(),
      new SkippedTests([]),
      new FailedTests(),
      ...(isRecorded ? [passed] : []),
    ],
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
