import { documentWarnings, type PolicyUse, type SignInFacts } from '../../auth/policy/warnings.ts';
import { below } from '../../base/text/declaration_problems.ts';
import type { Declaration } from './declaration.ts';

const maxWarnings = 100;

/** Returns the warnings about all declared policies, also those that the store has already. */
export function declaredPolicyWarnings(declaration: Declaration, signIn: SignInFacts | undefined): string[] {
  const warnings = documentsOf(declaration)
    .flatMap(([place, text, use = { kind: 'identity' }]) =>
      text === undefined ? [] : documentWarnings(text, { ...use, signIn }).map((one) => `${place}: ${one}`),
    )
    .take(maxWarnings + 1)
    .toArray();
  return warnings.length > maxWarnings
    ? warnings.with(maxWarnings, `only the first ${maxWarnings} warnings about policies are shown`)
    : warnings;
}

function* documentsOf(
  declaration: Declaration,
): Generator<readonly [place: string, text: string | undefined, use?: PolicyUse]> {
  const { buckets = {}, policies = {}, groups = {}, roles = {}, users = {} } = declaration;
  for (const [bucket, { policy }] of Object.entries(buckets))
    yield [below('buckets', bucket, 'policy'), policy, { kind: 'bucket', bucket }];
  for (const [name, { document }] of Object.entries(policies))
    yield [below('policies', name, 'document'), document];
  for (const [name, role] of Object.entries(roles))
    yield [below('roles', name, 'trust_policy'), role.trust_policy, { kind: 'trust' }];
  for (const [list, holders] of Object.entries<typeof groups>({ groups, roles, users })) {
    for (const [name, holder] of Object.entries(holders)) {
      yield [below(list, name, 'policy'), holder.policy];
      for (const [inline, text] of Object.entries(holder.inline_policies ?? {}))
        yield [below(list, name, 'inline_policies', inline), text];
    }
  }
  for (const [name, { keys }] of Object.entries(users))
    for (const [at, { policy }] of keys.entries()) yield [below('users', name, 'keys', at, 'policy'), policy];
}
