import type { Dialect } from '../../base/dialect/dialect.ts';
import type { Credential } from '../credentials.ts';
import { compiledDocument } from './compiled.ts';
import { whyNoValue } from './condition_keys.ts';
import type { Policy, Statement } from './document.ts';
import { evaluatePolicy, statementsAbout, type PolicyQuestion } from './evaluate.ts';
import { ldapNameKey, usualKey } from './minio/key_values.ts';
import { describePlace } from './places.ts';

const maxNamed = 10;

/**
 * Describes the `Allow` statements that cover a request but for a condition.
 * @param ofResource the bucket policy or the trust policy. Those of the credential and its limits are added.
 * @throws StepsExceededError
 */
export function unmetConditions(
  question: PolicyQuestion & { readonly credential: Credential; readonly dialect?: Dialect | undefined },
  ofResource: { readonly source: string; readonly policy: Policy | undefined },
): string[] {
  const { policies = [], limits = [] } = question.credential;
  const own = [...policies, ...limits.flatMap((limit) => limit.policies)].map(({ source, rights }) => ({
    source,
    policy: typeof rights === 'string' ? compiledDocument(rights, 'identity', question.dialect) : undefined,
  }));
  const allows = (statement: Statement, principal = question.principal): boolean =>
    evaluatePolicy(
      { statements: [statement], variables: true, byAction: new Map() },
      { ...question, principal },
    ).allowed !== 'none';
  const { foreignNames, ...namesake } = question.principal;
  const lines: string[] = [];
  for (const { source, policy } of [...own, ofResource]) {
    for (const statement of policy === undefined ? [] : statementsAbout(policy, question.action)) {
      if (lines.length === maxNamed) continue;
      if (foreignNames !== undefined && !allows(statement) && allows(statement, namesake)) {
        const ofPerson = foreignNames.includes(ldapNameKey)
          ? 'people whose name no user has'
          : 'users; write ldap:username';
        lines.push(
          `${describePlace(statement.place)} of ${source} covers the request by the caller's name, but that ` +
            `key names only ${namesake.kind === 'user' ? 'people of LDAP' : ofPerson}`,
        );
        continue;
      }
      if (!allows({ ...statement, conditions: [] })) continue;
      const anywhere = { ...statement, resources: [], notResources: true };
      const unmet = statement.conditions.find((one) => !allows({ ...anywhere, conditions: [one] }));
      if (unmet === undefined) continue;
      const given = question.values(unmet.key) ?? [];
      const kind = question.action.startsWith('sts:') ? 'trust' : 'identity';
      const why = whyNoValue(usualKey(unmet.key), { kind, actions: [question.action] });
      lines.push(
        `${describePlace(statement.place)} of ${source} covers the request, but its condition fails: ` +
          `${usualKey(unmet.key)} ${given.length === 0 ? 'has no value' : `is ${quoted(given)}`}, ` +
          `which doesn't meet ${unmet.operator} ${quoted(unmet.values)}` +
          (why === undefined ? '' : `. No such request has this key, because ${why}`),
      );
    }
  }
  return lines;
}

function quoted(values: readonly string[]): string {
  const text = values.map((value) => `'${value}'`).join(', ');
  return text.length > 256 ? `${text.slice(0, 256)}...` : text;
}
