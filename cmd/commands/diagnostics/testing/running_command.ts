import { expect } from 'vitest';
import type { Environment } from '../../../cli/call.ts';
import { runCommand } from '../../run.ts';

export function jsonLines<T = Record<string, unknown>>(text: string): T[] {
  return text
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as T);
}

/** Starts a command that streams, and resolves when it listens to so many gateways. */
export async function listening(
  argv: readonly string[],
  { env = {}, gateways = 1 }: { readonly env?: Environment; readonly gateways?: number } = {},
): Promise<{ readonly code: Promise<number>; readonly written: { stdout: string; stderr: string } }> {
  const written = { stdout: '', stderr: '' };
  const stream = (name: keyof typeof written) => ({ write: (text: string) => (written[name] += text) });
  const code = runCommand(argv, { env, stdout: stream('stdout'), stderr: stream('stderr') });
  await expect.poll(() => written.stderr.match(/^listening to /gm)?.length).toBe(gateways);
  return { code, written };
}
