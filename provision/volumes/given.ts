import { readFileSync } from 'node:fs';
import { decodeText, TextEncodingError } from '../../base/files/text_file.ts';
import { UsageError } from '../../server/errors.ts';

/** Value of a flag or variable, and the name under which it was given. */
export interface Given {
  readonly name: string;
  readonly value: string;
}

/** @throws UsageError that names the variable */
export function readText(file: Given, options?: Parameters<typeof decodeText>[2]): string {
  return textOf(readBytes(file), file, options);
}

/** @throws UsageError that names the variable */
export function textOf(bytes: Buffer, file: Given, options?: Parameters<typeof decodeText>[2]): string {
  try {
    return decodeText(bytes, `${file.name}: ${file.value}`, options);
  } catch (error) {
    throw error instanceof TextEncodingError ? new UsageError(error.message) : error;
  }
}

/** @throws UsageError that names the variable */
export function readBytes({ name, value: path }: Given): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const { code = String(error) } = error as NodeJS.ErrnoException;
    throw new UsageError(`${name}: ${path} can't be read (${code})`, { cause: error });
  }
}
