import type { Environment } from '../../cli/call.ts';
import { runCommand } from '../run.ts';

interface Ended {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  /** Both streams, in the order in which they were written. */
  readonly output: string;
}

/** Runs a command of s3d without the time that the start of a process takes. */
export async function runInProcess(argv: readonly string[], env: Environment = {}): Promise<Ended> {
  const written = { stdout: '', stderr: '', output: '' };
  const stream = (name: 'stdout' | 'stderr') => ({
    write(text: string): void {
      written[name] += text;
      written.output += text;
    },
  });
  // A command without a config must not find an `s3d server` that runs on this machine.
  const own = { S3D_RUNTIME_DIR: '/nonexistent', ...env };
  const code = await runCommand(argv, { env: own, stdout: stream('stdout'), stderr: stream('stderr') });
  return { code, ...written };
}
