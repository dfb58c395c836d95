import { readFileSync } from 'node:fs';
import { UsageError } from '../../server/errors.ts';

/** Value of a flag or variable, and the name under which it was given. */
export interface Given {
  readonly name: string;
  readonly value: string;
}

/** @throws UsageError that names the variable */
export function readText({ name, value: path }: Given): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    const { code = String(error) } = error as NodeJS.ErrnoException;
    throw new UsageError(`${name}: ${path} can't be read (${code})`, { cause: error });
  }
}
