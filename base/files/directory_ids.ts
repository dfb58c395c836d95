import { realpath, stat } from 'node:fs/promises';
import { withTimeout } from '../async/waiting.ts';

const waitMs = 5000;

/**
 * Returns a function that tells these directories from their copies, by path and inode. Device numbers are left out,
 * because they change with a reboot. The disks are asked only once, and one that fails or hangs has no ID.
 */
export function directoryIds(paths: readonly string[]): () => Promise<readonly string[]> {
  let ids: Promise<string[]> | undefined;
  const read = async (): Promise<string[]> => {
    const results = await Promise.allSettled(
      paths.map((path) => withTimeout(idOf(path), { ms: waitMs, late: () => undefined })),
    );
    return results.flatMap((result) => (result.status === 'fulfilled' ? (result.value ?? []) : []));
  };
  return () => (ids ??= read());
}

async function idOf(path: string): Promise<string> {
  return `${(await stat(path, { bigint: true })).ino} ${await realpath(path)}`;
}
