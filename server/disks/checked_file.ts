/** Small files that lie on each disk: a line of JSON, and a line with its SHA-256. After an empty line, both may follow again. */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { replaceFile } from '../../base/files/durable_files.ts';
import { ownText } from '../../base/files/text_file.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { jsonFields } from '../../base/parsing/json_fields.ts';

/** Returns the fields of the file, or undefined if there is none. */
export async function readCheckedFile(
  path: string,
): Promise<Readonly<Record<string, unknown>> | 'damaged' | undefined> {
  const text = await unlessMissing(readFile(path).then(ownText));
  if (text === undefined) return undefined;
  const [line] = intactLines(text);
  return (line === undefined ? undefined : jsonFields(Buffer.from(line))) ?? 'damaged';
}

/** Returns whether a file has its fields twice, and both times intact. */
export async function hasSpare(path: string): Promise<boolean> {
  return intactLines((await unlessMissing(readFile(path).then(ownText))) ?? '').length > 1;
}

/** Replaces the file atomically and durably. Two writes of one file must not overlap. */
export function writeCheckedFile(path: string, fields: object, { withSpare = false } = {}): Promise<void> {
  const line = JSON.stringify(fields);
  const once = `${line}\n${digestOf(line)}\n`;
  return replaceFile(path, { temporary: `${path}.tmp`, content: withSpare ? `${once}\n${once}` : once });
}

function intactLines(text: string): string[] {
  return text.split('\n').filter((line, at, lines) => lines[at + 1] === digestOf(line));
}

function digestOf(line: string): string {
  return createHash('sha256').update(line).digest('hex');
}
