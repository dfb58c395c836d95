/**
 * Translates MinIO's `admin:` actions. MinIO's admin API asks the evaluator about actions of IAM, and gives the condition
 * key `minio:action` the name of the route. So an Allow holds only there, and exactly for the routes that it names.
 */
import type { ConditionBlock, Statement } from './statement.ts';

const key = 'minio:action';

/** What a Deny of one of MinIO's actions must also deny in the IAM API and the console. */
const iamActions: Readonly<Record<string, string>> = {
  CreateUser: 'CreateUser CreateLoginProfile UpdateLoginProfile ChangePassword',
  DeleteUser: 'DeleteUser',
  ListUsers: 'ListUsers',
  GetUser: 'GetUser',
  EnableUser: 'UpdateUser',
  DisableUser: 'UpdateUser',
  AddUserToGroup: 'AddUserToGroup CreateGroup',
  RemoveUserFromGroup: 'RemoveUserFromGroup DeleteGroup',
  GetGroup: 'GetGroup',
  ListGroups: 'ListGroups',
  CreatePolicy: 'CreatePolicy CreatePolicyVersion SetDefaultPolicyVersion Put*Policy',
  DeletePolicy: 'DeletePolicy DeletePolicyVersion',
  GetPolicy: 'GetPolicy GetPolicyVersion',
  ListUserPolicies: 'ListPolicies ListEntitiesForPolicy',
  AttachUserOrGroupPolicy: 'Attach*Policy Detach*Policy',
  UpdatePolicyAssociation: 'Attach*Policy Detach*Policy',
  CreateServiceAccount: 'CreateAccessKey',
  UpdateServiceAccount: 'UpdateAccessKey',
  RemoveServiceAccount: 'DeleteAccessKey',
  ListServiceAccounts: 'ListAccessKeys',
};

interface Source {
  readonly Effect: Statement['Effect'];
  readonly Action: readonly string[];
  readonly NotAction: readonly string[];
  readonly covers: (action: string) => boolean;
}

/** Returns the statements for the `admin:` actions of one of MinIO's. An Allow must name them; `*` isn't enough. */
export function adminStatements(source: Source, conditionOf: () => ConditionBlock | undefined): Statement[] {
  const { Effect, Action, NotAction, covers } = source;
  const isDeny = Effect === 'Deny';
  const named = (Action.length === 0 ? ['*'] : Action).filter((pattern) =>
    isDeny ? mayBeAdmins(pattern) : pattern.startsWith('admin:'),
  );
  const block = named.length === 0 ? undefined : conditionOf();
  if (block === undefined) return [];
  const statement = (actions: readonly string[], lines: Record<string, readonly string[]>): Statement => {
    const Condition = { ...block };
    for (const [operator, values] of Object.entries(lines))
      if (values.length > 0) Condition[operator] = { ...block[operator], [key]: values.toSorted() };
    return { Effect, Action: actions, Resource: ['*'], Condition };
  };
  const elsewhere = Object.entries(iamActions).flatMap(([theirs, ours]) =>
    isDeny && covers(`admin:${theirs}`) ? ours.split(' ').map((name) => `iam:${name}`) : [],
  );
  return [
    statement(['iam:*'], { StringLike: named, StringNotLike: NotAction.filter(mayBeAdmins) }),
    ...(elsewhere.length === 0 ? [] : [statement([...new Set(elsewhere)], { Null: ['true'] })]),
  ];
}

function mayBeAdmins(pattern: string): boolean {
  const [fixed = ''] = pattern.split(/[*?]/, 1);
  return fixed.startsWith('admin:') || 'admin:'.startsWith(fixed);
}
