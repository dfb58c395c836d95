/**
 * The table of all condition keys. Validation, evaluation, warnings and docs/reference/condition-keys.md come from it.
 * https://docs.aws.amazon.com/service-authorization/latest/reference/
 */
import { isoTime } from '../../base/time/iso_time.ts';
import { knownActions, knownObjectActions, listingActions } from '../actions.ts';
import type { Credential } from '../credentials.ts';
import { awsActions } from './aws_actions.ts';
import { matchesWildcard } from './grants.ts';
import { isRoot, principalArn, principalId } from './identity.ts';
import type { ConditionValues, KeyFacts, TagPairs } from './key_facts.ts';
import { minioValues } from './minio/key_values.ts';

/** The names that AWS's reference gives the types. */
export type KeyType =
  'String' | 'ArrayOfString' | 'ARN' | 'ArrayOfARN' | 'Numeric' | 'Date' | 'Bool' | 'IPAddress';

type PolicyKind = 'bucket' | 'identity' | 'session' | 'trust';

/** @param key the whole key, in lower case */
type Read = (facts: KeyFacts, key: string) => string | number | boolean | readonly string[] | undefined;

/** The actions that have a key. */
interface Scope {
  readonly text: string;
  /** @param action in lower case */
  readonly has: (action: string) => boolean;
}

interface NamedKey {
  /** `KEY`, `CLAIM` and `NAME` at the end stand for any text. */
  readonly name: string;
  readonly type: KeyType;
}

interface KeyWithValue extends NamedKey {
  readonly actions: Scope;
  /** Describes the value in the manual. */
  readonly about: string;
  readonly value: Read;
  /** True if only the delivery of access logs has it, which only bucket policies decide. */
  readonly isOfDelivery?: true;
  /** Rewrites a text that a person has written to the form of the key's values. */
  readonly spell?: (text: string) => string;
}

type ConditionKey = KeyWithValue | (NamedKey & { readonly whyNone: string });

/** @param lines names of actions, which may have wildcards. Those that begin with `!` are left out. */
function only(...lines: string[]): Scope {
  const patterns = lines.flatMap((line) => line.split(' '));
  const matches = (name: string): boolean => patterns.some((pattern) => matchesWildcard(pattern, name));
  const expand = (): string[] =>
    awsActions.filter((name) => matches(name) && !matches(`!${name}`)).map((name) => name.toLowerCase());
  let actions: ReadonlySet<string> | undefined;
  return {
    text: patterns.join(', ').replaceAll('!', 'not '),
    has: (action) => (actions ??= new Set(expand())).has(action),
  };
}

const all: Scope = { text: 'all actions', has: () => true };
/** PutBucketReplication asks for `iam:PassRole`. */
const ofS3 = only('s3:* iam:PassRole');
const onObjects: Scope = { text: 'actions on objects', has: (action) => knownObjectActions.has(action) };
const listing = only(...listingActions);
const putObject = only('s3:PutObject');
const onUploads = 's3:AbortMultipartUpload s3:ListMultipartUploadParts';
const onStoredObjects = only('s3:*Object* s3:Replicate* s3:BypassGovernanceRetention !s3:*Bucket*');
const storing = `s3:PutObject s3:ReplicateObject ${onUploads}`;
const withContent = only(storing);
const withAcl = only(storing, 's3:PutObjectAcl s3:PutObjectVersionAcl s3:PutBucketAcl s3:CreateBucket');
/** A request that writes an object can need these too. */
const marking = 's3:PutObjectAcl s3:PutObjectTagging s3:PutObjectRetention s3:PutObjectLegalHold';
const tagging = only(storing, marking, 's3:PutObjectVersionTagging s3:ReplicateTags');
const locking = only(storing, marking, 's3:BypassGovernanceRetention s3:ReplicateTags s3:ReplicateDelete');
const copying = only(
  's3:PutObject',
  marking,
  's3:GetObject s3:GetObjectVersion s3:GetObject*Tagging s3:ListBucket',
);
const assuming = 'sts:AssumeRole sts:AssumeRoleWithWebIdentity sts:TagSession sts:SetSourceIdentity';
const withToken = only('sts:AssumeRoleWithWebIdentity sts:TagSession sts:SetSourceIdentity');
const settingTags = `s3:CreateBucket s3:TagResource iam:CreateUser iam:CreateRole iam:CreatePolicy iam:CreateOpenIDConnectProvider iam:CreateInstanceProfile iam:Tag* ${assuming}`;
const onUsersAndRoles = [
  'iam:*User* iam:*Role* iam:*AccessKey* iam:*LoginProfile iam:ChangePassword iam:SimulatePrincipalPolicy',
  'iam:ListMFADevices iam:ListSSHPublicKeys iam:ListSigningCertificates iam:ListServiceSpecificCredentials',
  '!iam:ListUsers !iam:ListRoles !iam:*Group',
];
const withBoundary: Scope = {
  ...only(...onUsersAndRoles, '!iam:*InstanceProfile'),
  text: 'actions of IAM on one user or role',
};
const onEntities: Scope = {
  ...only(
    assuming,
    ...onUsersAndRoles,
    'iam:*Policy* iam:*OpenIDConnectProvider* iam:*InstanceProfile iam:ListInstanceProfileTags',
    '!iam:*GroupPolicy !iam:*PasswordPolicy !iam:*CustomPolicy !iam:ListOpenIDConnectProviders',
    '!iam:CreateUser !iam:CreateRole !iam:CreatePolicy !iam:CreateOpenIDConnectProvider !iam:CreateInstanceProfile',
  ),
  text: 'actions of IAM and STS on an existing user, role, policy, provider or instance profile',
};

type Row = readonly [name: string, type: KeyType, about: string, value: Read];

function keys(actions: Scope, ...rows: Row[]): KeyWithValue[] {
  return rows.map(([name, type, about, value]) => ({ name, type, actions, about, value }));
}

function without(whyNone: string, names: Partial<Record<KeyType, string>>): ConditionKey[] {
  return Object.entries(names).flatMap(([type, line]) =>
    line.split(' ').map((name) => ({ name, type: type as KeyType, whyNone })),
  );
}

const header = (name: string): Row => [`s3:${name}`, 'String', 'the header', (f) => f.headers?.get(name)];

/** Headers that describe a new object. A multipart upload keeps them for its later requests. */
export const newObjectHeaders: ReadonlyMap<string, Scope> = new Map([
  ['x-amz-acl', withAcl],
  ['x-amz-grant-full-control', withAcl],
  ['x-amz-grant-read', withAcl],
  ['x-amz-grant-read-acp', withAcl],
  ['x-amz-grant-write', withAcl],
  ['x-amz-grant-write-acp', withAcl],
  ['x-amz-storage-class', withContent],
  ['x-amz-website-redirect-location', withContent],
  ['x-amz-server-side-encryption', withContent],
  ['x-amz-server-side-encryption-aws-kms-key-id', withContent],
  // Readers of objects send this one too.
  ['x-amz-server-side-encryption-customer-algorithm', ofS3],
]);

const fromContext: Read = ({ credential, context = credential?.context }, key) =>
  context !== undefined && Object.hasOwn(context, key) ? context[key] : undefined;

const providerClaim: KeyWithValue = {
  name: 'ISSUER:CLAIM',
  type: 'ArrayOfString',
  actions: withToken,
  about: 'any other claim of the token, such as `email` or `azp`; `oaud` is the claim `aud`',
  value: (f, key) => f.claims?.(key),
};

export const conditionKeys: readonly ConditionKey[] = [
  ...keys(
    all,
    ['aws:SourceIp', 'IPAddress', "the client's address", addresses],
    ['aws:SecureTransport', 'Bool', 'whether the client uses TLS', (f) => f.isSecure],
    ['aws:Referer', 'String', 'the header', (f) => f.headers?.get('referer')],
    ['aws:UserAgent', 'String', 'the header', (f) => f.headers?.get('user-agent')],
    ['aws:CurrentTime', 'Date', "the gateway's time", (f) => isoTime(f.nowMs)],
    [
      'aws:EpochTime',
      'Date',
      'that time in seconds since 1970',
      (f) => f.nowMs && Math.floor(f.nowMs / 1000),
    ],
    ['aws:RequestedRegion', 'String', "the store's region", (f) => f.region],
    ['aws:ResourceAccount', 'String', 'the account that owns the resource', (f) => f.resourceAccount],
    // Log delivery has no address, so a network fence would stop the logs if this key were false for it.
    ['aws:ViaAWSService', 'Bool', '`false`; none for log delivery', (f) => (f.delivery ? undefined : false)],
    [
      'aws:PrincipalIsAWSService',
      'Bool',
      '`false`; `true` for log delivery',
      (f) => f.delivery !== undefined,
    ],
    [
      'aws:PrincipalArn',
      'ARN',
      "the caller's ARN, or its role's",
      (f) => f.credential && callerArn(f.credential),
    ],
    [
      'aws:PrincipalAccount',
      'String',
      "the caller's account, or `anonymous`",
      (f) => f.credential?.accountId ?? anonymousName(f),
    ],
    ['aws:PrincipalType', 'String', 'the kind of caller, or `Anonymous`', principalType],
    [
      'aws:userid',
      'String',
      "the caller's ID, or `anonymous`",
      (f) => (f.credential ? principalId(f.credential) : anonymousName(f)),
    ],
    ['aws:username', 'String', 'the name of a user', userName],
    ['aws:PrincipalTag/KEY', 'String', 'a tag of the user, role or session', fromContext],
    [
      'aws:TokenIssueTime',
      'Date',
      'the start of a session',
      (f) => isoTime(f.credential?.temporary?.issuedMs),
    ],
    ['aws:MultiFactorAuthPresent', 'Bool', '`false` for a session', (f) => f.credential?.temporary && false],
    ['aws:SourceIdentity', 'String', "the source identity of a role's session", fromContext],
    ['aws:FederatedProvider', 'String', 'the ARN of the provider whose token got the role', fromContext],
    ['ISSUER:sub', 'String', 'the subject of that token', fromContext],
    ['ISSUER:aud', 'String', 'the audience for which that token was accepted', fromContext],
    ['ISSUER:amr', 'ArrayOfString', 'the methods of authentication in that token', fromContext],
    ['jwt:CLAIM', 'ArrayOfString', '`sub`, `iss`, `aud` and the `context_claims` of `[[oidc]]`', fromContext],
    ['ldap:username', 'String', 'the name of a person of the directory', fromContext],
    ['ldap:user', 'String', "the person's DN, in lower case", fromContext],
    ['ldap:groups', 'ArrayOfString', "the DNs of the person's groups, in lower case", fromContext],
  ),
  ...keys(
    putObject,
    ['aws:SourceArn', 'ARN', 'in log delivery, the logged bucket', (f) => f.delivery?.sourceArn],
    [
      'aws:SourceAccount',
      'String',
      "in log delivery, that bucket's account",
      (f) => f.delivery?.sourceAccount,
    ],
    [
      'aws:PrincipalServiceName',
      'String',
      'in log delivery, `logging.s3.amazonaws.com`',
      (f) => f.delivery?.service,
    ],
    ['aws:PrincipalServiceNamesList', 'ArrayOfString', 'the same', (f) => f.delivery?.service],
  ).map((key) => ({ ...key, isOfDelivery: true as const })),

  ...keys(
    ofS3,
    ['s3:ResourceAccount', 'String', 'the account that owns the bucket', (f) => f.resourceAccount],
    ['s3:TlsVersion', 'Numeric', "the client's version of TLS", (f) => f.tlsVersion],
    ['s3:authType', 'String', '`REST-HEADER`, `REST-QUERY-STRING` or `POST`', (f) => f.signature?.authType],
    ['s3:signatureversion', 'String', '`AWS4-HMAC-SHA256`, or `AWS` for version 2', signatureVersion],
    ['s3:signatureAge', 'Numeric', 'milliseconds since the request was signed', signatureAgeMs],
    header('x-amz-content-sha256'),
  ),
  ...keys(
    listing,
    ['s3:prefix', 'String', 'the parameter', (f) => f.prefix],
    ['s3:delimiter', 'String', 'the parameter', (f) => f.query?.get('delimiter')],
    ['s3:max-keys', 'Numeric', 'the parameter', (f) => f.query?.get('max-keys')],
  ),
  ...keys(
    only('s3:CreateBucket'),
    ['s3:LocationConstraint', 'String', 'the region in the body', (f) => f.locationConstraint],
    header('x-amz-object-ownership'),
  ),
  ...keys(
    only(
      's3:*ObjectVersion* s3:*Retention s3:*LegalHold s3:RestoreObject s3:ReplicateObject s3:ReplicateTags',
      's3:ReplicateDeleteVersion',
    ),
    ['s3:VersionId', 'String', 'the version that the request names', (f) => f.versionId],
  ),
  ...keys(onStoredObjects, [
    's3:ExistingObjectTag/KEY',
    'String',
    'a tag of the stored object',
    tagIn('objectTags'),
  ]),
  ...[
    ...keys(onObjects, [
      's3:if-match',
      'String',
      'the ETag of the condition, or `*`',
      (f) => eTagList(f.ifMatch?.()),
    ]),
    ...keys(only('s3:PutObject s3:GetObject* s3:ListMultipartUploadParts'), [
      's3:if-none-match',
      'String',
      'the ETag of the condition; in a write only `*`',
      (f) => eTagList(f.ifNoneMatch?.()),
    ]),
  ].map((key) => ({ ...key, spell: quotedETag })),
  ...keys(
    tagging,
    ['s3:RequestObjectTag/KEY', 'String', 'a tag that the object gets', tagIn('newObjectTags')],
    ['s3:RequestObjectTagKeys', 'ArrayOfString', 'the keys of those tags', (f) => tagKeys(f.newObjectTags)],
  ),
  ...keys(
    locking,
    ['s3:object-lock-mode', 'String', 'the mode of the requested retention', (f) => f.retention?.mode],
    ['s3:object-lock-retain-until-date', 'Date', 'its end', (f) => isoTime(f.retention?.untilMs)],
    ['s3:object-lock-remaining-retention-days', 'Numeric', 'the days until then, rounded up', remainingDays],
    ['s3:object-lock-legal-hold', 'String', 'the requested hold: `ON` or `OFF`', legalHoldStatus],
  ),
  ...keys(
    copying,
    ['s3:x-amz-copy-source', 'String', 'in a copy, its source as `bucket/key`', (f) => f.copySource?.()],
    ['s3:x-amz-metadata-directive', 'String', 'in CopyObject, the header', metadataDirective],
  ),
  ...keys(putObject, [
    's3:ObjectCreationOperation',
    'Bool',
    '`false` for the start and the parts of an upload',
    createsObject,
  ]),
  ...[...newObjectHeaders].flatMap(([name, actions]) =>
    keys(actions, [
      `s3:${name}`,
      'String',
      'the header',
      (f) => (f.uploadHeaders ? f.uploadHeaders[name] : usedHeaders(f, actions)?.get(name)),
    ]),
  ),

  ...keys(only(settingTags), [
    'aws:RequestTag/KEY',
    'String',
    'a tag that the request sets',
    tagIn('requestTags'),
  ]),
  ...keys(only(settingTags, 's3:UntagResource iam:Untag*'), [
    'aws:TagKeys',
    'ArrayOfString',
    'the keys of the tags that the request sets or removes',
    (f) => f.removedTagKeys ?? tagKeys(f.requestTags),
  ]),
  ...keys(
    onEntities,
    ['aws:ResourceTag/KEY', 'String', 'one of its tags', tagIn('resourceTags')],
    ['iam:ResourceTag/KEY', 'String', 'the same', tagIn('resourceTags')],
  ),
  ...keys(withBoundary, [
    'iam:PermissionsBoundary',
    'ARN',
    'the boundary that the request sets, or else that of the user or role',
    (f) => f.boundaryArn,
  ]),
  ...keys(only('iam:Attach* iam:Detach*'), ['iam:PolicyARN', 'ARN', 'the parameter', (f) => f.policyArn]),
  ...keys(only('iam:*'), [
    'minio:action',
    'String',
    "in MinIO's admin API, the name of the route's action there, such as `admin:CreateUser`",
    (f) => f.minioAction,
  ]),
  ...keys(only(assuming, 'sts:GetSessionToken'), [
    'sts:DurationSeconds',
    'Numeric',
    'the parameter, or its default',
    (f) => f.durationS,
  ]),
  ...keys(
    only(assuming),
    ['sts:RoleSessionName', 'String', 'the parameter', (f) => f.sessionName],
    ['sts:SourceIdentity', 'String', 'the source identity of the new session', (f) => f.sourceIdentity],
    ['sts:TransitiveTagKeys', 'ArrayOfString', 'the keys of its transitive tags', (f) => f.transitiveTagKeys],
  ),
  ...keys(only('sts:AssumeRole sts:TagSession sts:SetSourceIdentity'), [
    'sts:ExternalId',
    'String',
    'the parameter',
    (f) => f.externalId,
  ]),
  providerClaim,

  ...without('s3d has no VPCs; use aws:SourceIp', {
    String: 'aws:SourceVpc aws:SourceVpce aws:VpceAccount aws:VpceOrgID aws:Ec2InstanceSourceVpc',
    ArrayOfString: 'aws:VpceOrgPaths',
    ARN: 'aws:SourceVpcArn',
    IPAddress: 'aws:VpcSourceIp aws:Ec2InstanceSourcePrivateIPv4',
  }),
  ...without('s3d has no organizations; use aws:PrincipalAccount or aws:ResourceAccount', {
    String: 'aws:PrincipalOrgID aws:ResourceOrgID aws:SourceOrgID iam:OrganizationsPolicyId',
    ArrayOfString: 'aws:PrincipalOrgPaths aws:ResourceOrgPaths aws:SourceOrgPaths',
    ARN: 'sts:TaskPolicyArn',
    Bool: 'aws:AssumedRoot',
  }),
  ...without("s3d works with none of AWS's other services", {
    String:
      'aws:CalledViaFirst aws:CalledViaLast aws:SourceOwner iam:AWSServiceName iam:PassedToService iam:ServiceSpecificCredentialServiceName sts:AWSServiceName sts:RequestContext/KEY',
    ArrayOfString: 'aws:CalledVia',
    ARN: 'aws:ChatbotSourceArn iam:AssociatedResourceArn',
    ArrayOfARN: 'sts:RequestContextProviders',
    Numeric: 'iam:ServiceSpecificCredentialAgeDays',
  }),
  ...without('s3d has no MFA devices', {
    String:
      'iam:FIDO-certification iam:FIDO-FIPS-140-2-certification iam:FIDO-FIPS-140-3-certification iam:RegisterSecurityKey',
    Numeric: 'aws:MultiFactorAuthAge',
  }),
  ...without('s3d has no FIPS endpoints', { Bool: 'aws:FipsRequest' }),
  ...without('s3d has no access points', {
    String: 's3:AccessPointNetworkOrigin s3:AccessPointTag/KEY s3:DataAccessPointAccount',
    ARN: 's3:DataAccessPointArn',
  }),
  ...without('s3d has no S3 Access Grants', {
    String: 's3:AccessGrantScope s3:AccessGrantsLocationScope',
    ARN: 's3:AccessGrantsInstanceArn',
  }),
  ...without('s3d has no S3 Batch Operations', {
    String: 's3:ExistingJobOperation s3:RequestJobOperation s3:JobSuspendedCause',
    Numeric: 's3:ExistingJobPriority s3:RequestJobPriority',
  }),
  ...without('s3d has no inventory reports', { ArrayOfString: 's3:InventoryAccessibleOptionalFields' }),
  ...without('s3d has no action s3:PauseReplication', {
    String: 's3:destinationRegion',
    Bool: 's3:isReplicationPauseRequest',
  }),
  ...without('s3d has one namespace for all buckets', { String: 's3:x-amz-bucket-namespace' }),
  ...without("the tags of a bucket don't decide access in s3d; name the buckets in Resource", {
    String: 's3:BucketTag/KEY',
  }),
  ...without('s3d has no delegation requests', {
    String: 'iam:DelegationDuration iam:NotificationChannel',
    ARN: 'iam:DelegationRequestOwner iam:TemplateArn',
  }),
  ...without('s3d issues no identity tokens', {
    String: 'sts:SigningAlgorithm',
    ArrayOfString: 'sts:IdentityTokenAudience',
  }),
  ...without('s3d has no SAML providers', { String: 'saml:NAME' }),
  ...without('a directory gives only ldap:username, ldap:user and ldap:groups', { String: 'ldap:NAME' }),
];

/** The values of the keys that have a fixed set. A request with another value in such a header is refused. */
const choices: ReadonlyMap<string, string> = new Map([
  ['aws:viaawsservice', 'false'],
  ['aws:multifactorauthpresent', 'false'],
  ['aws:principaltype', 'Account User AssumedRole FederatedUser Anonymous'],
  ['s3:authtype', 'REST-HEADER REST-QUERY-STRING POST'],
  ['s3:signatureversion', 'AWS4-HMAC-SHA256 AWS'],
  ['s3:object-lock-mode', 'GOVERNANCE COMPLIANCE'],
  ['s3:object-lock-legal-hold', 'ON OFF'],
  ['s3:x-amz-metadata-directive', 'COPY REPLACE'],
  ['s3:x-amz-object-ownership', 'BucketOwnerEnforced BucketOwnerPreferred ObjectWriter'],
  ['s3:x-amz-server-side-encryption', 'AES256 aws:kms aws:kms:dsse'],
  ['s3:x-amz-server-side-encryption-customer-algorithm', 'AES256'],
  [
    's3:x-amz-acl',
    'private public-read public-read-write authenticated-read aws-exec-read bucket-owner-read bucket-owner-full-control log-delivery-write',
  ],
]);

/** Returns all values that a key, given in lower case, can have. Undefined if they aren't a fixed set. */
export function choicesOfKey(key: string): readonly string[] | undefined {
  return choices.get(key)?.split(' ');
}

/** The keys that tell a direct request from that of a service. For an anonymous caller, only a Deny sees their values. */
export const serviceFlags: ReadonlySet<string> = new Set(['aws:viaawsservice', 'aws:principalisawsservice']);

/** The keys that are `anonymous` for an anonymous caller. That value can keep such a caller out, but never lets one in. */
export const callerNames: ReadonlySet<string> = new Set(['aws:userid', 'aws:principalaccount']);

/** The placeholders keep their case, so that no key of a policy is taken for one. */
const byName: ReadonlyMap<string, ConditionKey> = new Map(
  conditionKeys.map((key) => [
    key.name.replace(/[^:/]+/g, (part) => (/^[A-Z]+$/.test(part) ? 'ANY' : part.toLowerCase())),
    key,
  ]),
);

/** Returns the entry of a key, given in lower case. The claims of a role's provider aren't found. */
export function namedKey(key: string): ConditionKey | undefined {
  const family = (end: number): ConditionKey | undefined =>
    end < key.length - 1 ? byName.get(`${key.slice(0, end + 1)}ANY`) : undefined;
  return byName.get(key) ?? family(key.indexOf('/')) ?? family(key.indexOf(':'));
}

/** An issuer can have any name, so each key that isn't in the table counts as a claim. */
function entryOf(key: string): ConditionKey {
  const exact = byName.get(key);
  if (exact !== undefined) return exact;
  // In `ldap:5556/dex:sub`, the first part is the host of an issuer.
  const hasPort = /^\w+:\d+[/:]/.test(key);
  return (
    (hasPort ? undefined : namedKey(key)) ??
    byName.get(`ANY${key.slice(key.lastIndexOf(':'))}`) ??
    providerClaim
  );
}

/** Returns a function that computes the values of a key, given in lower case, when a policy asks for them. */
export function keyValues(facts: KeyFacts): ConditionValues {
  const action = facts.action?.toLowerCase();
  return (key) => {
    if (key.startsWith('minio:') && key !== 'minio:action') return minioValues(facts, key);
    const entry = entryOf(key);
    if ('whyNone' in entry) return undefined;
    if (action === undefined ? key.startsWith('s3:') : !entry.actions.has(action)) return undefined;
    const value = entry.value(facts, key);
    if (typeof value === 'object') return value.length === 0 ? undefined : value;
    return value === undefined ? undefined : [String(value)];
  };
}

/**
 * Returns the values of the condition keys that depend on the caller alone.
 * @param credential undefined for anonymous callers.
 */
export function credentialValues(credential: Credential | undefined): ConditionValues {
  return keyValues({ credential, isAnonymous: credential === undefined });
}

/** Returns a value of a policy or a simulation in the form that requests give it. */
export function spellValue(key: string, text: string): string {
  const entry = entryOf(key);
  return 'spell' in entry ? entry.spell(text) : text;
}

/** Returns the type of a key, given in lower case. Claims and the keys of other services can have any type. */
export function typeOfKey(key: string): KeyType | undefined {
  const { name, type } = entryOf(key);
  return name.endsWith(':CLAIM') ? undefined : type;
}

/**
 * Returns why no request has a value for a key, as a clause that can follow "because". Undefined if one may have it.
 * @param key in lower case
 * @param use.actions the actions of S3, IAM and STS that the statement covers, in any case
 */
export function whyNoValue(
  key: string,
  use: { readonly kind: PolicyKind; readonly actions: readonly string[] },
): string | undefined {
  const entry = entryOf(key);
  if ('whyNone' in entry) return entry.whyNone;
  if (entry.isOfDelivery === true && use.kind !== 'bucket')
    return 'only the delivery of access logs has it, and only bucket policies decide that';
  const having = use.actions.map((action) => action.toLowerCase()).filter(entry.actions.has);
  if (entry === providerClaim && (use.kind !== 'trust' || having.length === 0)) {
    return /^[\w-]+:\D/.test(key)
      ? 'it belongs to a service that s3d lacks'
      : 'only the trust policy sees this claim, in sts:AssumeRoleWithWebIdentity; a session keeps sub, aud and amr';
  }
  // A Deny on this key also binds a sign-in without a role.
  if (key === 'sts:durationseconds' && use.kind !== 'bucket' && having.length > 0) return undefined;
  if (use.actions.length === 0 || having.some((action) => decides(use.kind, action))) return undefined;
  return having.length === 0
    ? `it exists only for ${entry.actions.text}`
    : `${use.kind} policies decide none of the statement's actions that have it`;
}

function decides(kind: PolicyKind, action: string): boolean {
  if (kind === 'bucket') return knownActions.has(action) && action !== 's3:createbucket';
  return kind === 'trust' ? action.startsWith('sts:') : action !== 'sts:assumerolewithwebidentity';
}

/** `forEachAddress` decides for each of them alone. One that is unknown lies in no range. */
function addresses({ address, claimedAddresses = [] }: KeyFacts): string | string[] | undefined {
  return claimedAddresses.length === 0
    ? address
    : [address, ...claimedAddresses].map((one) => one ?? 'unknown');
}

/** As in AWS, all sessions of a role have the ARN of the role here. */
function callerArn(credential: Credential): string {
  const { accountId, principal } = credential;
  if (principal?.kind !== 'role') return principalArn(credential);
  return `arn:aws:iam::${accountId}:role${principal.path}${principal.name}`;
}

function anonymousName({ isAnonymous }: KeyFacts): string | undefined {
  return isAnonymous === true ? 'anonymous' : undefined;
}

function principalType({ credential, isAnonymous }: KeyFacts): string | undefined {
  if (credential === undefined) return isAnonymous === true ? 'Anonymous' : undefined;
  const types = { user: 'User', role: 'AssumedRole', external: 'FederatedUser' };
  return isRoot(credential) ? 'Account' : types[credential.principal?.kind ?? 'user'];
}

/** Only users have it. Otherwise a person who is called `ann` at a provider would get the folder of the user `ann`. */
function userName({ credential }: KeyFacts): string | undefined {
  return (credential?.principal?.kind ?? 'user') === 'user' ? credential?.displayName : undefined;
}

/** Condition keys ignore case, so the tag's name is compared in lower case. */
function tagIn(fact: 'objectTags' | 'newObjectTags' | 'requestTags' | 'resourceTags'): Read {
  return (facts, key) => {
    const wanted = key.slice(key.indexOf('/') + 1);
    return [...(facts[fact] ?? [])]
      .filter(([name]) => name.toLowerCase() === wanted)
      .map(([, value]) => value);
  };
}

/** A header that the operation ignores must not meet a condition. */
function usedHeaders({ action = '', headers }: KeyFacts, scope: Scope): KeyFacts['headers'] {
  return scope !== ofS3 && onUploads.split(' ').includes(action) ? undefined : headers;
}

function tagKeys(tags: TagPairs | undefined): string[] {
  return [...new Map(tags).keys()];
}

function signatureVersion({ signature }: KeyFacts): string | undefined {
  return signature && (signature.version === 2 ? 'AWS' : 'AWS4-HMAC-SHA256');
}

function signatureAgeMs({ signature, nowMs }: KeyFacts): number | undefined {
  return signature && nowMs !== undefined ? Math.max(0, Math.floor(nowMs - signature.signedAtMs)) : undefined;
}

function remainingDays({ retention, nowMs }: KeyFacts): number | undefined {
  return retention && nowMs !== undefined ? Math.ceil((retention.untilMs - nowMs) / 86_400_000) : undefined;
}

function legalHoldStatus({ legalHold }: KeyFacts): string | undefined {
  if (legalHold === undefined) return undefined;
  return legalHold ? 'ON' : 'OFF';
}

function metadataDirective({ operation, headers }: KeyFacts): string | undefined {
  return operation === 'CopyObject' ? headers?.get('x-amz-metadata-directive') : undefined;
}

/** Policies that require conditional writes use this, because only the last request of an upload has conditions. */
function createsObject({ query }: KeyFacts): boolean | undefined {
  return query && query.get('uploads') === undefined && query.get('partNumber') === undefined;
}

/** A list is one value. Otherwise a client could meet a condition by adding the allowed ETag to its own. */
function eTagList(eTags: readonly string[] = []): string | undefined {
  return eTags.length === 0 ? undefined : eTags.map((eTag) => (eTag === '*' ? eTag : `"${eTag}"`)).join(', ');
}

/** Adds the quotes, except to a pattern that is meant to match `*` too. */
function quotedETag(text: string): string {
  return text.includes('"') || /^\**(?:\?\**)?$/.test(text) || text === '${*}' ? text : `"${text}"`;
}
