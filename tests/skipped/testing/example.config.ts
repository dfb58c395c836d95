import { defineConfig } from 'vitest/config';
import { SkippedTests } from '../reporter.ts';

const allowed = [{ test: 'tests/skipped/testing/example.ts > listed', why: 'it is an example' }];

export default defineConfig({
  test: { include: ['tests/skipped/testing/example.ts'], reporters: [new SkippedTests(allowed)] },
});
