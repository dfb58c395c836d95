/** The policies and groups that sign-in rules name. Rules are in the config, so no row refers to these entities. */
import type { DirectoryView } from './directory.ts';
import type { Group, ManagedPolicy } from './entities.ts';

export interface RuleName {
  readonly kind: 'policy' | 'group';
  readonly accountId: string;
  /** For a policy, it can also be the ARN. */
  readonly name: string;
  /** The rule in words, such as `sign-in rule 2 of 'company'`. */
  readonly rule: string;
}

export function findRuleName(
  view: Pick<DirectoryView, 'find' | 'findPolicy'>,
  { kind, accountId, name }: Omit<RuleName, 'rule'>,
): Promise<Group | ManagedPolicy | undefined> {
  return kind === 'policy' ? view.findPolicy(accountId, name) : view.find({ kind, accountId, name });
}
