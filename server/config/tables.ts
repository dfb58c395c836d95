import { isTable } from '../../base/text/declaration_problems.ts';

/** A config as TOML has it, before it is checked. */
export type Tables = Readonly<Record<string, unknown>>;

/** Lays configs over each other, key by key within their tables. */
export function mergeTables(...all: readonly Tables[]): Tables {
  const merged = new Map<string, unknown>();
  for (const [key, value] of all.flatMap((tables) => Object.entries(tables))) {
    const before = merged.get(key);
    merged.set(key, isTable(before) && isTable(value) ? { ...before, ...value } : value);
  }
  return Object.fromEntries(merged);
}
