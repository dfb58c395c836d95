import { readdirSync, readFileSync } from 'node:fs';
import { foregroundClock, systemClock, type Clock } from './clock.ts';
import { hasCode } from '../system_errors.ts';

const stepMs = 1000;
/** Time limits are long enough for a thread that may run for this share of the time. */
const enoughShare = 0.25;
/** Even in a process that hardly runs, every wait ends. */
const leastPace = 0.01;
const tasks = '/proc/self/task';
/** A younger reading is used again. An older one says nothing about the present. */
const readingMs = { youngest: 500, oldest: 30_000 };

/**
 * Returns a clock for time limits that tell a hang from slow work. Its timers slow down while a thread of this process
 * waits for a processor, as under a CPU quota or beside busy neighbours, and stand still while the process is suspended.
 */
export function patient(clock: Clock, pace: () => number = processPace): Clock {
  return {
    nowMs: () => clock.nowMs(),
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, callback) => {
      const ms = Math.min(delayMs, stepMs);
      let leftMs = delayMs;
      const step = (): void => {
        leftMs -= ms * pace();
        if (leftMs > 0) cancel = clock.after(ms, step);
        else callback();
      };
      let cancel = clock.after(ms, step);
      return () => cancel();
    },
  };
}

/** `systemClock`, made `patient`. */
export const patientClock: Clock = patient(systemClock);
/** `foregroundClock`, made `patient`. */
export const patientForegroundClock: Clock = patient(foregroundClock);

const waitingShare = longestWait();

/** Returns the share of the recent time that counts toward a time limit: 1, unless this process lacks CPU time. */
export function processPace(): number {
  return Math.min(1, Math.max(leastPace, (1 - waitingShare()) / enoughShare));
}

/** Returns a function that tells the largest share of the recent time for which a thread has waited for a processor. */
function longestWait(): () => number {
  let last = { atMs: -Infinity, waits: new Map<string, number>(), share: 0 };
  return () => {
    const atMs = performance.now();
    const passedMs = atMs - last.atMs;
    if (passedMs < readingMs.youngest) return last.share;
    const waits = readWaitsMs();
    const longestMs = Math.max(0, ...[...waits].map(([id, ms]) => ms - (last.waits.get(id) ?? ms)));
    last = { atMs, waits, share: passedMs > readingMs.oldest ? 0 : longestMs / passedMs };
    return last.share;
  };
}

/**
 * Returns how long each thread has been ready to run without running. Only Linux tells it. Reads synchronously: /proc
 * never waits for a disk, but the thread pool may.
 */
function readWaitsMs(): Map<string, number> {
  const waitOf = (id: string): [string, number][] =>
    orNothing(() => [[id, Number(readFileSync(`${tasks}/${id}/schedstat`, 'latin1').split(' ')[1]) / 1e6]]);
  return new Map(orNothing(() => readdirSync(tasks)).flatMap(waitOf));
}

function orNothing<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch (error) {
    // The system has no such file or hides it, the thread has just ended, or no file can be opened now.
    if (hasCode(error, 'ENOENT', 'EACCES', 'EPERM', 'ESRCH', 'EMFILE', 'ENFILE', 'ENOMEM')) return [];
    throw error;
  }
}
