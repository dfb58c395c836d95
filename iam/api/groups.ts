import { isSameName } from '../store/checks.ts';
import { nameOf, type Group, type User } from '../store/entities.ts';
import type { IamActions, IamCall } from './call.ts';
import { refuseProtectedUser } from './escalation.ts';
import { entityPage, pageOf, readPage } from './paging.ts';
import { rename } from './rename.ts';
import { summaryOf } from './shapes.ts';
import { nameParameter, newName, noSuchEntity } from './subjects.ts';

export const groupActions: IamActions = {
  async CreateGroup(call) {
    return { Group: summaryOf('group', await call.create('group', newName(call.parameters, 'group'))) };
  },

  async GetGroup(call) {
    const { directory, accountId } = call;
    const group = await call.read('group');
    const { items, next } = await readPage(
      call.parameters,
      (after) => directory.listHolders({ accountId, kind: 'user', of: [{ group: group.name }], after }),
      ({ name }) => name,
    );
    return {
      Group: summaryOf('group', group),
      Users: items.map((user) => summaryOf('user', user)),
      ...next,
    };
  },

  async ListGroups(call) {
    const { items, next } = await entityPage(call, 'group');
    return { Groups: items.map((group) => summaryOf('group', group)), ...next };
  },

  async ListGroupsForUser(call) {
    const { directory, accountId } = call;
    const { items, next } = pageOf(call.parameters, (await call.read('user')).groups, (name) => name);
    const groups = await Promise.all(items.map((name) => directory.find({ kind: 'group', accountId, name })));
    return {
      Groups: groups.filter((group) => group !== undefined).map((group) => summaryOf('group', group)),
      ...next,
    };
  },

  UpdateGroup: (call) => rename(call, 'group'),

  DeleteGroup: (call) =>
    call.delete('group', (group) => ({
      'inline policies': group.inlinePolicies.length,
      'attached policies': group.attachedPolicies.length,
    })),

  AddUserToGroup: (call) =>
    setGroups(call, ({ groups }, { name }) =>
      groups.some((one) => isSameName(one, name)) ? groups : [...groups, name],
    ),

  RemoveUserFromGroup: (call) =>
    setGroups(call, (user, { name }) => {
      const others = user.groups.filter((one) => !isSameName(one, name));
      if (others.length === user.groups.length) throw noSuchEntity(`member ${user.name} of the group`, name);
      return others;
    }),
};

/** The permission is for the group, although the user holds the membership. */
async function setGroups(
  call: IamCall,
  groupsOf: (user: User, group: Group) => User['groups'],
): Promise<undefined> {
  const name = nameParameter(call.parameters, 'user');
  await call.change(async (change) => {
    const group = await call.read('group', {}, change);
    const user = await change.get({ kind: 'user', accountId: call.accountId, name });
    refuseProtectedUser(call.credential, { user, action: call.signed.action });
    await change.update(nameOf('user', user), () => ({ groups: groupsOf(user, group) }));
  });
}
