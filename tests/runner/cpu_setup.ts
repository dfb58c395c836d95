/** Runs before every test file, and records the CPU time of its worker and of the processes that it has waited for. */
import { existsSync, readFileSync } from 'node:fs';
import { afterAll } from 'vitest';

declare module 'vitest' {
  interface TaskMeta {
    cpuSeconds?: { own: number; children: number };
  }
}

/** Linux counts in hundredths of a second, in fields 14 to 17 (proc_pid_stat(5)). */
function cpuSeconds(): { own: number; children: number } {
  const stat = readFileSync('/proc/self/stat', 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const sum = (at: number): number => (Number(fields[at]) + Number(fields[at + 1])) / 100;
  return { own: sum(11), children: sum(13) };
}

if (existsSync('/proc/self/stat')) {
  const before = cpuSeconds();
  // Vitest demands a pattern for the first parameter.
  afterAll(({}, file) => {
    const { own, children } = cpuSeconds();
    file.meta.cpuSeconds = { own: own - before.own, children: children - before.children };
  });
}
