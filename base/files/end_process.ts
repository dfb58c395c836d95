import { writeSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import { exitNow } from './exit_now.ts';

/** Ends a process that has lost a folder, from any thread. An orderly stop would write to it, and so do LevelDB's own threads. */
export function endProcess(reason: string, exitCode: number): never {
  try {
    writeSync(2, `s3d: ${reason}\n`);
  } finally {
    // Another thread can't end the process with an exit code.
    if (!isMainThread) process.kill(process.pid, 'SIGKILL');
    exitNow(exitCode);
  }
}
