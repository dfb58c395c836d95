import type { Table } from './table.ts';

const emptyLists =
  'List(AccountAliases|*MFADevices|SAMLProviders|SSHPublicKeys|*Certificates|ServiceSpecificCredentials)';
const alwaysEmpty = 'The list is always empty.';
const noSignIn = "It limits sessions of AWS's own OAuth sign-in, which s3d doesn't issue.";
const invalid = '400 ValidationError';

export const iamTable: Table = {
  refused: {
    'CreateOpenIDConnectProvider.ContextProvider': [{ SubjectSourceKey: 'email' }],
    'CreateOpenIDConnectProvider.IdentityCenterInstanceArn': ['arn:aws:sso:::instance/a'],
    'Simulate*.OrderedOrganizationPolicyInputList': [[{ ServiceControlPolicyInputList: ['{}'] }]],
    'Simulate*.PolicyExclusionList': [[{ PolicyType: 'inline' }]],
    'Simulate*.ResourceHandlingOption': ['EC2-VPC-EBS'],
  },
  ignored: {
    '*.(Reset|)MaxSigninSessionDuration': noSignIn,
    'Simulate*.ContextKeyType': 'The operator of a condition decides how a value is read.',
    [`${emptyLists}.(Marker|MaxItems|PathPrefix|ServiceName|AllUsers|AssignmentStatus)`]: alwaysEmpty,
  },
  absent: {
    '*.MaxSigninSessionDuration': noSignIn,
    '*.(ContextProvider|IdentityCenterInstanceArn|IdentityStoreArn|IsTrustedIdentityPropagationEnabled)':
      'A request that sets it is refused.',
    '*.(PasswordLastUsed|RoleLastUsed)': "It is only a report, and s3d doesn't store these times.",
    'Role.SourceRoleTemplate': 'No role is made from a template.',
    'EvaluationResult.OrganizationsDecisionDetail': 'There are no organizations.',
    'EvaluationResult.(EvalDecisionDetails|ResourceSpecificResults)':
      'Each resource has a result of its own.',
    'Statement.SourcePolicyType': 'SourcePolicyId names the policy.',
    'GetAccountPasswordPolicy.PasswordPolicy': 'No account has one.',
    [`${emptyLists}.(Marker|*s|*List)`]: alwaysEmpty,
  },
  guards: {},
};

export const stsTable: Table = {
  refused: {
    '*.(SerialNumber|TokenCode|ProviderId)': ['123456', invalid],
    'AssumeRole.ProvidedContexts': [[{ ContextAssertion: 'text' }], invalid],
  },
  ignored: { '*.MinimumSessionTokenSize': 'It only pads the token, and changes no right.' },
  absent: {
    '*.SessionToken(Size|Utilization)': 'It only describes the length of the token.',
    '*.TrustedIdentityPropagationContext': 'No provider can be set up for it.',
  },
  guards: {
    '*.Policy': ['{}', '400 MalformedPolicyDocument'],
    '*.DurationSeconds': [9_999_999, invalid],
  },
};
