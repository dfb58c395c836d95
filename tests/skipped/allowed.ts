import type { AllowedSkip } from './reporter.ts';

/**
 * Tests that CI may skip in `make test`. CI runs as root on Linux, and only `make e2e` installs programs. It runs those
 * of these tests that need one.
 */
export const allowedSkips: readonly AllowedSkip[] = [
  {
    test: 'backend/notifications/destinations/nats.integration.test.ts > NATS',
    why: 'make e2e installs nats-server and runs it',
  },
  {
    test: 'tests/integration/server/certificate_acceptance.test.ts > openssl (needs to be installed) > aws-cli',
    why: 'make e2e installs aws-cli and runs it',
  },
  {
    test: 'tests/integration/cmd/init.test.ts > a first start in an empty folder > the printed commands',
    why: 'make e2e installs aws-cli and runs it',
  },
  {
    test: 'tests/campaign/stepped_clock.integration.test.ts',
    why: 'without libfaketime, campaigns leave out clocks that step',
  },
  {
    test: 'backend/filesystem/served_directory/tree_bucket.integration.test.ts > a served directory > says so where the directory may not',
    why: 'root may write everywhere',
  },
];
