import { readFile } from 'node:fs/promises';

/** Memory of a process, in MiB. */
export interface ProcessMemory {
  /** Memory that the process uses now, with the pages of programs and libraries that other processes use too. */
  readonly residentMiB: number;
  /** The same, but of each page that several processes use only this process's part. */
  readonly proportionalMiB: number;
  /** Memory that no other process uses. */
  readonly privateMiB: number;
}

/** Returns the peak resident memory of a process (Linux's VmHWM) in MiB. */
export async function peakMemoryMiB(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return sizeMiB(status, 'VmHWM');
}

/** Returns the current memory of a process in MiB, without the mapped files that the kernel can drop at any time. */
export async function anonymousMemoryMiB(pid: number): Promise<number> {
  return sizeMiB(await readFile(`/proc/${pid}/status`, 'utf8'), 'RssAnon');
}

/** Returns the current memory of a process, from Linux's `smaps_rollup`. */
export async function processMemory(pid: number): Promise<ProcessMemory> {
  const sizes = await readFile(`/proc/${pid}/smaps_rollup`, 'utf8');
  return {
    residentMiB: sizeMiB(sizes, 'Rss'),
    proportionalMiB: sizeMiB(sizes, 'Pss'),
    privateMiB: sizeMiB(sizes, 'Private_Clean') + sizeMiB(sizes, 'Private_Dirty'),
  };
}

function sizeMiB(text: string, name: string): number {
  return Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(text)?.[1] ?? 0) / 1024;
}
