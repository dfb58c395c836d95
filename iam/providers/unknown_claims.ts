/** A claim that a login lacks is unknown, not empty, if the console gets it from outside the ID token. */
import { isDeepStrictEqual } from 'node:util';
import { arnOf } from '../store/arns.ts';
import type { DirectoryView } from '../store/directory.ts';
import { hasOwnDeny } from '../store/documents.ts';
import type { ExternalIdentity, Group, ManagedPolicy } from '../store/entities.ts';
import { findRuleName } from '../store/rule_names.ts';
import { ProviderError } from './errors.ts';
import type { Claims } from './issuer.ts';
import { valueAt } from './mapping.ts';
import type { OidcOptions } from './options.ts';
import { namesInRules } from './rules.ts';

/** Keycloak's claims with roles. By default they are only in the access token. */
export const roleClaims = ['realm_access', 'resource_access'];
/** The entry of an identity's context with the claims that only the userinfo endpoint gave. */
export const userinfoKey = '#userinfo';
/** The entry with those that only the access token gave. */
export const accessTokenKey = '#access-token';
/** No policy can have this name, and keys with a missing policy are denied everything. */
const unknownPolicy = '(unknown at the last login)';

export type ClaimsView = Pick<DirectoryView, 'find' | 'findPolicy' | 'list'>;

export interface Gaps {
  readonly options: OidcOptions;
  readonly unknown: readonly string[];
  /** The identity that the person's lasting keys have. */
  readonly held: ExternalIdentity | undefined;
}

/** Returns the claims that the settings use and a token lacks. */
export function absentClaims(claims: Claims, options: OidcOptions): string[] {
  const { rules, policyClaim, groupsClaim, contextClaims } = options;
  return [...new Set([...rules.map(({ claim }) => claim), policyClaim, groupsClaim, ...contextClaims])]
    .filter((path) => path !== undefined)
    .filter((path) => valueAt(claims, path) === undefined);
}

/** Returns those of them that the access token may have. */
export function unknownRoles(claims: Claims, options: OidcOptions): string[] {
  // Keycloak marks its access tokens so.
  if (claims['typ'] === 'Bearer') return [];
  const absent = roleClaims.filter((name) => !(name in claims));
  return absentClaims(claims, options).filter((path) => absent.includes(path.split('.')[0] ?? ''));
}

/** Returns the error for the login if an unknown claim could give a Deny that the identity lacks. */
export async function refusalOfLostDeny(
  identity: ExternalIdentity,
  { options, unknown }: Gaps,
  view: ClaimsView,
): Promise<ProviderError | undefined> {
  const { accountId } = options;
  const mayDeny = async (entity: Group | ManagedPolicy | undefined): Promise<boolean> => {
    if (entity === undefined) return true;
    if ('versions' in entity) {
      const names = [entity.name, arnOf('policy', entity)];
      return !identity.policies.some((name) => names.includes(name)) && hasOwnDeny('policy', entity);
    }
    if (identity.groups.includes(entity.name)) return false;
    for (const arn of entity.attachedPolicies)
      if (await mayDeny(await view.findPolicy(accountId, arn))) return true;
    return hasOwnDeny('group', entity);
  };
  async function* givenBy(claim: string): AsyncGenerator<Group | ManagedPolicy | undefined> {
    const rules = options.rules.filter((rule) => rule.claim === claim);
    for (const name of namesInRules(options, rules)) yield await findRuleName(view, name);
    if (claim === options.policyClaim) yield* view.list('policy', { accountId });
    if (claim === options.groupsClaim) yield* view.list('group', { accountId });
  }
  for (const claim of unknown) {
    for await (const entity of givenBy(claim)) {
      if (!(await mayDeny(entity))) continue;
      return new ProviderError(
        'NoRights',
        `the token of '${identity.displayName}' lacks the claim '${claim}', which can lead to a Deny; let the provider put it into the ID token (in Keycloak, turn on "Add to ID token" in its mapper)`,
      );
    }
  }
  return undefined;
}

/** Returns the identity for the person's lasting keys. They keep what unknown claims from outside the ID token gave them. */
export function forLastingKeys(
  identity: ExternalIdentity,
  { options, unknown: lacking, held }: Gaps,
): ExternalIdentity {
  if (held === undefined) return identity;
  const sources = [userinfoKey, accessTokenKey];
  // A claim that was in the ID token is gone because the person has lost its last value.
  const unknown = lacking.filter((claim) =>
    sources.some((key) => held.context[key]?.includes(claim) === true),
  );
  const rules = options.rules.filter(({ claim }) => unknown.includes(claim));
  const merged = (field: 'policies' | 'groups', claim = ''): string[] => {
    const named = rules.flatMap((rule) => rule[field]);
    // `identityOf` may have replaced a name by its ARN.
    const stays = (name: string): boolean =>
      identity[field].includes(name) ||
      unknown.includes(claim) ||
      named.some((one) => name === one || name.endsWith(`/${one}`));
    return [...new Set([...held[field].filter(stays), ...identity[field]])];
  };
  const keys = [...sources, ...unknown.map((claim) => `jwt:${claim.toLowerCase()}`)];
  const context = Object.entries(held.context).filter(([key]) => keys.includes(key));
  return {
    ...identity,
    admin: identity.admin || (held.admin && rules.some(({ admin }) => admin)),
    policies: merged('policies', options.policyClaim),
    groups: merged('groups', options.groupsClaim),
    context: { ...Object.fromEntries(context), ...identity.context },
  };
}

/**
 * Returns an identity that suspends the person's lasting keys, if a refused login shows that their rights are outdated.
 * They can't get the new rights, because those may lack a Deny.
 */
export function afterRefusal(identity: ExternalIdentity, gaps: Gaps): ExternalIdentity | undefined {
  const { held, options } = gaps;
  const rightsOf = ({ admin, policies, groups, context }: ExternalIdentity): unknown[] => [
    admin,
    policies,
    groups,
    options.contextClaims.map((claim) => new Set(context[`jwt:${claim.toLowerCase()}`])),
  ];
  if (held === undefined || isDeepStrictEqual(rightsOf(held), rightsOf(forLastingKeys(identity, gaps))))
    return undefined;
  return { ...held, admin: false, policies: [...new Set([...held.policies, unknownPolicy])] };
}

/** Returns whether an unknown claim could give the person rights. */
export function mayHaveMore({ options, unknown }: Gaps): boolean {
  return absentClaims({}, { ...options, contextClaims: [] }).some((claim) => unknown.includes(claim));
}
