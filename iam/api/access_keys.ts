import { ownDeletionRefusal } from '../minio/own_keys.ts';
import { QueryError } from '../query/errors.ts';
import type { Fields } from '../query/xml.ts';
import { arnOf } from '../store/arns.ts';
import type { AccessKey, User } from '../store/entities.ts';
import type { IamActions, IamCall } from './call.ts';
import { isOwnUser, refuseWidening } from './escalation.ts';
import { pageOf } from './paging.ts';
import { noSuchEntity } from './subjects.ts';

const orSelf = { orSelf: true };

export const accessKeyActions: IamActions = {
  async CreateAccessKey(call) {
    let made: Fields = {};
    await call.edit('user', orSelf, (user, change) => {
      refuseWidening(call.credential, user);
      const { pair, key } = change.makeKey();
      made = { ...describeKey(call, { user, key }), SecretAccessKey: pair.secretAccessKey };
      return { keys: [...user.keys, key] };
    });
    return { AccessKey: made };
  },

  async ListAccessKeys(call) {
    const user = await call.read('user', orSelf);
    const { items, next } = pageOf(call.parameters, user.keys, (key) => key.accessKeyId);
    return { AccessKeyMetadata: items.map((key) => describeKey(call, { user, key })), ...next };
  },

  async UpdateAccessKey(call) {
    const status = call.parameters.choice('Status', ['Active', 'Inactive']);
    if (status === undefined) throw new QueryError('ValidationError', 'The parameter Status is required.');
    const disabled = status === 'Inactive';
    await call.edit('user', orSelf, (user) => {
      const named = namedKey(call, user);
      if (!disabled) refuseWidening(call.credential, user);
      return { keys: user.keys.map((key) => (key === named ? { ...key, disabled } : key)) };
    });
    return undefined;
  },

  async DeleteAccessKey(call) {
    await call.edit('user', orSelf, (user) => {
      const named = namedKey(call, user);
      const refusal = ownDeletionRefusal(call.credential, { user, key: named });
      if (refusal !== undefined && isOwnUser(call.credential, user))
        throw new QueryError('AccessDenied', `Cannot delete the key: ${refusal}.`);
      return { keys: user.keys.filter((key) => key !== named) };
    });
    return undefined;
  },

  async GetAccessKeyLastUsed(call) {
    const id = keyIdOf(call);
    const found = await call.directory.userOfKey(id);
    const user = found?.accountId === call.accountId ? found : undefined;
    call.authorize(user === undefined ? '*' : arnOf('user', user), {
      entity: user,
      shown: `access key ${id}`,
    });
    if (user === undefined) throw noSuchEntity('access key', id);
    const use = await call.directory.lastUse(id);
    return {
      UserName: user.name,
      AccessKeyLastUsed: {
        LastUsedDate: use === undefined ? undefined : new Date(use.atMs),
        ServiceName: use?.service ?? 'N/A',
        Region: 'N/A',
      },
    };
  },
};

function keyIdOf(call: IamCall): string {
  return call.parameters.required('AccessKeyId', { max: 256 });
}

function namedKey(call: IamCall, user: User): AccessKey {
  const id = keyIdOf(call);
  const key = user.keys.find(({ accessKeyId }) => accessKeyId === id);
  if (key === undefined) throw noSuchEntity('access key', id);
  return key;
}

function describeKey(call: IamCall, { user, key }: { readonly user: User; readonly key: AccessKey }): Fields {
  const hasExpired = (key.terms?.expiresMs ?? Infinity) <= call.signed.nowMs;
  return {
    UserName: user.name,
    AccessKeyId: key.accessKeyId,
    Status: hasExpired ? 'Expired' : key.disabled ? 'Inactive' : 'Active',
    CreateDate: new Date(key.createdMs),
  };
}
