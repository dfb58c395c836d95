import { defineConfig } from 'vitest/config';

/** `make e2e-brokers`: the brokers whose servers take too long to start for CI. */
export default defineConfig({
  test: {
    include: ['tests/e2e/brokers/slow/*.slow.ts'],
    reporters: ['verbose'],
    maxWorkers: 1,
    testTimeout: 900_000,
    hookTimeout: 900_000,
    expect: { poll: { timeout: 120_000, interval: 500 } },
  },
});
