/** Small files that lie on each disk: a line of JSON, and a line with its SHA-256. */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { replaceFile } from '../../base/files/durable_files.ts';
import { ownText } from '../../base/files/text_file.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { jsonFields } from '../../base/text/json_fields.ts';

/** Returns the fields of the file, or undefined if there is none. */
export async function readCheckedFile(
  path: string,
): Promise<Readonly<Record<string, unknown>> | 'damaged' | undefined> {
  const text = await unlessMissing(readFile(path).then(ownText));
  if (text === undefined) return undefined;
  const [line = '', digest] = text.split('\n');
  return (digest === digestOf(line) ? jsonFields(Buffer.from(line)) : undefined) ?? 'damaged';
}

/** Replaces the file atomically and durably. Two writes of one file must not overlap. */
export function writeCheckedFile(path: string, fields: object): Promise<void> {
  const line = JSON.stringify(fields);
  return replaceFile(path, { temporary: `${path}.tmp`, content: `${line}\n${digestOf(line)}\n` });
}

function digestOf(line: string): string {
  return createHash('sha256').update(line).digest('hex');
}
