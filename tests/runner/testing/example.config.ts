import { defineConfig } from 'vitest/config';
import { SkippedTests } from '../skipped_tests.ts';

const allowed = [{ test: 'tests/runner/testing/example.ts > listed', why: 'it is an example' }];

export default defineConfig({
  test: { include: ['tests/runner/testing/example.ts'], reporters: [new SkippedTests(allowed)] },
});
