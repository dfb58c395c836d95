import { execFile } from 'node:child_process';

class CommandFailedError extends Error {
  override readonly name = 'CommandFailedError';
  readonly code: number | null;
  readonly stderr: string;
  constructor(command: string, code: number | null, stderr: string) {
    super(`${command} exited with ${code}: ${stderr.trim()}`);
    this.code = code;
    this.stderr = stderr;
  }
}

/**
 * Runs a client to its end.
 * @param options.retrySign matches what a client prints on stderr when it retries, if it can't be told not to
 * @returns its stdout
 * @throws CommandFailedError with its stderr, and Error if it succeeded only by a retry
 */
export async function runCommand(
  file: string,
  options: { args: readonly string[]; env: Record<string, string>; timeoutMs?: number; retrySign?: RegExp },
): Promise<string> {
  return new Promise((resolve, reject) => {
    const settings = {
      env: options.env,
      timeout: options.timeoutMs ?? 600_000,
      maxBuffer: 64 << 20,
      encoding: 'utf8' as const,
    };
    execFile(file, options.args, settings, (error, stdout, stderr) => {
      const command = `${file} ${options.args.join(' ')}`;
      const retry = options.retrySign?.exec(stderr)?.[0];
      if (error !== null) {
        reject(new CommandFailedError(command, typeof error.code === 'number' ? error.code : null, stderr));
      } else if (retry !== undefined) reject(new Error(`${command} needed a retry: ${retry}`));
      else resolve(stdout);
    });
  });
}
