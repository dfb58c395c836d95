import { realpath, stat } from 'node:fs/promises';
import { withTimeout } from '../async/waiting.ts';

const waitMs = 5000;

/**
 * Returns a function that tells these directories from their copies, by path and inode. Device numbers are left out,
 * because they change with a reboot. A disk that fails or hangs has no ID. The first answer with an ID is kept.
 */
export function directoryIds(paths: readonly string[]): () => Promise<readonly string[]> {
  let ids: readonly string[] = [];
  // A disk that hangs is not asked twice, because each question occupies a thread.
  const running = new Map<string, Promise<string>>();
  const ask = (path: string): Promise<string | undefined> => {
    const answer = running.get(path) ?? idOf(path).finally(() => running.delete(path));
    running.set(path, answer);
    return withTimeout(answer, { ms: waitMs, late: () => undefined });
  };
  return async () => {
    if (ids.length > 0) return ids;
    const results = await Promise.allSettled(paths.map(ask));
    ids = results.flatMap((result) => (result.status === 'fulfilled' ? (result.value ?? []) : []));
    return ids;
  };
}

async function idOf(path: string): Promise<string> {
  return `${(await stat(path, { bigint: true })).ino} ${await realpath(path)}`;
}
