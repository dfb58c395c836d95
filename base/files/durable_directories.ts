import { rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { createDirectories } from './create_directories.ts';
import { syncDirectory } from './durable_files.ts';

/** Creates a directory and its missing parents durably. */
export async function makeDirectory(path: string, mode?: number): Promise<void> {
  const first = await createDirectories(path, mode);
  if (first === undefined) return;
  for (let made = path; ; made = dirname(made)) {
    await syncDirectory(dirname(made));
    if (made === first || made === dirname(made)) return;
  }
}

/** Creates an empty directory for files that are being written. Deletes what an earlier process left there. */
export async function makeEmptyDirectory(path: string): Promise<void> {
  await rm(path, { recursive: true, force: true });
  await makeDirectory(path);
}
