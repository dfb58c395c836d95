import { readdirSync, readFileSync } from 'node:fs';
import type { Registry } from 'prom-client';
import { hasCode } from '../../base/system_errors.ts';
import { readCounter } from './instruments.ts';

const tasks = '/proc/self/task';
/** Unit of the times in /proc (USER_HZ), which is the same on all architectures that Node.js supports. */
const ticksPerSecond = 100;
/** Maximum number of thread names. A process has at most 64 gateway threads, one for each disk, and about ten other kinds. */
const maxNames = 256;

/** Registers the CPU time of threads by name. Only Linux tells it. */
export function threadCpuMetric(registry: Registry): void {
  const totals = new Map<string, number>();
  let before = new Map<string, number>();
  readCounter(registry, {
    name: 's3d_thread_cpu_seconds_total',
    help: 'CPU time by thread: main, gateway-N, disks-N, db-N, and the pools of Node.js and of libraries (Linux only)',
    labelNames: ['thread'],
    read: () => {
      const threads = process.platform === 'linux' ? readdirSync(tasks).flatMap(readThread) : [];
      // Add differences, so that the total of a pool doesn't fall when one of its threads ends.
      for (const { id, name, ticks } of threads) {
        const label = totals.has(name) || totals.size < maxNames ? name : 'other';
        totals.set(label, (totals.get(label) ?? 0) + Math.max(0, ticks - (before.get(id) ?? 0)));
      }
      before = new Map(threads.map(({ id, ticks }) => [id, ticks]));
      return [...totals].map(([thread, ticks]) => [{ thread }, ticks / ticksPerSecond]);
    },
  });
}

/** Reads synchronously: /proc never waits for a disk, but the thread pool may. */
function readThread(id: string): { id: string; name: string; ticks: number }[] {
  let stat: string;
  try {
    stat = readFileSync(`${tasks}/${id}/stat`, 'latin1');
  } catch (error) {
    // The thread has just ended.
    if (hasCode(error, 'ENOENT', 'ESRCH')) return [];
    throw error;
  }
  const nameEnd = stat.lastIndexOf(')');
  // Fields 14 and 15 of proc_pid_stat(5) are the user and system time. The name is field 2.
  const [user, system] = stat
    .slice(nameEnd + 2)
    .split(' ')
    .slice(11, 13);
  const name = id === String(process.pid) ? 'main' : stat.slice(stat.indexOf('(') + 1, nameEnd);
  return [{ id, name, ticks: Number(user) + Number(system) }];
}
