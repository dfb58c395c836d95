import type { Condition } from '../../../s3db/database.ts';
import { classesOf } from '../../lifecycle/due.ts';
import type { LifecycleRule } from '../../lifecycle/rules.ts';
import { refuse, type EngineContext } from '../context.ts';
import { knownClasses } from '../known_classes.ts';
import { readTiers, tierRows } from '../rows/tier_rows.ts';

/** Returns the classes whose content is in the data store. */
export function localClasses(context: EngineContext): ReadonlySet<string> {
  return new Set([...knownClasses, ...context.storageClasses]);
}

/**
 * Checks that the transitions of new lifecycle rules can be executed. Returns the conditions that their tiers exist.
 * @throws BackendError InvalidStorageClass; ServiceUnavailable while a process has an earlier version
 */
export async function checkTransitions(
  context: EngineContext,
  rules: readonly LifecycleRule[],
): Promise<Condition[]> {
  const classes = [...classesOf(rules)];
  if (classes.length === 0) return [];
  const tiers = (await readTiers(context.state)).map(({ name }) => name);
  const known = [...localClasses(context), ...tiers];
  const unknown = classes.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    refuse('InvalidStorageClass', `The storage class of a transition must be one of ${known.join(', ')}.`, {
      StorageClassRequested: unknown,
    });
  }
  await context.requireFormat(3);
  return tiers
    .filter((name) => classes.includes(name))
    .map((name) => ({ table: 'state', key: tierRows.at(name).key, exists: true }));
}
