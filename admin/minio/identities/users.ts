/** A user of MinIO is a user of IAM that has a key with the user's name as its ID. */
import { z } from 'zod';
import { isOwnUser, refuseProtectedUser, refuseWidening } from '../../../iam/api/escalation.ts';
import { ownUser } from '../../../iam/credentials/rights.ts';
import { ownKeysPolicy } from '../../../iam/minio/own_keys.ts';
import type { DirectoryChange } from '../../../iam/store/directory.ts';
import { isOfConfigKey, nameOf, type User } from '../../../iam/store/entities.ts';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import { invalidArgument, type MinioCall } from '../call.ts';
import type { MinioRoute } from '../route.ts';
import { checkPair, requireFreeId } from './chosen_keys.ts';
import {
  actionsToEmpty,
  asksToDisable,
  inTransaction,
  policyNames,
  Scope,
  statusOf,
  timeOf,
  unlessEmpty,
} from './entities.ts';
import { configKeyOf, refuseConfigKey } from './key_owners.ts';

const newUser = z.strictObject({
  secretKey: z.string(),
  status: z.enum(['enabled', 'disabled']).default('enabled'),
  policy: z.literal('', 'attach policies with a call of their own').optional(),
});

/** IAM can't disable a user. The nearest is to disable all its keys. */
const switching = ['UpdateUser', 'UpdateAccessKey'];

export const userRoutes: readonly MinioRoute[] = [
  {
    method: 'PUT',
    path: 'add-user',
    action: 'admin:CreateUser',
    needs: ['CreateAccessKey'],
    body: 'sealed',
    handle: addUser,
  },
  { method: 'GET', path: 'user-info', action: 'admin:GetUser', needs: 'nothing', handle: userInfo },
  {
    method: 'GET',
    path: 'list-users',
    action: 'admin:ListUsers',
    needs: ['ListUsers'],
    sealsAnswer: true,
    handle: listUsers,
  },
  // MinIO wants this action for disabling too.
  {
    method: 'PUT',
    path: 'set-user-status',
    action: 'admin:EnableUser',
    needs: ['UpdateUser'],
    handle: setStatus,
  },
  {
    method: 'DELETE',
    path: 'remove-user',
    action: 'admin:DeleteUser',
    needs: ['DeleteUser'],
    handle: removeUser,
  },
];

async function addUser(call: MinioCall): Promise<void> {
  const name = call.parameter('accessKey');
  const { secretKey, status } = call.json(newUser);
  const disabled = status === 'disabled';
  const pair = { accessKeyId: name, secretAccessKey: secretKey };
  await inTransaction(call, async ({ scope, change, iam }) => {
    const user = await scope.find({ kind: 'user', name });
    const named = { kind: 'user', name, entity: user } as const;
    scope.authorize(
      named,
      user === undefined
        ? ['CreateUser', 'CreateAccessKey', 'PutUserPolicy']
        : ['CreateAccessKey', 'DeleteAccessKey'],
    );
    checkPair(call, pair);
    const old = user?.keys.find(({ accessKeyId }) => accessKeyId === name);
    if (old === undefined) await requireFreeId(call, { scope, id: name });
    if (user === undefined) {
      const fields = {
        disabled,
        keys: [change.makeKey(pair).key],
        inlinePolicies: [ownKeysPolicy({ mayCreate: true })],
      };
      await change.create({ kind: 'user', accountId: iam.accountId, name }, fields);
      return;
    }
    if (isOfConfigKey(user))
      throw invalidArgument('This user holds the service accounts of a former root user; remove it first');
    if (user.disabled !== disabled) scope.authorize(named, switching);
    if (old?.disabled === true) scope.authorize(named, ['UpdateAccessKey']);
    refuseProtectedUser(iam.credential, { user, action: 'CreateAccessKey' });
    refuseWidening(iam.credential, user);
    if (disabled) refuseSelf(scope, user);
    await change.update(nameOf('user', user), () => ({ disabled, keys: withSecret(user, { change, pair }) }));
  });
  call.subject = { user: name };
}

/** An unchanged secret leaves the key as it is, so that a script that runs again ends no session. */
function withSecret(
  user: User,
  { change, pair }: { readonly change: DirectoryChange; readonly pair: NewKey },
): User['keys'] {
  const old = user.keys.find(({ accessKeyId }) => accessKeyId === pair.accessKeyId);
  const made = change.makeKey(pair).key;
  if (old === undefined) return [...user.keys, made];
  const { sealedSecret } = change.hasSecret(old, pair.secretAccessKey) ? old : made;
  return user.keys.map((key) => (key === old ? { ...old, sealedSecret, disabled: false } : key));
}

async function userInfo(call: MinioCall): Promise<object> {
  const name = call.parameter('accessKey');
  const scope = new Scope(call.iam());
  const actions = ['GetUser', 'ListAttachedUserPolicies', 'ListGroupsForUser'];
  const own = await ownUser(scope.view, call.credential);
  if (own?.name !== name) {
    const user = await scope.get({ kind: 'user', name }, actions);
    refuseConfigKey(call, user);
    return describe(user);
  }
  new Scope(scope.iam.withOwnAccess()).authorize({ kind: 'user', name, entity: own }, actions);
  return describe(own);
}

async function listUsers(call: MinioCall): Promise<object> {
  const users = new Map<string, object>();
  for await (const user of new Scope(call.iam()).list('user'))
    if (configKeyOf(call, user) === undefined) users.set(user.name, describe(user));
  return Object.fromEntries(users);
}

function describe(user: User): object {
  return {
    policyName: unlessEmpty(policyNames(user))?.join(','),
    status: statusOf(user),
    memberOf: unlessEmpty(user.groups),
    updatedAt: timeOf(user.createdMs),
  };
}

async function setStatus(call: MinioCall): Promise<void> {
  const [name, disabled] = [call.parameter('accessKey'), asksToDisable(call)];
  await inTransaction(call, async ({ scope, change, iam }) => {
    const user = await scope.get({ kind: 'user', name }, switching);
    // A person of a provider is disabled through the user that holds its keys, which needs `s3d admin`.
    refuseProtectedUser(iam.credential, { user, action: 'UpdateUser' });
    refuseConfigKey(call, user);
    refuseSelf(scope, user);
    await change.update(nameOf('user', user), () => ({ disabled }));
  });
  call.subject = { user: name };
}

async function removeUser(call: MinioCall): Promise<void> {
  const name = call.parameter('accessKey');
  await inTransaction(call, async ({ scope, change, iam }) => {
    const user = await scope.get({ kind: 'user', name }, ['DeleteUser', 'DeleteAccessKey']);
    scope.authorize({ kind: 'user', name, entity: user }, actionsToEmpty('User', user));
    for (const group of user.groups) await scope.get({ kind: 'group', name: group }, ['RemoveUserFromGroup']);
    refuseProtectedUser(iam.credential, { user, action: 'DeleteUser' });
    refuseConfigKey(call, user);
    refuseSelf(scope, user);
    // Removing the row of a disabled person would let the person in again.
    if (user.external !== undefined && user.disabled)
      throw invalidArgument("This person of a provider is disabled; use 's3d admin user'");
    await change.delete(nameOf('user', user));
  });
  call.subject = { user: name };
}

function refuseSelf({ iam }: Scope, user: User): void {
  if (isOwnUser(iam.credential, user)) throw invalidArgument("You can't disable or remove your own user");
}
