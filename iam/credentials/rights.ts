/**
 * Collects the rights of an identity from the directory. Use a view of `Directory.read` or of a transaction: with others,
 * a change between two reads can hide a Deny that it only moves.
 */
import type { Credential, Limit, NamedPolicy } from '../../auth/credentials.ts';
import {
  foreignNamesOfNamesake,
  foreignNamesOfPerson,
  foreignNamesOfUser,
} from '../../auth/policy/minio/foreign_names.ts';
import { ldapNameKey } from '../../auth/policy/minio/key_values.ts';
import { given } from '../../base/given.ts';
import { arnOf } from '../store/arns.ts';
import type { DirectoryView, KeyHolder } from '../store/directory.ts';
import { findDnGroups } from '../store/dn_groups.ts';
import {
  type ExternalIdentity,
  type Group,
  type KeyTerms,
  type ManagedPolicy,
  type Role,
  type User,
  isOfConfigKey,
} from '../store/entities.ts';
import { defaultDocument } from '../store/policy_versions.ts';
import { cameWithLdap, firstDnGroups, isLocal, readsKeys } from './namesakes.ts';

/** A credential without what proves it. */
export type CredentialRights = Omit<Credential, 'accessKeyId' | 'secretAccessKey' | 'temporary'>;

export const denyAll = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Deny', Action: '*', Resource: '*' }],
});

/** Returns the rights of a key, or undefined if it or its user is disabled. The caller checks `expiresMs`. */
export async function rightsOfKey(
  view: DirectoryView,
  { user, key }: KeyHolder,
): Promise<CredentialRights | undefined> {
  const rights = key.disabled ? undefined : await rightsOfUser(view, user);
  if (rights === undefined || key.terms === undefined) return rights;
  return withTerms({ ...rights, serviceKeyOf: isOfConfigKey(user) ? 'config' : 'user' }, key.terms);
}

/** Returns the rights of a user, or undefined if it is disabled. */
export async function rightsOfUser(view: DirectoryView, user: User): Promise<CredentialRights | undefined> {
  if (user.disabled) return undefined;
  const { accountId, path } = user;
  const [own, ofGroups, boundary, external] = await Promise.all([
    policiesOf(view, user, 'user'),
    Promise.all(
      user.groups.map(async (name) => {
        const group = await view.find({ kind: 'group', accountId, name });
        return group === undefined ? [missing(`group '${name}'`)] : policiesOf(view, group, 'group');
      }),
    ),
    boundaryOf(view, user),
    user.external && rightsOfExternal(view, { accountId, identity: user.external }),
  ]);
  const policies = distinct([...own, ...ofGroups.flat(), ...(external?.policies ?? [])]);
  const context = { ...external?.context, ...principalTags(user.tags) };
  const principal = { kind: 'user' as const, path, ...(user.hasAwsId && { id: user.id }) };
  // MinIO serves its root beside LDAP, so the root's service accounts keep their name.
  const names = external ?? (isOfConfigKey(user) ? undefined : foreignNamesOfUser(accountId, view.naming()));
  const rights = {
    accountId,
    displayName: external?.displayName ?? user.name,
    admin: external?.admin ?? user.admin,
    policy: user.grants,
    ...given({
      email: user.email,
      foreignNames: names?.foreignNames,
      policies: policies.length === 0 ? undefined : policies,
      principal: external?.principal ?? (user.hasAwsId || path !== '/' ? principal : undefined),
      context: Object.keys(context).length === 0 ? undefined : context,
    }),
  };
  return boundary === undefined ? rights : limited(rights, boundary);
}

/** Returns the policies and the boundary of a user, also of a disabled one. */
export async function allPoliciesOf(view: DirectoryView, user: User): Promise<NamedPolicy[]> {
  const { policies = [], limits = [] } = (await rightsOfUser(view, { ...user, disabled: false })) ?? {};
  return [...policies, ...limits.flatMap((limit) => limit.policies)];
}

/** Returns the rights of a session of a role. */
export async function rightsOfRole(
  view: DirectoryView,
  { role, sessionName }: { readonly role: Role; readonly sessionName: string },
): Promise<CredentialRights> {
  const { accountId, name, path, id } = role;
  const [policies, boundary] = await Promise.all([policiesOf(view, role, 'role'), boundaryOf(view, role)]);
  return {
    ...{ accountId, displayName: name, admin: false, policy: [], policies },
    ...(boundary && { limits: [boundary] }),
    principal: { kind: 'role', name, path, id, sessionName },
    context: principalTags(role.tags),
  };
}

/** Returns the rights of a person who signed in through a provider. */
export async function rightsOfExternal(
  view: DirectoryView,
  { accountId, identity }: { readonly accountId: string; readonly identity: ExternalIdentity },
): Promise<CredentialRights> {
  const whole = await view.wholeIdentity(identity);
  const { provider, subject, displayName, admin, context } = whole ?? identity;
  let isWhole = true;
  const lost = (what: string): NamedPolicy[] => {
    isWhole = false;
    return [{ source: `${missing(what).source} (the person must sign in again)`, rights: denyAll }];
  };
  // A DN may have got its first policy since the login.
  const ofDns = await findDnGroups(view, { accountId, context });
  const found = await Promise.all([
    ...ofDns
      .filter(({ name }) => !identity.groups.includes(name))
      .map((group) => policiesOf(view, group, 'group')),
    ...identity.policies.map(async (name) => {
      const policy = await view.findPolicy(accountId, name);
      return policy === undefined ? lost(`policy '${name}'`) : [namedPolicy(policy)];
    }),
    ...identity.groups.map(async (name) => {
      const group = await view.find({ kind: 'group', accountId, name });
      return group === undefined ? lost(`group '${name}'`) : policiesOf(view, group, 'group');
    }),
  ]);
  const policies = whole === undefined ? lost('the list of groups of this login') : distinct(found.flat());
  const name = context['ldap:username']?.[0];
  const isNamesake = name !== undefined && (await isNameOfUser(view, { accountId, name, ofDns }));
  return {
    ...{ accountId, displayName, policy: [], policies, context },
    ...(isNamesake ? foreignNamesOfNamesake(view.naming()) : foreignNamesOfPerson(context, view.naming())),
    // No Deny binds an administrator at the admin listener.
    admin: admin && isWhole,
    principal: { kind: 'external', provider, subject },
  };
}

/** A disabled user counts too, so that locking somebody out gives their folder to nobody. */
async function isNameOfUser(
  view: DirectoryView,
  {
    accountId,
    name,
    ofDns,
  }: { readonly accountId: string; readonly name: string; readonly ofDns: readonly Group[] },
): Promise<boolean> {
  const user = (await view.usersNamed(name)).find((one) => one.accountId === accountId && isLocal(one));
  if (user === undefined || cameWithLdap(user, ofDns)) return false;
  // Without MinIO's settings, the two can only meet in `ldap:username`.
  const canMeet =
    view.naming().ldap?.isMinio === true || readsKeys(await allPoliciesOf(view, user), [ldapNameKey]);
  return canMeet && !cameWithLdap(user, await firstDnGroups(view, accountId));
}

/** Returns the user that a credential acts as. Roles, people of a provider and keys of the config have none. */
export async function ownUser(view: DirectoryView, credential: Credential): Promise<User | undefined> {
  const { accessKeyId, accountId, displayName: name, principal, temporary } = credential;
  if (temporary === undefined) return view.userOfKey(accessKeyId);
  if (principal !== undefined && principal.kind !== 'user') return undefined;
  return view.find({ kind: 'user', accountId, name });
}

/** Returns the default version of a managed policy. */
export function namedPolicy(policy: ManagedPolicy): NamedPolicy & { readonly rights: string } {
  return { source: arnOf('policy', policy), rights: defaultDocument(policy) ?? denyAll };
}

/** Adds a limit. The admin listener knows no limits, and could lift them, so the result is no administrator. */
export function limited(rights: CredentialRights, limit: Limit): CredentialRights {
  const isOfAdmin = rights.admin || rights.isOfAdmin === true;
  return { ...rights, admin: false, isOfAdmin, limits: [...(rights.limits ?? []), limit] };
}

function withTerms(rights: CredentialRights, { expiresMs, policy }: KeyTerms): CredentialRights {
  const expiring = { ...rights, ...given({ expiresMs }) };
  if (policy === undefined) return expiring;
  return limited(expiring, { kind: 'key', policies: [{ source: 'policy of the key', rights: policy }] });
}

async function policiesOf(view: DirectoryView, holder: Group, kind: string): Promise<NamedPolicy[]> {
  // Merely leaving its policies out would lift each Deny among them.
  if (holder.disabled === true)
    return [{ source: `${kind} '${holder.name}', which is disabled`, rights: denyAll }];
  return [
    ...holder.inlinePolicies.map(({ name, document }) => ({
      source: `inline policy '${name}' of ${kind} '${holder.name}'`,
      rights: document,
    })),
    ...(await Promise.all(holder.attachedPolicies.map((arn) => managedPolicy(view, holder.accountId, arn)))),
  ];
}

async function boundaryOf(
  view: DirectoryView,
  { accountId, boundary }: User | Role,
): Promise<Limit | undefined> {
  if (boundary === undefined) return undefined;
  return { kind: 'boundary', policies: [await managedPolicy(view, accountId, boundary)] };
}

async function managedPolicy(view: DirectoryView, accountId: string, arn: string): Promise<NamedPolicy> {
  const policy = await view.findPolicy(accountId, arn);
  return policy === undefined ? missing(arn) : namedPolicy(policy);
}

/** Stands for a policy or group that can't be found. It may have had a Deny, so everything is denied. */
function missing(source: string): NamedPolicy {
  return { source: `${source}, which doesn't exist`, rights: denyAll };
}

function distinct(policies: readonly NamedPolicy[]): NamedPolicy[] {
  return [...new Map(policies.map((policy) => [policy.source, policy])).values()];
}

/** Returns tags as the values of `aws:PrincipalTag`. */
export function principalTags(tags: User['tags']): Record<string, readonly string[]> {
  return Object.fromEntries(tagValues('aws:principaltag/', tags));
}

/** Returns tags as the values of condition keys with a prefix. */
function tagValues(prefix: string, tags: User['tags']): [string, string[]][] {
  const byName = Map.groupBy(tags, ({ key }) => prefix + key.toLowerCase());
  return [...byName].map(([name, same]) => [name, same.map(({ value }) => value)]);
}
