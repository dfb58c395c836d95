import { readFileSync } from 'node:fs';

/** The kernel counts in hundredths of a second, so a shorter time says little. */
const minIntervalMs = 250;
const msPerTick = 10;

/** Tells how many of the machine's cores had nothing to do lately. */
export class IdleCores {
  #sample = { atMs: performance.now(), idleMs: readIdleMs() };
  #last = { cores: 0, intervalMs: Infinity };

  /** Returns their mean number since an earlier call, and how long ago that was. It is 0 if the system doesn't say. */
  read(): { readonly cores: number; readonly intervalMs: number } {
    const atMs = performance.now();
    const intervalMs = atMs - this.#sample.atMs;
    if (intervalMs < minIntervalMs) return this.#last;
    const idleMs = readIdleMs();
    this.#last = { cores: (idleMs - this.#sample.idleMs) / intervalMs || 0, intervalMs };
    this.#sample = { atMs, idleMs };
    return this.#last;
  }
}

/** A core that waits for a disk is free too. */
function readIdleMs(): number {
  try {
    const [, , , , idle, waiting] = readFileSync('/proc/stat', 'latin1').split(/\s+/, 6);
    return (Number(idle) + Number(waiting)) * msPerTick;
  } catch {
    // The system has no such file, or the service may not read it.
    return Number.NaN;
  }
}
