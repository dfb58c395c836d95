import type { AllowedSkip } from './skipped_tests.ts';

/** Tests that CI may skip. It runs as root on Linux, and installs the clients before the tests that use them. */
export const allowedSkips: readonly AllowedSkip[] = [
  {
    test: 'tests/campaign/stepped_clock.integration.test.ts',
    why: 'without libfaketime, campaigns leave out clocks that step',
  },
  {
    test: 'backend/filesystem/served_directory/tree_bucket.integration.test.ts > a served directory > says so where the directory may not',
    why: 'root may write everywhere',
  },
];
