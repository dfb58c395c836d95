/** Decisions about `apply`, migration and paired sites that several settings share. */
import { inBoth } from '../../auth/policy/narrower.ts';
import { isTable, type Table } from '../../base/text/declaration_problems.ts';
import { readXml } from '../xml/read.ts';
import { partsOf } from './parts.ts';
import type { Migrated } from './setting.ts';

/** Numbers the rules that have no ID. S3 would give them random ones, so that each run would find a difference. */
export function withIds(idKey: string): (document: Table) => Table {
  return (document) => {
    let count = 0;
    const numbered = (rule: unknown): unknown => {
      count++;
      return isTable(rule) && (rule[idKey] ?? '') === '' ? { ...rule, [idKey]: `declared-${count}` } : rule;
    };
    return Object.fromEntries(
      Object.entries(document).map(([key, rules]) => [
        key,
        Array.isArray(rules) ? rules.map(numbered) : rules,
      ]),
    );
  };
}

/** Returns the migration of a setting that names destinations of the other store, and so is only reported. */
export function onlyReported(root: string): Migrated {
  return {
    protects: false,
    adapt(text, { note }) {
      const theirs = readXml(Buffer.from(text), root);
      const outcome = 'not carried over, because it names destinations of the source; set it again here';
      const rules = theirs.names
        .filter((name) => name === 'Rule' || name.endsWith('Configuration'))
        .flatMap((name) => partsOf(theirs, name));
      for (const { name } of rules) note(`${name} is ${outcome}`);
      if (rules.length === 0 && theirs.names.length > 0) note(outcome);
      return undefined;
    },
  };
}

/** Merges concurrent changes of a JSON list. A grant or an expiry that either site has removed must not go on. */
export function itemsOfBoth(earlier: string | undefined, later: string | undefined): string | undefined {
  if (earlier === undefined || later === undefined) return undefined;
  const kept = inBoth(JSON.parse(earlier) as unknown[], JSON.parse(later) as unknown[]);
  return kept.length === 0 ? undefined : JSON.stringify(kept);
}
