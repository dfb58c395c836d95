/** Which users and groups have which policies. */
import { z } from 'zod';
import { refuseProtectedUser } from '../../../iam/api/escalation.ts';
import { builtInPolicies } from '../../../auth/policy/minio/documents.ts';
import { storeBuiltIn } from '../../../iam/minio/built_in.ts';
import type { DirectoryChange } from '../../../iam/store/directory.ts';
import { nameOf, type Group } from '../../../iam/store/entities.ts';
import { invalidArgument, type MinioCall } from '../call.ts';
import { badRequest, unsupported } from '../refusals.ts';
import type { MinioRoute } from '../route.ts';
import { inTransaction, noSuch, policyNames, Scope, timeOf, unlessEmpty } from './entities.ts';
import { refuseConfigKey } from './key_owners.ts';
import { findPolicy, policyArnOf } from './policies.ts';
import { storedName } from './stored_names.ts';
import { groupOfDn, isDn } from '../../../iam/store/dn_groups.ts';

const maxPolicies = 100;
const association = z.strictObject({
  policies: z.array(z.string()).min(1).max(maxPolicies),
  user: z.string().optional(),
  group: z.string().optional(),
});
const attaching = ['AttachUserPolicy', 'AttachGroupPolicy'];
const detaching = ['DetachUserPolicy', 'DetachGroupPolicy'];

export const attachmentRoutes: readonly MinioRoute[] = [
  ...(['builtin', 'ldap'] as const).flatMap((provider) =>
    (['attach', 'detach'] as const).map((verb): MinioRoute => ({
      method: 'POST',
      path: `idp/${provider}/policy/${verb}`,
      action: 'admin:UpdatePolicyAssociation',
      needs: verb === 'attach' ? attaching : detaching,
      body: 'sealed',
      sealsAnswer: true,
      handle: (call) => associate(call, { verb, isOfDn: provider === 'ldap' }),
    })),
  ),
  {
    method: 'PUT',
    path: 'set-user-or-group-policy',
    action: 'admin:AttachUserOrGroupPolicy',
    needs: [...attaching, ...detaching],
    handle: setPolicies,
  },
  {
    method: 'GET',
    path: 'idp/builtin/policy-entities',
    action: 'admin:ListUserPolicies',
    needs: ['GetAccountAuthorizationDetails'],
    sealsAnswer: true,
    handle: listEntities,
  },
];

interface Edit {
  readonly kind: 'user' | 'group';
  readonly name: string;
  /** `set` also detaches all others. */
  readonly verb: 'attach' | 'detach' | 'set';
  readonly policies: readonly string[];
  /** Whether the name is a DN of the LDAP server. */
  readonly isOfDn: boolean;
}

async function associate(call: MinioCall, { verb, isOfDn }: Pick<Edit, 'verb' | 'isOfDn'>): Promise<object> {
  const { policies, user = '', group = '' } = call.json(association);
  if ((user === '') === (group === '')) throw invalidArgument('Name either a user or a group');
  const changed = await edit(call, {
    kind: user === '' ? 'group' : 'user',
    name: user || group,
    isOfDn,
    verb,
    policies,
  });
  if (changed.length === 0)
    throw badRequest(
      'XMinioAdminPolicyChangeAlreadyApplied',
      'The specified policy change is already in effect',
    );
  return {
    [verb === 'attach' ? 'policiesAttached' : 'policiesDetached']: changed,
    updatedAt: timeOf(call.nowMs),
  };
}

async function setPolicies(call: MinioCall): Promise<void> {
  const list = call.query.get('policyName');
  const policies = list
    ?.split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
  if (policies === undefined || policies.length > maxPolicies)
    throw invalidArgument('The parameter policyName is missing or too long');
  const kind = call.query.get('isGroup') === 'true' ? 'group' : 'user';
  const name = call.parameter('userOrGroup');
  await edit(call, { kind, name, verb: 'set', policies, isOfDn: hasDirectory(call) && isDn(name) });
}

function hasDirectory({ options }: MinioCall): boolean {
  return options.signIn?.().hasMinioDirectory === true;
}

/** Returns the user or group that holds the policies. */
async function holderOf(call: MinioCall, { kind, name, isOfDn }: Edit): Promise<Pick<Edit, 'kind' | 'name'>> {
  if (!isOfDn) return { kind, name: kind === 'user' ? name : await storedName(call, { kind, name }) };
  if (!hasDirectory(call)) throw unsupported('This needs MINIO_IDENTITY_LDAP_*, or minio = true in [ldap]');
  if (!isDn(name)) throw invalidArgument('Give the whole DN');
  return { kind: 'group', name: groupOfDn(kind, name) };
}

/** Returns those of the named policies that it has attached or detached. */
async function edit(call: MinioCall, asked: Edit): Promise<string[]> {
  const { verb, policies, isOfDn } = asked;
  const { kind, name } = await holderOf(call, asked);
  const word = kind === 'user' ? 'User' : 'Group';
  const result = await inTransaction(call, async ({ scope, change, iam }) => {
    let entity = await scope.find({ kind, name });
    const held = entity?.attachedPolicies ?? [];
    const heldNames = policyNames({ attachedPolicies: held });
    const arns = new Map<string, { policy: string; stored: string }>();
    for (const policy of policies) {
      // Holding a renamed policy must not hide a new one that has its old name.
      const prefersHeld = verb === 'detach' || builtInPolicies.has(policy);
      const stored = await storedName(call, {
        kind: 'policy',
        name: policy,
        held: prefersHeld ? heldNames : [],
        scope,
      });
      arns.set(await policyArnOf(scope, stored), { policy, stored });
    }
    const attached = verb === 'detach' ? [] : [...arns.keys()];
    const detached: string[] = {
      attach: [],
      detach: [...arns.keys()],
      set: held.filter((arn) => !arns.has(arn)),
    }[verb];
    for (const policyArn of attached)
      scope.authorize({ kind, name, entity, policyArn }, [`Attach${word}Policy`]);
    for (const policyArn of detached)
      scope.authorize({ kind, name, entity, policyArn }, [`Detach${word}Policy`]);
    if (attached.length + detached.length === 0)
      scope.authorize({ kind, name, entity }, [`Detach${word}Policy`]);
    if (entity === undefined && isOfDn) {
      if (attached.length === 0) return [];
      entity = await change.create({ kind: 'group', accountId: iam.accountId, name }, {});
    }
    if (entity === undefined) throw noSuch(kind);
    if ('keys' in entity) refuseProtectedUser(iam.credential, { user: entity, action: 'AttachUserPolicy' });
    if ('keys' in entity && verb !== 'detach') refuseConfigKey(call, entity);
    if (verb !== 'detach')
      for (const { stored } of arns.values()) await requireStored(scope, { change, name: stored });
    const attachedPolicies = [...new Set([...held, ...attached])].filter((arn) => !detached.includes(arn));
    await change.update(nameOf(kind, entity), () => ({ attachedPolicies }));
    return [...arns].flatMap(([arn, { policy }]) =>
      held.includes(arn) === attachedPolicies.includes(arn) ? [] : [policy],
    );
  });
  call.subject = { [kind]: name, policies };
  return result;
}

async function requireStored(
  scope: Scope,
  { change, name }: { readonly change: DirectoryChange; readonly name: string },
): Promise<void> {
  if ((await findPolicy(scope, name)) !== undefined) return;
  if (!builtInPolicies.has(name)) throw noSuch('policy');
  await storeBuiltIn(change, { accountId: scope.iam.accountId, name });
  // A policy in another case may have the name.
  if ((await findPolicy(scope, name)) === undefined) throw noSuch('policy');
}

/** Without a question, it answers for all policies. */
async function listEntities(call: MinioCall): Promise<object> {
  const scope = new Scope(call.iam());
  const askedFor = async (kind: 'group' | 'policy'): Promise<Set<string>> =>
    new Set(await Array.fromAsync(call.query.all(kind), (name) => storedName(call, { kind, name, scope })));
  const askedUsers = new Set(call.query.all('user'));
  const [askedGroups, askedPolicies] = [await askedFor('group'), await askedFor('policy')];
  const isAll = [askedUsers, askedGroups, askedPolicies].every((asked) => asked.size === 0);
  const holders = new Map<string, Record<'users' | 'groups', string[]>>();
  const note = (holder: Group, sort: 'users' | 'groups'): string[] => {
    const policies = policyNames(holder);
    for (const policy of policies.filter((name) => isAll || askedPolicies.has(name))) {
      const lists = holders.get(policy) ?? { users: [], groups: [] };
      holders.set(policy, lists);
      lists[sort].push(holder.name);
    }
    return policies;
  };
  const ofGroups = new Map<string, string[]>();
  for await (const group of scope.list('group')) ofGroups.set(group.name, note(group, 'groups'));
  const mappingsOf = (groups: Iterable<string>): readonly object[] | undefined =>
    unlessEmpty(
      [...groups]
        .map((group) => ({ group, policies: ofGroups.get(group) ?? [] }))
        .filter(({ policies }) => policies.length > 0),
    );
  const userMappings = [];
  for await (const user of scope.list('user')) {
    const policies = unlessEmpty(note(user, 'users')) ?? null;
    const memberOfMappings = mappingsOf(user.groups);
    if (askedUsers.has(user.name) && (policies ?? memberOfMappings) !== undefined)
      userMappings.push({ user: user.name, policies, memberOfMappings });
  }
  const policyMappings = [...holders]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([policy, { users, groups }]) => ({
      policy,
      users: unlessEmpty(users) ?? null,
      groups: unlessEmpty(groups) ?? null,
    }));
  return {
    timestamp: timeOf(call.nowMs),
    userMappings: unlessEmpty(userMappings),
    groupMappings: mappingsOf(askedGroups),
    policyMappings: unlessEmpty(policyMappings),
  };
}
