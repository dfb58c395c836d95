/** Finds the policies and groups that rules name, and those of them that are missing. */
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { visibleLine } from '../../base/text/visible_text.ts';
import type { DirectoryView } from '../store/directory.ts';
import { findRuleName, type RuleName } from '../store/rule_names.ts';
import type { MappedRights } from './options.ts';

export const lookupsAtOnce = 32;

/** Returns the names in a provider's rules, or only in those that match a person. */
export function namesInRules<Rule extends MappedRights>(
  provider: { readonly name: string; readonly accountId: string; readonly rules: readonly Rule[] },
  matching: readonly Rule[] = provider.rules,
): RuleName[] {
  const { accountId, rules } = provider;
  return matching.flatMap((one) => {
    const rule = `sign-in rule ${rules.indexOf(one) + 1} of '${provider.name}'`;
    return [
      ...one.policies.map((name) => ({ kind: 'policy', accountId, name, rule }) as const),
      ...one.groups.map((name) => ({ kind: 'group', accountId, name, rule }) as const),
    ];
  });
}

/** Returns a line for each name that the directory lacks. */
export async function missingNames(
  names: readonly RuleName[],
  directory: Pick<DirectoryView, 'find' | 'findPolicy'>,
): Promise<string[]> {
  const byEntity = Map.groupBy(names, ({ kind, accountId, name }) => JSON.stringify([kind, accountId, name]));
  const missing = await mapConcurrently([...byEntity.values()], lookupsAtOnce, async (same) =>
    same[0] !== undefined && (await findRuleName(directory, same[0])) === undefined ? same : [],
  );
  return missing.flat().map(describeMissing);
}

function describeMissing({ rule, kind, name }: RuleName): string {
  return `${rule} names the ${kind} '${visibleLine(name)}', which doesn't exist; create it, or correct the rule`;
}
