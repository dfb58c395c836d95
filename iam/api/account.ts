/** The account as a whole, and the things of AWS that no account of s3d has. */
import { QueryError } from '../query/errors.ts';
import { limits } from '../store/checks.ts';
import type { Kind } from '../store/entities.ts';
import type { IamActions, IamCall } from './call.ts';

export const accountActions: IamActions = {
  async GetAccountSummary(call) {
    call.authorize('*');
    const { perAccount, inlineCharacters, attachedPolicies } = limits;
    const summary = {
      Users: await countOf(call, 'user'),
      UsersQuota: perAccount.user,
      Groups: await countOf(call, 'group'),
      GroupsQuota: perAccount.group,
      Roles: await countOf(call, 'role'),
      RolesQuota: perAccount.role,
      InstanceProfiles: await countOf(call, 'instance-profile'),
      InstanceProfilesQuota: perAccount['instance-profile'],
      Policies: await countOf(call, 'policy'),
      PoliciesQuota: perAccount.policy,
      Providers: await countOf(call, 'provider'),
      AccessKeysPerUserQuota: limits.keys.plain,
      GroupsPerUserQuota: limits.groupsPerUser,
      VersionsPerPolicyQuota: limits.policyVersions,
      AttachedPoliciesPerUserQuota: attachedPolicies,
      AttachedPoliciesPerGroupQuota: attachedPolicies,
      AttachedPoliciesPerRoleQuota: attachedPolicies,
      UserPolicySizeQuota: inlineCharacters,
      GroupPolicySizeQuota: inlineCharacters,
      RolePolicySizeQuota: inlineCharacters,
      AccountMFAEnabled: 0,
      MFADevices: 0,
      ServerCertificates: 0,
    };
    return { SummaryMap: new Map(Object.entries(summary)) };
  },
};

/** Terraform and other tools ask for these before they delete a user. */
export const emptyActions: IamActions = {
  ListAccountAliases: emptyList('AccountAliases'),
  ListMFADevices: emptyList('MFADevices', 'user'),
  ListSAMLProviders: emptyList('SAMLProviderList'),
  ListSSHPublicKeys: emptyList('SSHPublicKeys', 'user'),
  ListServerCertificates: emptyList('ServerCertificateMetadataList'),
  ListServiceSpecificCredentials: emptyList('ServiceSpecificCredentials', 'user'),
  ListSigningCertificates: emptyList('Certificates', 'user'),
  ListVirtualMFADevices: emptyList('VirtualMFADevices'),
  GetAccountPasswordPolicy(call) {
    call.authorize('*');
    throw new QueryError('NoSuchEntity', 'The account has no password policy of its own.');
  },
};

function emptyList(field: string, owner?: 'user'): IamActions[string] {
  return async (call) => {
    if (owner === undefined) call.authorize('*');
    else await call.read(owner, { orSelf: true });
    return { [field]: [], IsTruncated: false };
  };
}

async function countOf({ directory, accountId }: IamCall, kind: Kind): Promise<number> {
  return (await Array.fromAsync(directory.list(kind, { accountId }), () => 1)).length;
}
