import { defineConfig } from 'vitest/config';
import { FailedTests } from '../failed_tests.ts';
import { SkippedTests } from '../skipped_tests.ts';

const allowed = [{ test: 'tests/runner/testing/example.ts > listed', why: 'it is an example' }];

export default defineConfig({
  test: {
    include: ['tests/runner/testing/{example,failing}.ts'],
    reporters: [new SkippedTests(allowed), new FailedTests()],
  },
});
