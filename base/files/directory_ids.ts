import { realpath, stat } from 'node:fs/promises';
import { withTimeout } from '../async/waiting.ts';

const waitMs = 5000;

/**
 * Returns a function that tells these directories from their copies, by path and inode. Device numbers are left out,
 * because they change with a reboot. A disk that fails or hangs keeps its last ID, or has none. Each call asks all disks
 * again, because they can be late or replaced, but it waits for them only while no ID is known.
 */
export function directoryIds(paths: readonly string[], idOf = pathId): () => Promise<readonly string[]> {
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

/**
 * Returns a function that gives named directories IDs by inode and birth time. Unlike those of `directoryIds`, they
 * survive a rename and another mount point. A directory that has never answered is left out.
 */
export function birthIds(): (paths: Readonly<Record<string, string>>) => Promise<Record<string, string>> {
  const readers = new Map<string, ReturnType<typeof directoryIds>>();
  return async (paths) => {
    const named = Object.entries(paths).map(async ([name, path]) => {
      const read = readers.get(path) ?? directoryIds([path], birthId);
      readers.set(path, read);
      return (await read()).map((id) => [name, id] as const);
    });
    return Object.fromEntries((await Promise.all(named)).flat());
  };
}

async function birthId(path: string): Promise<string> {
  const { ino, birthtimeNs, ctimeNs } = await stat(path, { bigint: true });
  // Without the system call statx, Node.js gives the time of the last change as the birth time.
  return `${ino} ${birthtimeNs === ctimeNs ? 0 : birthtimeNs}`;
}

async function pathId(path: string): Promise<string> {
  return `${(await stat(path, { bigint: true })).ino} ${await realpath(path)}`;
}
