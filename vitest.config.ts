import { defineConfig } from 'vitest/config';
import { allowedSkips } from './tests/skipped/allowed.ts';
import { SkippedTests } from './tests/skipped/reporter.ts';

/** Unit and contract tests. What needs real clients or many processes lives in tests/e2e and runs by `make e2e`. */
export default defineConfig({
  test: {
    include: [
      '{cmd,server,admin,iam,console,s3,auth,backend,s3db,shards,transport,wal,base,packaging,sdk,tests}/**/*.test.ts',
    ],
    exclude: ['tests/e2e/**', 'tests/e2e-large/**', 'node_modules/**', 'dist/**'],
    reporters: ['default', new SkippedTests(allowedSkips)],
    setupFiles: ['tests/fuzz/seed.ts'],
    pool: 'forks',
    // Many tests wait for processes and timers, so three files at once keep two cores busy.
    maxWorkers: 3,
    // These only end what hangs. They are long, so that no test fails because the machine is busy.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 60_000 } },
  },
});
