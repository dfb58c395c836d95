import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const binary = fileURLToPath(new URL('../../bin/s3d', import.meta.url));
/** Only against a process that never ends. A busy machine takes many seconds for a start. */
const endMs = 120_000;

export interface Finished {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs `s3d` to its end.
 * @throws Error if a signal ended it, or if it doesn't end
 */
export async function runS3d(
  args: readonly string[],
  options: { readonly cwd?: string } = {},
): Promise<Finished> {
  return new Promise((resolve, reject) => {
    execFile(binary, args, { ...options, timeout: endMs, killSignal: 'SIGKILL' }, (error, stdout, stderr) => {
      if (error === null) resolve({ code: 0, stdout, stderr });
      else if (typeof error.code === 'number') resolve({ code: error.code, stdout, stderr });
      else reject(new Error(`s3d ${args.join(' ')} did not end by itself`, { cause: error }));
    });
  });
}
