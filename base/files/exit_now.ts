/**
 * Ends the process like `process.exit`, also while a disk hangs. Node.js would wait for its threads, and so for every
 * call to the disk. Replacing the program makes the kernel end them instead, and unlike SIGKILL it keeps the exit code.
 * The kernel itself still waits for a call that can't be interrupted.
 */
export function exitNow(code = process.exitCode): never {
  // This listener is the last one, so the others have run.
  process.once('exit', (status) => {
    // The single executable acts as Node.js under this name.
    process.execve?.(process.execPath, ['node', '--eval', `process.exit(${status})`], {});
  });
  process.exit(code);
}
