/** MinIO's service accounts and access keys are all keys of a user but the one with the user's name. */
import { z } from 'zod';
import { ownLimits } from '../../../auth/credentials.ts';
import { isOwnUser, refuseProtectedUser, refuseWidening } from '../../../iam/api/escalation.ts';
import { rightsOfUser } from '../../../iam/credentials/rights.ts';
import { ownDeletionRefusal } from '../../../iam/minio/own_keys.ts';
import { QueryError } from '../../../iam/query/errors.ts';
import { arnOf } from '../../../iam/store/arns.ts';
import { nameOf, type AccessKey, type User } from '../../../iam/store/entities.ts';
import { refusePastExpiry, withEditedTerms } from '../../../iam/store/key_terms.ts';
import { invalidArgument, type MinioCall } from '../call.ts';
import type { MinioRoute } from '../route.ts';
import { effectivePolicy } from './account.ts';
import { checkPair, requireFreeId, takenId } from './chosen_keys.ts';
import { inTransaction, noSuch, Scope, timeOf, unlessEmpty } from './entities.ts';
import { configKeys, createHolder, findOwner, refuseOthersThanHolder } from './key_owners.ts';
import { descriptionOf, expiryField, joinedPolicy, keyPolicyOf, labelOf, nameField } from './key_terms.ts';

const text = z.string().nullish();
const statusField = z.enum(['', 'on', 'off', 'enabled', 'disabled']).optional();
const newKey = z.strictObject({
  targetUser: text,
  accessKey: text,
  secretKey: text,
  status: statusField,
  name: nameField,
  description: z.string().optional(),
  /** Older clients send the description under this name. */
  comment: z.string().optional(),
  policy: z.unknown().optional(),
  expiration: expiryField,
});
const keyEdit = z.strictObject({
  newSecretKey: text,
  newStatus: statusField,
  newName: nameField,
  newDescription: z.string().optional(),
  newPolicy: z.unknown().optional(),
  newExpiration: expiryField,
});

const reading = {
  method: 'GET',
  action: 'admin:ListServiceAccounts',
  needs: ['ListAccessKeys'],
  sealsAnswer: true,
} as const;

export const keyRoutes: readonly MinioRoute[] = [
  {
    method: 'PUT',
    path: 'add-service-account',
    action: 'admin:CreateServiceAccount',
    needs: ['CreateAccessKey'],
    body: 'sealed',
    sealsAnswer: true,
    handle: addKey,
  },
  {
    method: 'POST',
    path: 'update-service-account',
    action: 'admin:UpdateServiceAccount',
    needs: ['UpdateAccessKey'],
    body: 'sealed',
    status: 204,
    handle: updateKey,
  },
  {
    method: 'DELETE',
    path: 'delete-service-account',
    action: 'admin:RemoveServiceAccount',
    needs: ['DeleteAccessKey'],
    status: 204,
    handle: deleteKey,
  },
  { ...reading, path: 'info-service-account', handle: keyInfo },
  {
    ...reading,
    path: 'info-access-key',
    handle: async (call) => ({
      ...(await keyInfo(call)),
      userType: 'Service Account',
      userProvider: 'builtin',
    }),
  },
  { ...reading, path: 'list-service-accounts', handle: listKeys },
  { ...reading, path: 'list-access-keys-bulk', handle: listKeysOfMany },
];

async function addKey(call: MinioCall): Promise<object> {
  const asked = call.json(newKey);
  const description = descriptionOf({ name: asked.name, description: asked.description || asked.comment });
  const made = await inTransaction(call, async ({ scope, change, iam }) => {
    const owner = await findOwner(call, { scope, name: asked.targetUser ?? '', action: 'CreateAccessKey' });
    const user = owner.user ?? (await createHolder(call, { scope, change, name: owner.name }));
    refuseProtectedUser(iam.credential, { user, action: 'CreateAccessKey' });
    refuseOthersThanHolder(iam, user);
    refuseWidening(iam.credential, user);
    const random = change.makeKey().pair;
    const pair = {
      accessKeyId: asked.accessKey || random.accessKeyId,
      secretAccessKey: asked.secretKey || random.secretAccessKey,
    };
    checkPair(call, pair);
    if (pair.accessKeyId !== random.accessKeyId) await requireFreeId(call, { scope, id: pair.accessKeyId });
    // The key with a user's name is that user's password.
    if ((await change.usersNamed(pair.accessKeyId)).length > 0) throw takenId();
    const terms = { description, expiresMs: asked.expiration, policy: keyPolicyOf(call, asked.policy) };
    refusePastExpiry(terms, change.nowMs);
    const key = withEditedTerms(
      { ...change.makeKey(pair).key, disabled: isOff(asked.status) ?? false },
      terms,
    );
    await change.update(nameOf('user', user), ({ keys }) => ({ keys: [...keys, key] }));
    return { ...pair, user: user.name };
  });
  call.subject = { user: made.user, key: made.accessKeyId };
  const expiration = timeOf(asked.expiration ?? 0);
  return { credentials: { accessKey: made.accessKeyId, secretKey: made.secretAccessKey, expiration } };
}

async function updateKey(call: MinioCall): Promise<void> {
  const { newSecretKey, newStatus, newName, newDescription, newPolicy, newExpiration } = call.json(keyEdit);
  call.subject = await inTransaction(call, async ({ scope, change, iam }) => {
    const { user, key } = await findKey(call, { scope, action: 'UpdateAccessKey' });
    const { accessKeyId } = key;
    const terms = { expiresMs: newExpiration, policy: keyPolicyOf(call, newPolicy) };
    const disabled = isOff(newStatus) ?? key.disabled;
    // Another secret, policy or expiry makes it as good as a new key.
    const isNew = Boolean(newSecretKey) || terms.expiresMs !== undefined || terms.policy !== undefined;
    if (isNew) scope.authorize({ kind: 'user', name: user.name, entity: user }, ['CreateAccessKey']);
    if (isNew || (key.disabled && !disabled)) refuseWidening(iam.credential, user);
    refuseProtectedUser(iam.credential, { user, action: isNew ? 'CreateAccessKey' : 'UpdateAccessKey' });
    refuseOthersThanHolder(iam, user);
    refusePastExpiry(terms, change.nowMs);
    const pair = newSecretKey ? { accessKeyId, secretAccessKey: newSecretKey } : undefined;
    if (pair !== undefined) checkPair(call, pair);
    const { sealedSecret } = pair === undefined ? key : change.makeKey(pair).key;
    const label = labelOf(key.terms);
    const description = descriptionOf({
      name: newName || label.name,
      description: newDescription || label.description,
    });
    const edited = withEditedTerms({ ...key, sealedSecret, disabled }, { ...terms, description });
    await change.update(nameOf('user', user), ({ keys }) => ({
      keys: keys.map((one) => (one.accessKeyId === accessKeyId ? edited : one)),
    }));
    return { user: user.name, key: accessKeyId };
  });
}

async function deleteKey(call: MinioCall): Promise<void> {
  call.subject = await inTransaction(call, async ({ scope, change, iam }) => {
    const { user, key } = await findKey(call, { scope, action: 'DeleteAccessKey' });
    refuseProtectedUser(iam.credential, { user, action: 'DeleteAccessKey' });
    refuseOthersThanHolder(iam, user);
    const refusal = ownDeletionRefusal(iam.credential, { user, key });
    if (refusal !== undefined && isOwnUser(iam.credential, user))
      throw new QueryError('AccessDenied', `Cannot delete the key: ${refusal}.`);
    await change.update(nameOf('user', user), ({ keys }) => ({
      keys: keys.filter(({ accessKeyId }) => accessKeyId !== key.accessKeyId),
    }));
    return { user: user.name, key: key.accessKeyId };
  });
}

async function keyInfo(call: MinioCall): Promise<object> {
  const scope = new Scope(call.iam());
  const { user, key } = await findKey(call, { scope, action: 'ListAccessKeys' });
  const own = key.terms?.policy;
  const hasUsersRights = isOwnUser(call.credential, user) && ownLimits(call.credential).length === 0;
  let policy: object | undefined;
  if (own !== undefined) policy = joinedPolicy([own]);
  else if (hasUsersRights || scope.iam.allows('*', 'GetAccountAuthorizationDetails'))
    policy = effectivePolicy(
      (await rightsOfUser(scope.view, { ...user, disabled: false })) ?? { policy: [] },
    );
  const expiresMs = key.terms?.expiresMs;
  return {
    ...describe(user, key),
    accessKey: undefined,
    expiration: expiresMs === undefined ? undefined : timeOf(expiresMs),
    policy: policy === undefined ? '' : JSON.stringify(policy, undefined, 1),
  };
}

async function listKeys(call: MinioCall): Promise<object> {
  const scope = new Scope(call.iam());
  const { user } = await findOwner(call, {
    scope,
    name: call.query.get('user') ?? '',
    action: 'ListAccessKeys',
  });
  return { accounts: serviceAccounts(user) };
}

/** Temporary credentials are stored nowhere, so none are listed. */
async function listKeysOfMany(call: MinioCall): Promise<object> {
  const scope = new Scope(call.iam());
  const type = call.query.get('listType') ?? 'all';
  if (!['all', 'users-only', 'sts-only', 'svcacc-only'].includes(type))
    throw invalidArgument('The listType is unknown');
  const owners = new Map<string, User | undefined>();
  if (call.query.get('all') === 'true') {
    // mc asks for all first. After exactly this message, it asks for the caller's own.
    if (!scope.iam.allows('*', 'GetAccountAuthorizationDetails'))
      throw new QueryError('AccessDenied', 'Access Denied.');
    for (const { accessKeyId } of configKeys(call)) owners.set(accessKeyId, undefined);
    for await (const user of scope.list('user')) {
      scope.authorize({ kind: 'user', name: user.name, entity: user }, ['ListAccessKeys']);
      owners.set(user.name, user);
    }
  } else {
    for (const asked of unlessEmpty(call.query.all('users')) ?? ['']) {
      const { name, user } = await findOwner(call, { scope, name: asked, action: 'ListAccessKeys' });
      owners.set(name, user);
    }
  }
  const listed = [...owners].flatMap(([name, user]) => {
    const keys = type === 'all' || type === 'svcacc-only' ? serviceAccounts(user) : null;
    return type.startsWith('s') && keys === null
      ? []
      : [[name, { serviceAccounts: keys, stsKeys: null }] as const];
  });
  return Object.fromEntries(listed);
}

/** Finds an access key. Only a caller that may do the action on every user is told that the key doesn't exist. */
async function findKey(
  call: MinioCall,
  { scope, action }: { readonly scope: Scope; readonly action: string },
): Promise<{ user: User; key: AccessKey }> {
  const id = call.parameter('accessKey');
  const user = await scope.view.userOfKey(id);
  const key = user?.keys.find(({ accessKeyId }) => accessKeyId === id);
  const isFound = key !== undefined && user?.accountId === scope.iam.accountId && user.name !== id;
  const shown = 'this access key';
  scope.iam.authorize(isFound ? arnOf('user', user) : '*', {
    action,
    shown,
    entity: isFound ? user : undefined,
  });
  if (!isFound) throw noSuch('key');
  return { user, key };
}

function serviceAccounts(user: User | undefined): readonly object[] | null {
  const keys = user?.keys
    .filter(({ accessKeyId }) => accessKeyId !== user.name)
    .map((key) => describe(user, key));
  return unlessEmpty(keys ?? []) ?? null;
}

function describe(user: User, { accessKeyId, disabled, terms }: AccessKey): object {
  return {
    parentUser: user.name,
    accountStatus: disabled ? 'off' : 'on',
    impliedPolicy: terms?.policy === undefined,
    accessKey: accessKeyId,
    ...labelOf(terms),
    expiration: timeOf(terms?.expiresMs ?? 0),
  };
}

function isOff(status: z.output<typeof statusField>): boolean | undefined {
  return status ? status === 'off' || status === 'disabled' : undefined;
}
