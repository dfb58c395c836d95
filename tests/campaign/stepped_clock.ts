import { access, writeFile } from 'node:fs/promises';
import { replaceFile } from './control_file.ts';
import { hasCode } from '../../base/system_errors.ts';

const machines: Readonly<Partial<Record<string, string>>> = { x64: 'x86_64', arm64: 'aarch64' };
const library = `/usr/lib/${machines[process.arch] ?? process.arch}-linux-gnu/faketime/libfaketimeMT.so.1`;

/** Clock errors that a cluster must tolerate, in seconds. They are within the 15 minutes that S3 allows. */
export const clockStepsSeconds = [-240, -60, 90, 280];

/** Returns whether the library that changes clocks is installed (Debian's libfaketime). */
export async function canStepClocks(): Promise<boolean> {
  try {
    await access(library);
    return true;
  } catch {
    return false;
  }
}

/** The wall clock of one process, which can jump while the process runs. The monotonic clock isn't affected. */
export class SteppedClock {
  readonly #file: string;

  /** @param file with the clock's offset. Each process needs its own file. */
  constructor(file: string) {
    this.#file = file;
  }

  /** Environment variables for the start of the process. Empty if clocks can't be changed. */
  async environment(): Promise<Readonly<Record<string, string>>> {
    if (!(await canStepClocks())) return {};
    try {
      await writeFile(this.#file, '+0s\n', { flag: 'wx' });
    } catch (error) {
      if (!hasCode(error, 'EEXIST')) throw error;
    }
    return {
      LD_PRELOAD: library,
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      DONT_FAKE_MONOTONIC: '1',
      FAKETIME_TIMESTAMP_FILE: this.#file,
      FAKETIME_CACHE_DURATION: '1',
    };
  }

  /** Sets the difference to the true time. It takes effect within a second and remains after a restart. */
  async set(offsetSeconds: number): Promise<void> {
    await replaceFile(this.#file, `${offsetSeconds < 0 ? '' : '+'}${offsetSeconds}s\n`);
  }
}
