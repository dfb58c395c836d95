/** Bundles the sources before a run of tests, and makes every `bin/s3d` that the run starts use that bundle. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { writeBundle } from '../../packaging/bundle.ts';
import { root } from './tiers.ts';

/** Returns the function that removes the bundle. */
export default async function useBundle(): Promise<(() => void) | undefined> {
  const prefix = join(root, `artifacts/bundle-${process.pid}-`);
  // Vitest calls this once for each project of a run.
  if (process.env['S3D_TEST_BUNDLE']?.startsWith(prefix)) return undefined;
  mkdirSync(join(root, 'artifacts'), { recursive: true });
  // Each run has its own, because runs go side by side and the sources change between them.
  const folder = mkdtempSync(prefix);
  await writeBundle(folder);
  process.env['S3D_TEST_BUNDLE'] = folder;
  // The compiler's cache is kept by path, so the user's would grow with every run.
  process.env['NODE_COMPILE_CACHE'] = join(folder, 'cache');
  return () => rmSync(folder, { recursive: true, force: true });
}
