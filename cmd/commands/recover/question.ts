import { createInterface } from 'node:readline';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';

/**
 * Asks the operator whether to go on, unless `-yes` is given.
 * @throws UsageError if there is no terminal
 */
export async function agreed(call: Call, question: string): Promise<boolean> {
  if (call.has('yes')) return true;
  if (!process.stdin.isTTY)
    throw new UsageError(
      'recover: the metadata is unchanged, because nobody can be asked; to go on, add -yes',
      {
        kind: 'usage',
      },
    );
  call.output.endProgress();
  process.stderr.write(`${question} (yes/no) `);
  return (await readLine({ hides: false })) === 'yes';
}

/** Reads a line of standard input. It is empty if the input has ended. */
export async function readLine({ hides }: { readonly hides: boolean }): Promise<string> {
  // A reader that edits the line itself, but has no output, shows nothing of what is typed.
  const reader = createInterface({ input: process.stdin, terminal: hides && process.stdin.isTTY });
  try {
    const { value } = await reader[Symbol.asyncIterator]().next();
    return value?.trim() ?? '';
  } finally {
    reader.close();
  }
}
