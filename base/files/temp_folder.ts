/** `TMPDIR` belongs to the whole process, so threads take turns to change it, and to read it. */
import { tmpdir } from 'node:os';
import { getEnvironmentData, setEnvironmentData, SHARE_ENV } from 'node:worker_threads';
import { processPace } from '../time/patient_clock.ts';

const lockName = 's3d.tempFolder';
const lock =
  (getEnvironmentData(lockName) as Int32Array | undefined) ??
  new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
const lockMs = 20_000;
const stepMs = 1000;

/** Returns the option `env` for a thread that calls `withTempFolder`. Native code wouldn't see a thread's own variables. */
export function sharedEnvironment(): typeof SHARE_ENV {
  setEnvironmentData(lockName, lock);
  return SHARE_ENV;
}

/** Returns the temporary folder, and never one that another thread has set for a moment. */
export function tempFolder(): string {
  return locked(tmpdir);
}

/** Runs a synchronous function while `TMPDIR` names this folder. */
export function withTempFolder<T>(folder: string, use: () => T): T {
  return locked(() => {
    const before = process.env['TMPDIR'];
    process.env['TMPDIR'] = folder;
    try {
      return use();
    } finally {
      if (before === undefined) delete process.env['TMPDIR'];
      else process.env['TMPDIR'] = before;
    }
  });
}

function locked<T>(use: () => T): T {
  for (let leftMs = lockMs; Atomics.compareExchange(lock, 0, 0, 1) !== 0;) {
    if (leftMs <= 0) throw new Error('another thread does not release TMPDIR');
    if (Atomics.wait(lock, 0, 1, stepMs) === 'timed-out') leftMs -= stepMs * processPace();
  }
  try {
    return use();
  } finally {
    Atomics.store(lock, 0, 0);
    Atomics.notify(lock, 0);
  }
}
