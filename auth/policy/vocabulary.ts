/** Names that policies may use. An unknown name is refused, because a `Deny` that depends on it would have no effect. */
import { actionAdvice } from '../actions.ts';
import { awsActions, pseudoActions } from './aws_actions.ts';
import { wildcardMatcher } from './grants.ts';

function keysOf(service: string, lines: readonly string[]): string[] {
  return lines.flatMap((names) => names.split(' ').map((name) => `${service}:${name}`));
}

/** Condition keys of AWS, in lower case. Those for features that don't exist here never have a value. */
const s3Keys: ReadonlySet<string> = new Set([
  ...keysOf('aws', [
    'assumedroot calledvia calledviafirst calledvialast chatbotsourcearn currenttime ec2instancesourceprivateipv4',
    'ec2instancesourcevpc epochtime federatedprovider fipsrequest multifactorauthage multifactorauthpresent',
    'principalaccount principalarn principalisawsservice principalorgid principalorgpaths principalservicename',
    'principalservicenameslist principaltype referer requestedregion resourceaccount resourceorgid',
    'resourceorgpaths securetransport sourceaccount sourcearn sourceidentity sourceip sourceorgid sourceorgpaths',
    'sourceowner sourcevpc sourcevpcarn sourcevpce tagkeys tokenissuetime useragent userid username viaawsservice',
    'vpceaccount vpceorgid vpceorgpaths vpcsourceip',
  ]),
  ...keysOf('s3', [
    'accessgrantscope accessgrantsinstancearn accessgrantslocationscope accesspointnetworkorigin',
    'dataaccesspointaccount dataaccesspointarn existingjoboperation existingjobpriority',
    'inventoryaccessibleoptionalfields jobsuspendedcause objectcreationoperation requestjoboperation',
    'requestjobpriority requestobjecttagkeys resourceaccount tlsversion authtype delimiter destinationregion',
    'if-match if-none-match isreplicationpauserequest locationconstraint max-keys object-lock-legal-hold',
    'object-lock-mode object-lock-remaining-retention-days object-lock-retain-until-date prefix signatureage',
    'signatureversion versionid x-amz-acl x-amz-bucket-namespace x-amz-content-sha256 x-amz-copy-source',
    'x-amz-grant-full-control x-amz-grant-read x-amz-grant-read-acp x-amz-grant-write x-amz-grant-write-acp',
    'x-amz-metadata-directive x-amz-object-ownership x-amz-server-side-encryption',
    'x-amz-server-side-encryption-aws-kms-key-id x-amz-server-side-encryption-customer-algorithm',
    'x-amz-storage-class x-amz-website-redirect-location',
  ]),
]);
const iamKeys: ReadonlySet<string> = new Set([
  ...keysOf('iam', [
    'awsservicename associatedresourcearn delegationduration delegationrequestowner',
    'fido-fips-140-2-certification fido-fips-140-3-certification fido-certification notificationchannel',
    'organizationspolicyid passedtoservice permissionsboundary policyarn registersecuritykey',
    'servicespecificcredentialagedays servicespecificcredentialservicename templatearn',
  ]),
  ...keysOf('sts', [
    'awsservicename durationseconds externalid identitytokenaudience requestcontextproviders rolesessionname',
    'signingalgorithm sourceidentity taskpolicyarn transitivetagkeys',
  ]),
]);

/** Beginnings of keys that end with the name of a tag, a claim or an attribute. */
const s3KeyPrefixes = [
  ...keysOf('aws', ['principaltag/ requesttag/ resourcetag/']),
  ...keysOf('s3', ['accesspointtag/ buckettag/ existingobjecttag/ requestobjecttag/']),
  'jwt:',
  'ldap:',
];
const iamKeyPrefixes = ['iam:resourcetag/', 'sts:requestcontext/'];

const ownServices = ['s3', 'iam', 'sts'];
const ownKeyServices = [...ownServices, 'aws', 'jwt', 'ldap'];
/** Services of AWS whose names look like a typing error in one of ours. */
const similarServices: ReadonlySet<string> = new Set([
  'aps',
  'oam',
  'ram',
  'ses',
  'sms',
  'sns',
  'sqs',
  'ts',
  'wam',
]);

function hasPrefix(key: string, prefixes: readonly string[]): boolean {
  return prefixes.some((prefix) => key.startsWith(prefix) && key.length > prefix.length);
}

/** Returns whether a bucket policy may use a condition key, given in lower case. */
export function isBucketKey(key: string): boolean {
  return s3Keys.has(key) || hasPrefix(key, s3KeyPrefixes) || isProviderKey(key);
}

/** Returns whether a key is a claim of an OIDC provider, such as `login.example.com/realm:sub` or `idp:8080:aud`. */
function isProviderKey(key: string): boolean {
  const [host = '', next = ''] = key.split(':');
  if (next === '' || ownKeyServices.includes(host)) return false;
  return /[./]/.test(host) || (/^\d/.test(next) && key.lastIndexOf(':') > host.length);
}

/** Returns whether an identity, session or trust policy may use a condition key, given in lower case. */
export function isIdentityKey(key: string): boolean {
  return (
    isBucketKey(key) ||
    iamKeys.has(key) ||
    hasPrefix(key, iamKeyPrefixes) ||
    isOfOtherService(key, ownKeyServices)
  );
}

function isOfOtherService(name: string, own: readonly string[]): boolean {
  const service = /^([a-z0-9-]+):./.exec(name)?.[1];
  if (service === undefined) return false;
  return similarServices.has(service) || !own.some((ours) => isWithinOneSlip(service, ours));
}

/** Returns whether two words differ by at most one wrong, missing or added letter, or by two swapped ones. */
function isWithinOneSlip(one: string, other: string): boolean {
  let [a, b] = [one, other];
  while (a !== '' && a[0] === b[0]) [a, b] = [a.slice(1), b.slice(1)];
  while (a !== '' && a.at(-1) === b.at(-1)) [a, b] = [a.slice(0, -1), b.slice(0, -1)];
  return (a.length <= 1 && b.length <= 1) || (b.length === 2 && a === b.charAt(1) + b.charAt(0));
}

const lowerActions: ReadonlySet<string> = new Set(awsActions.map((name) => name.toLowerCase()));
const lowerPseudoActions: ReadonlySet<string> = new Set(pseudoActions.map((name) => name.toLowerCase()));

/**
 * Checks an action of an identity, session or trust policy. It may contain wildcards, or belong to another service.
 * @param use.isGranting whether it stands in `Action` of an `Allow`, where a name without effect gives nobody access.
 * @returns what is wrong, or undefined
 */
export function actionMistake(pattern: string, use: { readonly isGranting: boolean }): string | undefined {
  const lower = pattern.toLowerCase();
  if (lowerActions.has(lower) || (use.isGranting && lowerPseudoActions.has(lower))) return undefined;
  if (isOfOtherService(lower, ownServices)) return undefined;
  if (/[*?]/.test(lower) && [...lowerActions].some(wildcardMatcher(lower))) return undefined;
  return `'${pattern.slice(0, 64)}' is not an action of S3, IAM or STS${actionAdvice(pattern, awsActions)}`;
}

/**
 * Checks a resource of an identity or session policy.
 * @returns what is wrong, or undefined
 */
export function resourceMistake(pattern: string): string | undefined {
  if (pattern === '*') return undefined;
  const [arn, partition = '', service = '', ...rest] = pattern.split(':');
  const shown = `'${pattern.slice(0, 128)}'`;
  const isWhole = rest.length >= 3 || (rest.length === 0 ? service : rest.at(-1)) === '*';
  if (arn !== 'arn' || !isWhole) return `${shown} is not '*' or an ARN such as 'arn:aws:s3:::bucket/*'`;
  if (ownServices.includes(service) && !wildcardMatcher(partition)('aws')) {
    return `${shown} must begin with 'arn:aws:'`;
  }
  return undefined;
}
