import { isDeepStrictEqual } from 'node:util';
import { given } from '../../base/given.ts';
import type { ChangedField } from './shapes.ts';
import { below, isTable } from '../../base/text/declaration_problems.ts';

/** Returns the fields in which two JSON values differ. The order of the keys in a table doesn't count. */
export function difference(before: unknown, after: unknown): ChangedField[] {
  const old = new Map(fieldsOf(before, ''));
  const next = new Map(fieldsOf(after, ''));
  return [...new Set([...old.keys(), ...next.keys()])]
    .filter((field) => old.get(field) !== next.get(field))
    .map((field) => ({ field, ...given({ from: old.get(field), to: next.get(field) }) }));
}

function* fieldsOf(value: unknown, place: string): Generator<[string, string]> {
  if (Array.isArray(value) && value.some(isTable)) {
    for (const [at, item] of value.entries()) yield* fieldsOf(item, below(place, at));
  } else if (isTable(value) && Object.keys(value).length > 0) {
    for (const [key, item] of Object.entries(value)) yield* fieldsOf(item, below(place, key));
  } else if (value !== undefined) yield [place, JSON.stringify(value)];
}

/** Returns whether two JSON texts differ at most in their blanks and the order of their keys. */
export function isSameDocument(one: string | undefined, other: string): boolean {
  return one !== undefined && isDeepStrictEqual(JSON.parse(one), JSON.parse(other));
}
