import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { allowedSkips } from './tests/runner/allowed_skips.ts';
import { FailedTests } from './tests/runner/failed_tests.ts';
import { FileTimes } from './tests/runner/file_times.ts';
import { integrationTestsOf, longTests } from './tests/runner/long_tests.ts';
import { SkippedTests } from './tests/runner/skipped_tests.ts';
import { filesOf, needsOwnWorker } from './tests/runner/tiers.ts';

const common = {
  setupFiles: [
    'tests/runner/cpu_setup.ts',
    'tests/fuzz/seed.ts',
    'tests/runner/memory_setup.ts',
    'tests/runner/cleanup_setup.ts',
  ],
  env: { S3D_POISON_MEMORY: '1' },
  pool: 'forks',
  // A worker holds all sources in its heap. V8 would otherwise collect all of it after every 64 MiB of buffers.
  execArgv: ['--external-memory-accounted-in-global-limit'],
  // These only end what hangs. They are long, so that no test fails because the machine is busy.
  testTimeout: 120_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 60_000 } },
};
const unit = {
  ...common,
  setupFiles: [...common.setupFiles, 'tests/runner/unit_setup.ts'],
  globalSetup: ['tests/runner/ram_disk_setup.ts'],
  // One worker more than cores uses the time that the others wait for the disk.
  maxWorkers: Math.min(availableParallelism() + 1, 8),
};
const integration = {
  ...common,
  globalSetup: ['tests/runner/bundle_setup.ts'],
  // Many of these tests wait for processes and timers, so three files at once keep two cores busy.
  maxWorkers: 3,
  sequence: { groupOrder: 1 },
};

const leftOut = process.env['S3D_TEST_QUICK'] === '1' ? longTests : [];
const filesByTier = {
  unit: filesOf('unit').filter((file) => !leftOut.includes(file)),
  integration: integrationTestsOf(process.env['S3D_TEST_INTEGRATION_SLICE'] ?? ''),
};

/** Workers are reused where they can be, so that each loads and compiles the source once. */
function projectsOf(tier: 'unit' | 'integration', options: object): { test: object }[] {
  const files = filesByTier[tier];
  return [
    { test: { ...options, name: tier, include: files.filter((f) => !needsOwnWorker(f)), isolate: false } },
    { test: { ...options, name: `${tier}-alone`, include: files.filter(needsOwnWorker) } },
  ];
}

/** The tiers of `make test` and `make integration`. That of `make e2e` is in tests/e2e/vitest.config.ts. */
export default defineConfig({
  test: {
    reporters: ['default', new FileTimes(), new SkippedTests(allowedSkips), new FailedTests()],
    projects: [...projectsOf('unit', unit), ...projectsOf('integration', integration)],
  },
});
