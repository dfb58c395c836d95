import { awsActions } from '../../auth/policy/aws_actions.ts';
import type { Action, Actions } from '../query/actions.ts';
import { QueryError } from '../query/errors.ts';
import { accessKeyActions } from './access_keys.ts';
import { accountActions, emptyActions } from './account.ts';
import { attachmentActions, boundaryActions } from './attachments.ts';
import { IamCall, type IamActions, type IamOptions } from './call.ts';
import { groupActions } from './groups.ts';
import { inlinePolicyActions } from './inline_policies.ts';
import { instanceProfileActions } from './instance_profiles.ts';
import { loginProfileActions } from './login_profiles.ts';
import { policyActions } from './policies.ts';
import { providerActions } from './providers.ts';
import { roleActions } from './roles.ts';
import { simulationActions } from './simulation.ts';
import { tagActions } from './tags.ts';
import { userActions } from './users.ts';

/** All actions that s3d has, under the titles that the manual gives them. */
export const actionsBySubject: Readonly<Record<string, IamActions>> = {
  users: {
    ...userActions,
    ...inlinePolicyActions('user'),
    ...attachmentActions('user'),
    ...boundaryActions('user'),
    ...tagActions('user'),
  },
  'access keys': accessKeyActions,
  passwords: loginProfileActions,
  groups: { ...groupActions, ...inlinePolicyActions('group'), ...attachmentActions('group') },
  roles: {
    ...roleActions,
    ...inlinePolicyActions('role'),
    ...attachmentActions('role'),
    ...boundaryActions('role'),
    ...tagActions('role'),
  },
  'instance profiles': { ...instanceProfileActions, ...tagActions('instance-profile') },
  'managed policies': { ...policyActions, ...tagActions('policy') },
  'OIDC providers': { ...providerActions, ...tagActions('provider') },
  simulation: simulationActions,
  'the account': accountActions,
  'always empty': emptyActions,
};

/** Returns the table of the IAM API. It refuses AWS's other actions as not implemented. */
export function iamActions(options: IamOptions): Actions {
  const table: Record<string, Action> = {};
  for (const action of awsActions)
    if (action.startsWith('iam:')) table[action.slice('iam:'.length)] = notImplemented;
  for (const [name, handle] of Object.values(actionsBySubject).flatMap((actions) =>
    Object.entries(actions),
  )) {
    table[name] = (call) => handle(new IamCall(call, options));
  }
  return table;
}

const notImplemented: Action = ({ action }) => {
  throw new QueryError('NotImplemented', `s3d doesn't have the action ${action} of IAM.`);
};
