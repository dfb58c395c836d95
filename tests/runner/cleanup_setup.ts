/** Runs before every file of the tiers that reuse workers, so that a file leaves nothing to the next one. */
import { afterAll, vi } from 'vitest';
import { endFile } from '../../base/testing/file_end.ts';

afterAll(async () => {
  vi.useRealTimers().restoreAllMocks().unstubAllEnvs().unstubAllGlobals();
  await endFile();
});
