/** What lifecycle rules and replication rules have in common. */
import { childrenOf, element, textAt, withChildren, type Xml } from '../api/xml.ts';

export const ruleStates = [
  ['Enabled', 'On'],
  ['Disabled', 'Off'],
] as const;

/** Returns an `ID` that none of the rules has. */
export function freshId(rules: readonly Xml[]): Xml {
  const ids = new Set(rules.map((rule) => textAt(rule, 'ID')));
  let number = ids.size + 1;
  while (ids.has(`rule-${number}`)) number += 1;
  return element('ID', `rule-${number}`);
}

/** Returns all conditions of a rule in one element. S3 has three places for them: the rule, its `Filter`, and an `And`. */
export function conditionsOf(rule: Xml): Xml {
  const inFilter = childrenOf(rule, 'Filter').flatMap(({ children }) => children);
  return element('And', [
    ...childrenOf(rule, 'Prefix'),
    ...inFilter.flatMap((child) => (child.name === 'And' ? child.children : child)),
  ]);
}

export function withConditions(rule: Xml, conditions: Xml): Xml {
  const filter = element('Filter', conditions.children.length > 1 ? [conditions] : conditions.children);
  return withChildren(rule, ['Prefix', 'Filter'], [filter]);
}
