/** Asks Linux about the process that an owner file names. */
import { readFile, readlink } from 'node:fs/promises';
import { hasCode, unlessMissing } from '../system_errors.ts';

export const ownerFileName = 'OWNER';

/** Returns a name that is the same for all processes that know each other by the same IDs. */
export async function processesName(): Promise<string | undefined> {
  const [boot, namespace, self] = await Promise.all(
    [
      readFile('/proc/sys/kernel/random/boot_id', 'latin1'),
      readlink('/proc/self/ns/pid'),
      readlink('/proc/self'),
    ].map((answer) => unlessMissing(answer, 'EACCES', 'EPERM')),
  );
  // The last one differs if /proc shows the processes of another namespace.
  const isKnown = boot !== undefined && namespace !== undefined && self === String(process.pid);
  return isKnown ? `${boot.trim()} ${namespace}` : undefined;
}

/**
 * Returns a path that leads to the record's file as its process sees it. `gone`: that process has ended, or has closed the
 * file. `unknown`: it belongs to another machine, container or user.
 */
export async function findOwner(record: {
  readonly processes?: string | undefined;
  readonly pid: number;
  readonly fd: number;
}): Promise<{ readonly path: string } | 'gone' | 'unknown'> {
  if (record.processes === undefined || record.processes !== (await processesName())) return 'unknown';
  const path = `/proc/${record.pid}/fd/${record.fd}`;
  try {
    // Signal 0 is not sent. Unlike /proc, it can't hide the processes of other users.
    process.kill(record.pid, 0);
    return (await readlink(path)).endsWith(`/${ownerFileName}`) ? { path } : 'gone';
  } catch (error) {
    if (hasCode(error, 'ESRCH', 'ENOENT')) return 'gone';
    if (hasCode(error, 'EPERM', 'EACCES')) return 'unknown';
    throw error;
  }
}
