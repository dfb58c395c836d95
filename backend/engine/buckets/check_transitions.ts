import { given } from '../../../base/given.ts';
import type { Condition } from '../../../s3db/database.ts';
import { classesOf } from '../../lifecycle/due.ts';
import { archiveClasses, type LifecycleRule, type Transition } from '../../lifecycle/rules.ts';
import { refuse, type EngineContext } from '../context.ts';
import { knownClasses } from '../known_classes.ts';
import { readTiers, tierRows } from '../rows/tier_rows.ts';

/** Returns the classes whose content is in the data store. */
export function localClasses(context: EngineContext): ReadonlySet<string> {
  return new Set([...knownClasses, ...context.storageClasses]);
}

/**
 * Returns the rules with tiers in the place of their aliases, or the same array if they name no archive class. Rules are
 * stored in this form, so nothing that executes them needs to know aliases.
 */
export async function resolveAliases(
  context: EngineContext,
  rules: readonly LifecycleRule[],
): Promise<readonly LifecycleRule[]> {
  const named = archiveClasses.filter(
    (name) => classesOf(rules).has(name) && !context.storageClasses.has(name),
  );
  if (named.length === 0) return rules;
  const tiers = await readTiers(context.state);
  const resolve = <Step extends Transition>(step: Step): Step => {
    const alias = step.storageClass;
    const isClass = !named.includes(alias) || tiers.some(({ name }) => name === alias);
    const tier = isClass ? undefined : tiers.find(({ aliases }) => aliases?.includes(alias));
    return tier === undefined ? step : { ...step, storageClass: tier.name, alias };
  };
  return rules.map((rule) => ({
    ...rule,
    ...given({
      transitions: rule.transitions?.map(resolve),
      noncurrentTransitions: rule.noncurrentTransitions?.map(resolve),
    }),
  }));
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
    const advice = archiveClasses.includes(unknown)
      ? ` An administrator can give a tier this name with 's3d admin tier alias TIER ${unknown}'.`
      : '';
    refuse(
      'InvalidStorageClass',
      `The storage class of a transition must be one of ${known.join(', ')}.${advice}`,
      {
        StorageClassRequested: unknown,
      },
    );
  }
  await context.requireFormat(3);
  return tiers
    .filter((name) => classes.includes(name))
    .map((name) => ({ table: 'state', key: tierRows.at(name).key, exists: true }));
}
