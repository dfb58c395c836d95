import { readdir, readFile } from 'node:fs/promises';

/** Clock ticks per second in `/proc` (Linux's USER_HZ). */
const ticksPerSecond = 100;

/** CPU time of a thread since its start. */
export interface ThreadCpu {
  readonly pid: number;
  /** The kernel's name for it, which has at most 15 characters, or `main`. */
  readonly name: string;
  readonly seconds: number;
}

/** Returns the CPU time that the processes have used since their start, in seconds. */
export async function cpuSeconds(pids: readonly number[]): Promise<number> {
  const stats = await Promise.all(pids.map((pid) => readStat(`/proc/${pid}`)));
  return stats.reduce((sum, { seconds }) => sum + seconds, 0);
}

/** Returns the CPU time of this process's children that have ended, in seconds. */
export async function cpuOfEndedChildren(): Promise<number> {
  return (await readStat('/proc/self')).childSeconds;
}

/** Returns the running threads of the processes by their IDs. */
export async function cpuByThread(pids: readonly number[]): Promise<Map<number, ThreadCpu>> {
  const threads = new Map<number, ThreadCpu>();
  for (const pid of pids) {
    for (const id of (await readdir(`/proc/${pid}/task`)).map(Number)) {
      try {
        const { name, seconds } = await readStat(`/proc/${pid}/task/${id}`);
        threads.set(id, { pid, name: id === pid ? 'main' : name, seconds });
      } catch (error) {
        const hasEnded = ['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '');
        if (!hasEnded) throw error;
      }
    }
  }
  return threads;
}

async function readStat(directory: string): Promise<{ name: string; seconds: number; childSeconds: number }> {
  const stat = await readFile(`${directory}/stat`, 'utf8');
  const nameEnd = stat.lastIndexOf(')');
  const fields = stat.slice(nameEnd + 2).split(' ');
  return {
    name: stat.slice(stat.indexOf('(') + 1, nameEnd),
    seconds: (Number(fields[11]) + Number(fields[12])) / ticksPerSecond,
    childSeconds: (Number(fields[13]) + Number(fields[14])) / ticksPerSecond,
  };
}
