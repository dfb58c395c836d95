/** Tells a site from the clone of its disks or its virtual machine, which has the same files, inodes and keys. */
import { isDeepStrictEqual } from 'node:util';
import type { Progress } from './progress.ts';
import type { Report } from './protocol.ts';

/** It names no site, because `/health` is public. */
export const unreachedAdvice =
  "either it can't reach this site's address, or this store is a clone of a disk or machine";

/** Returns whether the other site has heard of this store's life as it is now. Its time is exact to the millisecond. */
export function hasHeard(theirs: Report, { life }: Progress): boolean {
  return isDeepStrictEqual(theirs.otherLife, life);
}

/**
 * The other site calls only the address of the real one. So a process knows that it belongs to the real site once the other
 * one has heard of a life that was stored after the process started. Every release reports what it has heard.
 */
export class AddressProof {
  /** How far the life had come when this process first read it. */
  #startMs: number | undefined;
  #isProven = false;

  /** The earlier a process calls this, the sooner it has its proof. */
  begin({ life }: Progress): number {
    return (this.#startMs ??= life.untilMs);
  }

  /** A pairing checks the address itself. */
  assume(): void {
    this.#isProven = true;
  }

  /** @param theirs a new report of the other site. A gateway before release 0.20.1 doesn't store `heardMs`. */
  holds(progress: Progress, theirs?: Report): boolean {
    const { life, heardMs = 0 } = progress;
    const knownMs = theirs !== undefined && hasHeard(theirs, progress) ? life.untilMs : heardMs;
    return (this.#isProven ||= knownMs > this.begin(progress));
  }

  /** Returns whether the life must advance before there can be a proof. */
  needsLife(progress: Progress): boolean {
    return !this.holds(progress) && progress.life.untilMs === this.#startMs;
  }
}
