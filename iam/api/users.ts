import { principalArn } from '../../auth/policy/access.ts';
import { given } from '../../base/given.ts';
import { ownUser } from '../credentials/rights.ts';
import type { Fields } from '../query/xml.ts';
import type { User } from '../store/entities.ts';
import type { IamActions, IamCall } from './call.ts';
import { entityPage } from './paging.ts';
import { rename } from './rename.ts';
import { detailsOf, summaryOf } from './shapes.ts';
import { arnRule, newName } from './subjects.ts';

export const userActions: IamActions = {
  async CreateUser(call) {
    const { parameters } = call;
    const user = await call.create('user', {
      ...newName(parameters, 'user'),
      ...given({ boundary: parameters.optional('PermissionsBoundary', arnRule) }),
      tags: parameters.tags(),
      hasAwsId: true,
    });
    return { User: userOf(user) };
  },

  async GetUser(call) {
    return { User: call.parameters.has('UserName') ? userOf(await call.read('user')) : await callerOf(call) };
  },

  async ListUsers(call) {
    const { items, next } = await entityPage(call, 'user');
    return { Users: items.map((user) => summaryOf('user', user)), ...next };
  },

  UpdateUser: (call) => rename(call, 'user'),

  DeleteUser: (call) =>
    call.delete('user', (user) => ({
      'access keys': user.keys.length,
      'login profile': Number(user.loginProfile !== undefined),
      'inline policies': user.inlinePolicies.length,
      'attached policies': user.attachedPolicies.length,
      'memberships in groups': user.groups.length,
    })),
};

function userOf(user: User): Fields {
  return { ...summaryOf('user', user), ...detailsOf(user) };
}

/** Describes the caller with the ARN that policies see, which ends in `:root` for a user with all rights. */
async function callerOf(call: IamCall): Promise<Fields> {
  const { accessKeyId, displayName, principal } = call.credential;
  const arn = principalArn(call.credential);
  const isOfConfig =
    (principal?.kind ?? 'user') === 'user' && (await ownUser(call.directory, call.credential)) === undefined;
  if (!isOfConfig) return { ...userOf(await call.read('user', { orSelf: true })), Arn: arn };
  call.authorize(arn);
  return { Path: '/', UserName: displayName, UserId: accessKeyId, Arn: arn, CreateDate: new Date(0) };
}
