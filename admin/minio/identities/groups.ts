import { z } from 'zod';
import { refuseProtectedUser } from '../../../iam/api/escalation.ts';
import type { DirectoryChange } from '../../../iam/store/directory.ts';
import { nameOf, type Group } from '../../../iam/store/entities.ts';
import type { MinioCall } from '../call.ts';
import { badRequest } from '../refusals.ts';
import type { MinioRoute } from '../route.ts';
import {
  actionsToEmpty,
  asksToDisable,
  inTransaction,
  noSuch,
  policyNames,
  Scope,
  statusOf,
  timeOf,
} from './entities.ts';
import { refuseConfigKey } from './key_owners.ts';
import { storedName } from './stored_names.ts';

const membersEdit = z.strictObject({
  group: z.string(),
  members: z.array(z.string()).max(1000).nullish(),
  isRemove: z.boolean().default(false),
  groupStatus: z.enum(['', 'enabled'], 'disable a group with a call of its own').optional(),
});

/** As in MinIO, the action for adding also covers removing, and that for enabling covers disabling. */
export const groupRoutes: readonly MinioRoute[] = [
  {
    method: 'PUT',
    path: 'update-group-members',
    action: 'admin:AddUserToGroup',
    needs: ['AddUserToGroup', 'RemoveUserFromGroup', 'DeleteGroup'],
    body: 'plain',
    handle: updateMembers,
  },
  { method: 'GET', path: 'group', action: 'admin:GetGroup', needs: ['GetGroup'], handle: groupInfo },
  { method: 'GET', path: 'groups', action: 'admin:ListGroups', needs: ['ListGroups'], handle: listGroups },
  {
    method: 'PUT',
    path: 'set-group-status',
    action: 'admin:EnableGroup',
    needs: ['UpdateGroup'],
    handle: setStatus,
  },
];

/** Adding makes the group if it is missing. Removing nobody deletes it. */
async function updateMembers(call: MinioCall): Promise<void> {
  const { group: asked, members, isRemove } = call.json(membersEdit);
  const name = await storedName(call, { kind: 'group', name: asked });
  await inTransaction(call, async ({ scope, change, iam }) => {
    const named = { kind: 'group', name } as const;
    if (isRemove && (members ?? []).length === 0) return deleteGroup(scope, { change, name });
    if (!isRemove && (await scope.find(named)) === undefined) {
      scope.authorize(named, ['CreateGroup']);
      await change.create({ ...named, accountId: iam.accountId });
    }
    const action = isRemove ? 'RemoveUserFromGroup' : 'AddUserToGroup';
    await scope.get(named, [action]);
    for (const member of members ?? []) {
      const user = await scope.find({ kind: 'user', name: member });
      if (user === undefined) throw noSuch('user');
      refuseProtectedUser(iam.credential, { user, action });
      if (!isRemove) refuseConfigKey(call, user);
      await change.update(nameOf('user', user), ({ groups }) => ({
        groups: isRemove ? groups.filter((group) => group !== name) : [...new Set([...groups, name])],
      }));
    }
  });
  call.subject = { group: name };
}

async function deleteGroup(
  scope: Scope,
  { change, name }: { readonly change: DirectoryChange; readonly name: string },
): Promise<void> {
  const group = await scope.get({ kind: 'group', name }, ['DeleteGroup']);
  scope.authorize({ kind: 'group', name, entity: group }, actionsToEmpty('Group', group));
  if ((await membersOf(scope, group)).length > 0)
    throw badRequest(
      'XMinioAdminGroupNotEmpty',
      'The specified group is not empty; remove its members first',
    );
  await change.delete(nameOf('group', group));
}

async function groupInfo(call: MinioCall): Promise<object> {
  const scope = new Scope(call.iam());
  const name = await storedName(call, { kind: 'group', name: call.parameter('group') });
  const group = await scope.get({ kind: 'group', name }, ['GetGroup', 'ListAttachedGroupPolicies']);
  return {
    name: call.parameter('group'),
    status: statusOf(group),
    members: await membersOf(scope, group),
    policy: policyNames(group).join(','),
    updatedAt: timeOf(group.createdMs),
  };
}

function listGroups(call: MinioCall): Promise<string[]> {
  const iam = call.iam();
  new Scope(iam).authorize({ kind: 'group', name: '' }, ['ListGroups']);
  return Array.fromAsync(iam.directory.list('group', iam), ({ name }) => name);
}

async function setStatus(call: MinioCall): Promise<void> {
  const name = await storedName(call, { kind: 'group', name: call.parameter('group') });
  const disabled = asksToDisable(call);
  await inTransaction(call, async ({ scope, change }) => {
    // Disabling is like an inline policy that denies everything.
    const actions = ['UpdateGroup', disabled ? 'PutGroupPolicy' : 'DeleteGroupPolicy'];
    const group = await scope.get({ kind: 'group', name }, actions);
    await change.update(nameOf('group', group), () => ({ disabled: disabled || undefined }));
  });
  call.subject = { group: name };
}

function membersOf({ view }: Scope, group: Group): Promise<string[]> {
  return Array.fromAsync(view.holders(group.accountId, { group: group.name }), ({ name }) => name);
}
