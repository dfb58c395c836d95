import { defineConfig } from 'vitest/config';
import { SkippedTests } from '../skipped/reporter.ts';

/** Runs real processes and clients, one test file at a time, because each starts its own cluster. */
export default defineConfig({
  test: {
    include: [
      'tests/e2e/**/*.test.ts',
      // `make test` skips the parts of these that need nats-server or aws-cli, if they aren't installed.
      'backend/notifications/destinations/nats.integration.test.ts',
      'tests/integration/server/certificate_acceptance.test.ts',
      'tests/integration/cmd/init.test.ts',
    ],
    reporters: ['default', new SkippedTests([])],
    globalSetup: ['tests/e2e/install_clients.ts'],
    setupFiles: ['tests/fuzz/seed.ts'],
    fileParallelism: false,
    testTimeout: 240_000,
    hookTimeout: 240_000,
    expect: { poll: { timeout: 60_000 } },
    bail: 0,
  },
});
