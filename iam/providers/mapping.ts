/** Maps what a provider says about a person to rights. */
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { visibleLine } from '../../base/text/visible_text.ts';
import { arnOf } from '../store/arns.ts';
import { awsAccount, awsPolicies } from '../store/aws_policies.ts';
import { isSameName } from '../store/checks.ts';
import type { DirectoryView } from '../store/directory.ts';
import type { ExternalIdentity } from '../store/entities.ts';
import { findRuleName, type RuleName } from '../store/rule_names.ts';
import { ProviderError } from './errors.ts';
import type { Claims, VerifiedToken } from './issuer.ts';
import type { MappedRights, OidcOptions } from './options.ts';
import { lookupsAtOnce, namesInRules } from './rules.ts';

/** Names of policies and groups that one login may have looked up. */
const maxLookups = 5000;
/** Policies, and groups, that a person may have here. Gateways read them every few seconds. */
const maxNames = 500;

/** A person with the rights that the config gives, which may name policies and groups that don't exist. */
export interface Mapped extends Omit<ExternalIdentity, keyof MappedRights> {
  readonly accountId: string;
  readonly rights: readonly MappedRights[];
  /** The names in `rights` that come from rules. Unlike those from claims, they must exist. */
  readonly required: readonly RuleName[];
  /** Says what the rules were compared with, for a person who gets nothing. */
  readonly evidence: string;
}

/** Returns the values of a claim as text. Names can contain dots themselves, as in `kubernetes.io.namespace`. */
function claimValues(claims: Claims, path: string): string[] {
  // At many providers, people can enter any address.
  if (path === 'email' && [false, 'false'].includes(claims['email_verified'] as string)) return [];
  return [valueAt(claims, path)]
    .flat()
    .filter((value) => ['string', 'number', 'boolean'].includes(typeof value) && value !== '')
    .map(String);
}

export function valueAt(value: unknown, path: string): unknown {
  if (typeof value !== 'object' || value === null) return undefined;
  const fields = value as Claims;
  if (Object.hasOwn(fields, path)) return fields[path];
  for (const { index } of path.matchAll(/\./g)) {
    const name = path.slice(0, index);
    const inner = Object.hasOwn(fields, name) ? valueAt(fields[name], path.slice(index + 1)) : undefined;
    if (inner !== undefined) return inner;
  }
  return undefined;
}

/** Returns the values of the condition keys `jwt:*`. */
export function tokenContext(token: VerifiedToken, names: readonly string[]): Record<string, string[]> {
  const chosen = names.map((name) => [`jwt:${name.toLowerCase()}`, claimValues(token.claims, name)] as const);
  return {
    ...Object.fromEntries(chosen.filter(([, values]) => values.length > 0)),
    'jwt:sub': [token.subject],
    'jwt:iss': [token.issuer],
    'jwt:aud': [token.audience],
  };
}

export function mapToken(token: VerifiedToken, options: OidcOptions): Mapped {
  const { rules, nameClaim, policyClaim, groupsClaim } = options;
  const values = (claim: string | undefined): string[] =>
    claim === undefined ? [] : claimValues(token.claims, claim);
  const matches = (pattern: string, value: string): boolean =>
    pattern.endsWith('*') ? value.startsWith(pattern.slice(0, -1)) : value === pattern;
  const claimed = {
    // MinIO's claim is a list, or one text with commas.
    policies: values(policyClaim).flatMap((names) => names.split(',').map((name) => name.trim())),
    // Keycloak writes groups as paths.
    groups: values(groupsClaim).map((name) => name.replace(/^\//, '')),
    admin: false,
  };
  const matching = rules.filter(({ claim, value }) => values(claim).some((one) => matches(value, one)));
  const used = new Set(
    [...rules.map(({ claim }) => claim), policyClaim, groupsClaim].filter((one) => one !== undefined),
  );
  return {
    accountId: options.accountId,
    provider: options.name,
    subject: token.subject,
    displayName: [nameClaim, 'preferred_username', 'email'].flatMap(values)[0] ?? token.subject,
    context: tokenContext(token, options.contextClaims),
    rights: [...matching, claimed],
    required: namesInRules(options, matching),
    evidence: [...used].map((claim) => `claim '${claim}': ${listed(values(claim))}`).join('; '),
  };
}

export function listed(values: readonly string[]): string {
  return values.length === 0 ? 'none' : values.map((value) => `'${value}'`).join(', ');
}

/** Drops the names from claims that don't exist. People are in many groups that mean nothing here. */
export async function identityOf(
  mapped: Mapped,
  directory: Pick<DirectoryView, 'find' | 'findPolicy'>,
): Promise<ExternalIdentity> {
  const { accountId, provider, subject, context, rights } = mapped;
  const displayName = visibleLine(mapped.displayName).slice(0, 128).toWellFormed();
  const existing = async (field: 'policies' | 'groups', kind: RuleName['kind']): Promise<string[]> => {
    const atMost = (max: number, names: string[]): string[] => {
      if (names.length <= max) return names;
      throw new ProviderError('NoRights', `'${displayName}' has more than ${max} ${field}`);
    };
    const required = new Set(mapped.required.flatMap((one) => (one.kind === kind ? one.name : [])));
    const kept = await mapConcurrently(
      atMost(maxLookups, namesOf(mapped, field)),
      lookupsAtOnce,
      async (name) => {
        const found = await findRuleName(directory, { kind, accountId, name });
        if (found === undefined) return required.has(name) ? [name] : [];
        // After a deletion, the bare name would mean AWS's policy, which may allow more.
        const hidesAws =
          kind === 'policy' &&
          found.accountId !== awsAccount &&
          awsPolicies.some((one) => isSameName(one.name, name));
        return [hidesAws ? arnOf(kind, found) : name];
      },
    );
    return atMost(maxNames, kept.flat());
  };
  const policies = await existing('policies', 'policy');
  const groups = await existing('groups', 'group');
  return {
    provider,
    subject,
    displayName,
    admin: rights.some((one) => one.admin),
    policies,
    groups,
    context,
  };
}

/** @throws ProviderError NoRights, with what an operator needs to correct the config */
export function requireRights(identity: ExternalIdentity, mapped: Mapped): void {
  if (identity.admin || identity.policies.length + identity.groups.length > 0) return;
  const missing = [...namesOf(mapped, 'policies'), ...namesOf(mapped, 'groups')];
  const reason =
    missing.length > 0
      ? `the account has no policy or group named ${listed(missing)}`
      : `no rule of '${mapped.provider}' in the config matches${mapped.evidence === '' ? '' : ` (${mapped.evidence})`}`;
  const message = `'${identity.displayName}' is signed in, but has no rights here: ${visibleLine(reason).slice(0, 600).toWellFormed()}`;
  throw new ProviderError('NoRights', message);
}

/** Returns the names in the policy claim that `identityOf` has dropped. */
export function skippedPolicies({ policies }: ExternalIdentity, mapped: Mapped): string[] {
  const bare = (name: string): string => name.slice(name.lastIndexOf('/') + 1).toLowerCase();
  const kept = new Set(policies.map(bare));
  return namesOf(mapped, 'policies').filter((name) => !kept.has(bare(name)));
}

function namesOf({ rights }: Mapped, kind: 'policies' | 'groups'): string[] {
  return [...new Set(rights.flatMap((one) => one[kind]))];
}
