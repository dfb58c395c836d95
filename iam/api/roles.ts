import { given } from '../../base/given.ts';
import type { Parameters } from '../query/parameters.ts';
import type { Fields } from '../query/xml.ts';
import type { Role } from '../store/entities.ts';
import type { IamActions } from './call.ts';
import { entityPage } from './paging.ts';
import { detailsOf, documentOf, summaryOf } from './shapes.ts';
import { arnRule, newName } from './subjects.ts';

const descriptionRule = { min: 0, max: 1000 };
const sessionS = { min: 3600, max: 43_200 };

export const roleActions: IamActions = {
  async CreateRole(call) {
    const { parameters } = call;
    const role = await call.create('role', {
      ...newName(parameters, 'role'),
      ...given({ boundary: parameters.optional('PermissionsBoundary', arnRule) }),
      maxSessionS: sessionS.min,
      ...settingsOf(parameters),
      trustPolicy: parameters.required('AssumeRolePolicyDocument'),
      tags: parameters.tags(),
    });
    return describeRole(role);
  },

  GetRole: async (call) => describeRole(await call.read('role')),

  async ListRoles(call) {
    const { items, next } = await entityPage(call, 'role');
    return { Roles: items.map(listedRole), ...next };
  },

  async UpdateRole(call) {
    await call.edit('role', {}, () => settingsOf(call.parameters));
    return {};
  },

  async UpdateRoleDescription(call) {
    const description = call.parameters.required('Description', descriptionRule);
    return describeRole(await call.edit('role', {}, () => ({ description })));
  },

  async UpdateAssumeRolePolicy(call) {
    const trustPolicy = call.parameters.required('PolicyDocument');
    await call.edit('role', {}, () => ({ trustPolicy }));
    return undefined;
  },

  DeleteRole: (call) =>
    call.delete('role', async (role, view) => ({
      'inline policies': role.inlinePolicies.length,
      'attached policies': role.attachedPolicies.length,
      'links to instance profiles': (await Array.fromAsync(view.holders(role.accountId, { role: role.id })))
        .length,
    })),
};

function settingsOf(parameters: Parameters): Partial<Role> {
  return given({
    description: parameters.optional('Description', descriptionRule),
    maxSessionS: parameters.integer('MaxSessionDuration', sessionS),
  });
}

export function listedRole(role: Role): Fields {
  return {
    ...summaryOf('role', role),
    AssumeRolePolicyDocument: documentOf(role.trustPolicy),
    Description: role.description,
    MaxSessionDuration: role.maxSessionS,
  };
}

function describeRole(role: Role): Fields {
  return { Role: { ...listedRole(role), ...detailsOf(role) } };
}
