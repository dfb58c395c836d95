import { realpath, stat } from 'node:fs/promises';
import { withTimeout } from '../async/waiting.ts';

const waitMs = 5000;

/**
 * Returns a function that tells these directories from their copies, by path and inode. Device numbers are left out,
 * because they change with a reboot. A disk that fails or hangs keeps its last ID, or has none. Each call asks all disks
 * again, because they can be late or replaced, but it waits for them only while no ID is known.
 */
export function directoryIds(paths: readonly string[]): () => Promise<readonly string[]> {
  const ids = new Map<string, string>();
  // A disk that hangs is not asked twice, because each question occupies a thread.
  const running = new Map<string, Promise<unknown>>();
  const ask = (path: string): Promise<unknown> => {
    const answer =
      running.get(path) ??
      idOf(path)
        .then((id) => ids.set(path, id))
        .finally(() => running.delete(path));
    running.set(path, answer);
    return answer;
  };
  return async () => {
    const answers = Promise.allSettled(paths.map(ask));
    if (ids.size === 0) await withTimeout(answers, { ms: waitMs, late: () => undefined });
    return paths.flatMap((path) => ids.get(path) ?? []);
  };
}

async function idOf(path: string): Promise<string> {
  return `${(await stat(path, { bigint: true })).ino} ${await realpath(path)}`;
}
