import type { Credential } from '../credentials.ts';
import { PolicyError } from '../errors.ts';

/** The caller, as policies name it. */
export type Principal = PrincipalName & { readonly foreignNames?: Credential['foreignNames'] };

type PrincipalName =
  | { readonly kind: 'anonymous' }
  | { readonly kind: 'user'; readonly accountId: string; readonly userName: string }
  | {
      readonly kind: 'session';
      readonly accountId: string;
      readonly roleName: string;
      readonly sessionName: string;
    }
  /** A person who signed in through a provider of the config. */
  | { readonly kind: 'external'; readonly accountId: string; readonly arn: string }
  /** The bearer of an OIDC provider's token, who has no credential yet. */
  | { readonly kind: 'federated'; readonly providerArn: string }
  | { readonly kind: 'service'; readonly name: string };

/**
 * How a statement names a principal, weakest match first. `account` means that it names only the account, whose own
 * policies then decide which of its users are allowed. `role` means that it names the role of a session, and `named`
 * the very user or session.
 */
export type PrincipalMatch = 'none' | 'account' | 'everyone' | 'role' | 'named';

/** A member of a `Principal` element. */
export interface WrittenPrincipal {
  /** Such as `AWS` or `Federated`. */
  readonly type: string;
  readonly name: string;
}

/** The compiled `Principal` element of a statement. */
export interface PrincipalSet {
  readonly everyone: boolean;
  readonly written: readonly WrittenPrincipal[];
  match(principal: Principal): PrincipalMatch;
}

const maxPrincipals = 1000;
const iamArn = /^arn:aws:iam::([^:/*?\s]+):(?:root|(user|role)\/(?:[!-~]+\/)?([^/*?:\s]+))$/;
const sessionArn = /^arn:aws:sts::([^:/*?\s]+):assumed-role\/([^/*?:\s]+)\/([^/*?:\s]+)$/;
const externalArn = /^arn:aws:sts::[^:/*?\s]+:federated-user\/[^/*?]+\/[^*?]+$/;
const providerForm = /^(?:arn:aws:iam::[^:/*?\s]+:(?:oidc|saml)-provider\/[^*?\s]+|[a-z0-9-]+\.[a-z0-9.-]+)$/;
const accountIdForm = /^[^:/*?\s]{1,256}$/;

/** Names by the ID of their account. */
type Names = Map<string, Set<string>>;

interface Named {
  readonly accounts: Set<string>;
  readonly users: Names;
  /** In lower case. Unlike users, no two roles ever differed only in case. */
  readonly roles: Names;
  /** `role/session`, with the role in lower case. */
  readonly sessions: Names;
  readonly externals: Set<string>;
  readonly providers: Set<string>;
  readonly services: Set<string>;
}

/**
 * Compiles a `Principal` element.
 * @param options.isTrust whether it is part of a role's trust policy, which alone can name providers.
 * @throws PolicyError
 */
export function compilePrincipals(value: unknown, options: { readonly isTrust: boolean }): PrincipalSet {
  if (value === '*') return everybody;
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw invalid();
  const entries = Object.entries(value);
  if (entries.length === 0) throw invalid();
  const named: Named = {
    accounts: new Set(),
    users: new Map(),
    roles: new Map(),
    sessions: new Map(),
    externals: new Set(),
    providers: new Set(),
    services: new Set(),
  };
  let everyone = false;
  for (const [type, names] of entries) {
    for (const name of namesOf(names)) {
      if (name === '*' && type === 'AWS') everyone = true;
      else if (type === 'AWS') addAws(name, named);
      else if (type === 'CanonicalUser' && accountIdForm.test(name)) named.accounts.add(name);
      else if (type === 'Service' && /^[a-z0-9.-]{3,128}$/.test(name)) named.services.add(name);
      else if (type === 'Federated' && options.isTrust && providerForm.test(name)) named.providers.add(name);
      else throw invalid();
    }
  }
  return {
    everyone,
    written: entries.flatMap(([type, names]) => namesOf(names).map((name) => ({ type, name }))),
    match(principal) {
      const match = matchOf(named, principal);
      return everyone && match !== 'named' ? 'everyone' : match;
    },
  };
}

export const everybody: PrincipalSet = { everyone: true, written: [], match: () => 'everyone' };

function matchOf(named: Named, principal: Principal): PrincipalMatch {
  switch (principal.kind) {
    case 'anonymous':
      return 'none';
    case 'service':
      return named.services.has(principal.name) ? 'named' : 'none';
    case 'federated': {
      // AWS names some providers by their host alone, such as `accounts.google.com`.
      const { providerArn } = principal;
      const host = providerArn.slice(providerArn.indexOf('/') + 1);
      return named.providers.has(providerArn) || named.providers.has(host) ? 'named' : 'none';
    }
    case 'user':
      if (named.users.get(principal.accountId)?.has(principal.userName) === true) return 'named';
      break;
    case 'external':
      if (named.externals.has(principal.arn)) return 'named';
      break;
    case 'session': {
      const { accountId, sessionName } = principal;
      const role = principal.roleName.toLowerCase();
      if (named.sessions.get(accountId)?.has(`${role}/${sessionName}`) === true) return 'named';
      if (named.roles.get(accountId)?.has(role) === true) return 'role';
    }
  }
  return named.accounts.has(principal.accountId) ? 'account' : 'none';
}

function namesOf(names: unknown): string[] {
  const list: unknown[] = Array.isArray(names) ? names : [names];
  if (list.length === 0 || list.length > maxPrincipals || !list.every((name) => typeof name === 'string')) {
    throw invalid();
  }
  return list;
}

function addAws(text: string, named: Named): void {
  const add = (names: Names, accountId: string, name: string): void =>
    void names.set(accountId, (names.get(accountId) ?? new Set<string>()).add(name));
  const [, account, kind, name = ''] = iamArn.exec(text) ?? [];
  const [, sessionAccount, role = '', session = ''] = sessionArn.exec(text) ?? [];
  if (accountIdForm.test(text)) named.accounts.add(text);
  else if (externalArn.test(text)) named.externals.add(text);
  else if (sessionAccount !== undefined)
    add(named.sessions, sessionAccount, `${role.toLowerCase()}/${session}`);
  else if (account === undefined) throw invalid();
  else if (kind === 'user') add(named.users, account, name);
  else if (kind === 'role') add(named.roles, account, name.toLowerCase());
  else named.accounts.add(account);
}

function invalid(): PolicyError {
  return new PolicyError('Invalid principal in policy');
}
