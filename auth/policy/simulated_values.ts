import type { Simulation } from './access.ts';
import { keyValues, spellValue } from './condition_keys.ts';
import type { ConditionValues } from './conditions.ts';
import type { KeyFacts } from './key_facts.ts';
import { usualKey } from './minio/key_values.ts';

/**
 * Returns the values of an imagined request: those that the asker gives, and otherwise those of a real request with
 * these facts. `missing` collects the keys that were read and had no value.
 */
export function simulatedValues(
  simulation: Simulation,
  facts: KeyFacts,
): { readonly values: ConditionValues; readonly missing: ReadonlySet<string> } {
  const { action, credential, resourceAccount } = simulation;
  const usual = keyValues({ action, credential, resourceAccount, ...facts });
  const missing = new Set<string>();
  const values: ConditionValues = (key) => {
    const known = simulation.values(usualKey(key))?.map((text) => spellValue(key, text)) ?? usual(key);
    if (known === undefined) missing.add(usualKey(key));
    return known;
  };
  return { values, missing };
}
