/** Instance profiles. Tools make one for each role. Without EC2, nobody gets credentials from them. */
import type { Fields } from '../query/xml.ts';
import { exceeded, isSameName } from '../store/checks.ts';
import type { InstanceProfile } from '../store/entities.ts';
import { roleOf } from '../store/profile_role.ts';
import type { IamActions, IamCall } from './call.ts';
import { entityPage, readPage } from './paging.ts';
import { listedRole } from './roles.ts';
import { detailsOf, summaryOf } from './shapes.ts';
import { nameParameter, newName, noSuchEntity } from './subjects.ts';

const kind = 'instance-profile';

export const instanceProfileActions: IamActions = {
  async CreateInstanceProfile(call) {
    const fields = { ...newName(call.parameters, kind), tags: call.parameters.tags() };
    return describeProfile(call, await call.create(kind, fields));
  },

  GetInstanceProfile: async (call) => describeProfile(call, await call.read(kind)),

  async ListInstanceProfiles(call) {
    const { items, next } = await entityPage(call, kind);
    return { InstanceProfiles: await Promise.all(items.map((one) => listedProfile(call, one))), ...next };
  },

  async ListInstanceProfilesForRole(call) {
    const { directory, accountId } = call;
    const { id } = await call.read('role');
    const { items, next } = await readPage(
      call.parameters,
      (after) => directory.listHolders({ accountId, kind, of: [{ role: id }], after }),
      ({ name }) => name,
    );
    return { InstanceProfiles: await Promise.all(items.map((one) => listedProfile(call, one))), ...next };
  },

  DeleteInstanceProfile: (call) =>
    call.delete(kind, async (profile, view) => ({
      role: (await roleOf(view, profile)) === undefined ? 0 : 1,
    })),

  async AddRoleToInstanceProfile(call) {
    await call.edit(kind, {}, async (profile, view) => {
      const { name, id } = await call.read('role', { action: 'PassRole' }, view);
      if ((await roleOf(view, profile)) !== undefined)
        exceeded(`instance profile '${profile.name}' can have only one role; remove its role first`);
      return { role: { name, id } };
    });
    return undefined;
  },

  async RemoveRoleFromInstanceProfile(call) {
    const name = nameParameter(call.parameters, 'role');
    await call.edit(kind, {}, async (profile, view) => {
      const role = await roleOf(view, profile);
      if (role === undefined || !isSameName(role.name, name))
        throw noSuchEntity(`role ${name} of the instance profile`, profile.name);
      return { role: undefined };
    });
    return undefined;
  },
};

async function listedProfile(call: IamCall, profile: InstanceProfile): Promise<Fields> {
  const role = await roleOf(call.directory, profile);
  return { ...summaryOf(kind, profile), Roles: role === undefined ? [] : [listedRole(role)] };
}

async function describeProfile(call: IamCall, profile: InstanceProfile): Promise<Fields> {
  return { InstanceProfile: { ...(await listedProfile(call, profile)), ...detailsOf(profile) } };
}
