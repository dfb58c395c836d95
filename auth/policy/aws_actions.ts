/**
 * Actions of AWS that an identity policy may name, whether or not this store has them.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/
 */
import { keyActions } from '../actions.ts';

const otherS3 = [
  'AssociateAccessGrantsIdentityCenter CreateAccessGrant CreateAccessGrantsInstance',
  'CreateAccessGrantsLocation CreateAccessPoint CreateAccessPointForObjectLambda',
  'CreateBucketMetadataTableConfiguration CreateJob CreateMultiRegionAccessPoint CreateStorageLensGroup',
  'DeleteAccessGrant DeleteAccessGrantsInstance DeleteAccessGrantsInstanceResourcePolicy',
  'DeleteAccessGrantsLocation DeleteAccessPoint DeleteAccessPointForObjectLambda DeleteAccessPointPolicy',
  'DeleteAccessPointPolicyForObjectLambda DeleteBucketMetadataTableConfiguration DeleteJobTagging',
  'DeleteMultiRegionAccessPoint DeleteStorageLensConfiguration DeleteStorageLensConfigurationTagging',
  'DeleteStorageLensGroup DescribeJob DescribeMultiRegionAccessPointOperation',
  'DissociateAccessGrantsIdentityCenter GetAccessGrant GetAccessGrantsInstance',
  'GetAccessGrantsInstanceForPrefix GetAccessGrantsInstanceResourcePolicy GetAccessGrantsLocation',
  'GetAccessPoint GetAccessPointConfigurationForObjectLambda GetAccessPointForObjectLambda',
  'GetAccessPointPolicy GetAccessPointPolicyForObjectLambda GetAccessPointPolicyStatus',
  'GetAccessPointPolicyStatusForObjectLambda GetBucketAbac GetBucketMetadataTableConfiguration',
  'GetDataAccess GetJobTagging GetMultiRegionAccessPoint GetMultiRegionAccessPointPolicy',
  'GetMultiRegionAccessPointPolicyStatus GetMultiRegionAccessPointRoutes GetStorageLensConfiguration',
  'GetStorageLensConfigurationTagging GetStorageLensDashboard GetStorageLensGroup ListAccessGrants',
  'ListAccessGrantsInstances ListAccessGrantsLocations ListAccessPoints ListAccessPointsForObjectLambda',
  'ListCallerAccessGrants ListJobs ListMultiRegionAccessPoints ListStorageLensConfigurations',
  'ListStorageLensGroups ListTagsForResource PauseReplication PutAccessGrantsInstanceResourcePolicy',
  'PutAccessPointConfigurationForObjectLambda PutAccessPointPolicy PutAccessPointPolicyForObjectLambda',
  'PutAccessPointPublicAccessBlock PutBucketAbac PutJobTagging PutMultiRegionAccessPointPolicy',
  'PutStorageLensConfiguration PutStorageLensConfigurationTagging SubmitMultiRegionAccessPointRoutes',
  'TagResource UntagResource UpdateAccessGrantsLocation UpdateBucketMetadataInventoryTableConfiguration',
  'UpdateBucketMetadataJournalTableConfiguration UpdateJobPriority UpdateJobStatus UpdateObjectEncryption',
  'UpdateStorageLensGroup',
];

const iam = [
  'AcceptDelegationRequest AddClientIDToOpenIDConnectProvider AddRoleToInstanceProfile AddUserToGroup',
  'AssociateDelegationRequest AttachGroupPolicy AttachRolePolicy AttachUserPolicy ChangePassword',
  'CreateAccessKey CreateAccountAlias CreateDelegationRequest CreateGroup CreateInstanceProfile',
  'CreateLoginProfile CreateOpenIDConnectProvider CreatePolicy CreatePolicyVersion CreateRole',
  'CreateSAMLProvider CreateServiceLinkedRole CreateServiceSpecificCredential CreateUser',
  'CreateVirtualMFADevice DeactivateMFADevice DeleteAccessKey DeleteAccountAlias',
  'DeleteAccountPasswordPolicy DeleteCloudFrontPublicKey DeleteGroup DeleteGroupPolicy',
  'DeleteInstanceProfile DeleteLoginProfile DeleteOpenIDConnectProvider DeletePolicy DeletePolicyVersion',
  'DeleteRole DeleteRolePermissionsBoundary DeleteRolePolicy DeleteSAMLProvider DeleteSSHPublicKey',
  'DeleteServerCertificate DeleteServiceLinkedRole DeleteServiceSpecificCredential DeleteSigningCertificate',
  'DeleteUser DeleteUserPermissionsBoundary DeleteUserPolicy DeleteVirtualMFADevice DetachGroupPolicy',
  'DetachRolePolicy DetachUserPolicy DisableOrganizationsRootCredentialsManagement',
  'DisableOrganizationsRootSessions DisableOutboundWebIdentityFederation EnableMFADevice',
  'EnableOrganizationsRootCredentialsManagement EnableOrganizationsRootSessions',
  'EnableOutboundWebIdentityFederation GenerateCredentialReport GenerateOrganizationsAccessReport',
  'GenerateServiceLastAccessedDetails GetAccessKeyLastUsed GetAccountAuthorizationDetails',
  'GetAccountEmailAddress GetAccountName GetAccountPasswordPolicy GetAccountSummary GetCloudFrontPublicKey',
  'GetContextKeysForCustomPolicy GetContextKeysForPrincipalPolicy GetCredentialReport GetDelegationRequest',
  'GetGroup GetGroupPolicy GetHumanReadableSummary GetInstanceProfile GetLoginProfile GetMFADevice',
  'GetOpenIDConnectProvider GetOrganizationsAccessReport GetOutboundWebIdentityFederationInfo GetPolicy',
  'GetPolicyVersion GetRole GetRolePolicy GetSAMLProvider GetSSHPublicKey GetServerCertificate',
  'GetServiceLastAccessedDetails GetServiceLastAccessedDetailsWithEntities',
  'GetServiceLinkedRoleDeletionStatus GetUser GetUserPolicy ListAccessKeys ListAccountAliases',
  'ListAttachedGroupPolicies ListAttachedRolePolicies ListAttachedUserPolicies ListCloudFrontPublicKeys',
  'ListDelegationRequests ListEntitiesForPolicy ListGroupPolicies ListGroups ListGroupsForUser',
  'ListInstanceProfileTags ListInstanceProfiles ListInstanceProfilesForRole ListMFADeviceTags',
  'ListMFADevices ListOpenIDConnectProviderTags ListOpenIDConnectProviders ListOrganizationsFeatures',
  'ListPolicies ListPoliciesGrantingServiceAccess ListPolicyTags ListPolicyVersions ListRolePolicies',
  'ListRoleTags ListRoles ListSAMLProviderTags ListSAMLProviders ListSSHPublicKeys',
  'ListSTSRegionalEndpointsStatus ListServerCertificateTags ListServerCertificates',
  'ListServiceSpecificCredentials ListSigningCertificates ListUserPolicies ListUserTags ListUsers',
  'ListVirtualMFADevices PassRole PutGroupPolicy PutRolePermissionsBoundary PutRolePolicy',
  'PutUserPermissionsBoundary PutUserPolicy RejectDelegationRequest RemoveClientIDFromOpenIDConnectProvider',
  'RemoveRoleFromInstanceProfile RemoveUserFromGroup ResetServiceSpecificCredential ResyncMFADevice',
  'SendDelegationToken SetDefaultPolicyVersion SetSTSRegionalEndpointStatus',
  'SetSecurityTokenServicePreferences SimulateCustomPolicy SimulatePrincipalPolicy TagInstanceProfile',
  'TagMFADevice TagOpenIDConnectProvider TagPolicy TagRole TagSAMLProvider TagServerCertificate TagUser',
  'UntagInstanceProfile UntagMFADevice UntagOpenIDConnectProvider UntagPolicy UntagRole UntagSAMLProvider',
  'UntagServerCertificate UntagUser UpdateAccessKey UpdateAccountEmailAddress UpdateAccountName',
  'UpdateAccountPasswordPolicy UpdateAssumeRolePolicy UpdateCloudFrontPublicKey UpdateGroup',
  'UpdateLoginProfile UpdateOpenIDConnectProviderThumbprint UpdateRole UpdateRoleDescription',
  'UpdateSAMLProvider UpdateSSHPublicKey UpdateServerCertificate UpdateServiceSpecificCredential',
  'UpdateSigningCertificate UpdateUser UploadCloudFrontPublicKey UploadSSHPublicKey UploadServerCertificate',
  'UploadSigningCertificate',
];

const sts = [
  'AssumeRole AssumeRoleWithSAML AssumeRoleWithWebIdentity AssumeRoot DecodeAuthorizationMessage',
  'GetAccessKeyInfo GetCallerIdentity GetDelegatedAccessToken GetFederationToken GetServiceBearerToken',
  'GetSessionToken GetWebIdentityToken SetContext SetSourceIdentity TagGetWebIdentityToken TagSession',
];

function namesIn(service: string, lines: readonly string[]): string[] {
  return lines.flatMap((names) => names.split(' ').map((name) => `${service}:${name}`));
}

/** All actions of S3, IAM and STS. */
export const awsActions: readonly string[] = [
  ...keyActions,
  ...namesIn('s3', otherS3),
  ...namesIn('iam', iam),
  ...namesIn('sts', sts),
];

/** Names that many policies have although they are no actions: operations of S3's API, and actions of MinIO. */
export const pseudoActions: readonly string[] = namesIn('s3', [
  'CompleteMultipartUpload CopyObject CreateMultipartUpload DeleteObjects HeadBucket HeadObject ListBuckets',
  'ListMultipartUploads ListObjects ListObjectsV2 ListObjectVersions ListParts UploadPart UploadPartCopy',
  'DeleteBucketCors',
]);
