import { existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { isGarbled, readTextFile } from '../../../base/files/text_file.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { confirm } from '../../cli/confirm.ts';
import { textOfFile } from '../users/files.ts';

/**
 * Asks the operator whether to go on, unless `-yes` is given.
 * @throws UsageError if there is no terminal
 */
export async function agreed(call: Call, question: string): Promise<boolean> {
  if (call.has('yes')) return true;
  if (!process.stdin.isTTY)
    throw new UsageError(
      `${call.verb}: the metadata is unchanged, because nobody can be asked; to go on, add -yes`,
      { kind: 'usage' },
    );
  call.output.endProgress();
  return confirm(question);
}

export async function readSecret(call: Call): Promise<string> {
  const file = call.text('secret-file') ?? '-';
  if (file !== '-') {
    if (!existsSync(file))
      throw call.mistake('-secret-file: there is no such file; it takes the name of a file, not the key');
    return readTextFile(file);
  }
  if (process.stdin.isTTY)
    call.output.report("Enter the recovery key or the administrator's secret key. It isn't shown.");
  const secret = await (process.stdin.isTTY ? readHiddenLine() : readPipedLine());
  if (secret === '')
    throw call.mistake('the recovery key is needed; give it on standard input, or with -secret-file FILE');
  return secret;
}

/** Reads a line from the terminal. It is empty if the input has ended. */
async function readHiddenLine(): Promise<string> {
  // A reader that edits the line itself, but has no output, shows nothing of what is typed.
  const reader = createInterface({ input: process.stdin, terminal: true });
  try {
    const { value } = await reader[Symbol.asyncIterator]().next();
    if (isGarbled(value ?? '')) throw new UsageError('the secret is not UTF-8; set the terminal to UTF-8');
    return value?.trim() ?? '';
  } finally {
    reader.close();
  }
}

/** Reads the first line of a pipe or file, without waiting for its end. */
async function readPipedLine(): Promise<string> {
  let bytes = Buffer.alloc(0);
  for await (const piece of process.stdin) {
    bytes = Buffer.concat([bytes, piece as Buffer]);
    if (bytes.includes('\n') || bytes.length > 64 * 1024) break;
  }
  return textOfFile(bytes, 'standard input').split('\n')[0]?.trim() ?? '';
}
