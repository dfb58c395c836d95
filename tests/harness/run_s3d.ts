import { execFile } from 'node:child_process';
import { commandLine, type Launcher } from './server_process.ts';

/** Only against a process that never ends. A busy machine takes many seconds for a start. */
const endMs = 300_000;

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
  { limitMs = endMs, ...launcher }: Launcher & { readonly limitMs?: number } = {},
): Promise<Finished> {
  const { file, words, options } = commandLine(args, launcher);
  return new Promise((resolve, reject) => {
    execFile(
      file,
      words,
      { ...options, timeout: limitMs, killSignal: 'SIGKILL' },
      (error, stdout, stderr) => {
        if (error === null) resolve({ code: 0, stdout, stderr });
        else if (typeof error.code === 'number') resolve({ code: error.code, stdout, stderr });
        else reject(new Error(`s3d ${args.join(' ')} did not end by itself`, { cause: error }));
      },
      // A command that asks for something gets the end of its input, and doesn't wait for ever.
    ).stdin?.end();
  });
}

/**
 * Runs `s3d` to its end, and returns its stdout.
 * @throws Error with its stderr if it fails
 */
export async function s3dOutput(args: readonly string[], launcher: Launcher = {}): Promise<string> {
  const { code, stdout, stderr } = await runS3d(args, launcher);
  if (code !== 0) throw new Error(`s3d ${args.join(' ')} exited with ${code}: ${stderr}`);
  return stdout;
}
