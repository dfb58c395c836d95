import { spawn } from 'node:child_process';
import { once } from 'node:events';

/**
 * Starts a script that waits for the end of its input, and returns the function that ends it. The input also ends when
 * this process dies, and the script has a session of its own, so it does its work after SIGKILL and Ctrl-C too.
 */
export async function startScript(script: string, ...args: string[]): Promise<() => Promise<void>> {
  const child = spawn('bash', ['-c', script, 's3d-test', ...args], {
    detached: true,
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  const exited = once(child, 'exit');
  const failure = (): Error =>
    new Error(`a script for ${args[0]} ended with status ${child.exitCode}:${script}`);
  await Promise.race([once(child.stdout, 'data'), exited]);
  if (child.exitCode !== null) throw failure();
  child.stdout.destroy();
  child.unref();
  return async () => {
    child.ref();
    child.stdin.end();
    await exited;
    if (child.exitCode !== 0) throw failure();
  };
}
