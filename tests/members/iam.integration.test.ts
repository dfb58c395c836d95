import * as iamSdk from '@aws-sdk/client-iam';
import * as stsSdk from '@aws-sdk/client-sts';
import { test } from 'vitest';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { actionsBySubject } from '../../iam/api/actions.ts';
import { accountId, allow, documentOf, openIam } from '../../iam/api/testing/harness.ts';
import { oidcOptions, testProviders } from '../../iam/providers/testing/providers.ts';
import type { Actions } from '../../iam/query/actions.ts';
import { Parameters } from '../../iam/query/parameters.ts';
import { queryProtocol } from '../../iam/query/protocol.ts';
import { stsActions } from '../../iam/sts/actions.ts';
import { openGateway, trust } from '../../iam/sts/testing/gateway.ts';
import { assumeRoleWithWebIdentity } from '../../iam/sts/web_identity.ts';
import { createHarness, region } from '../../s3/testing/harness.ts';
import { OidcProvider } from '../harness/oidc_provider.ts';
import { iamTable, stsTable } from './iam_tables.ts';
import { clientOptions, Survey, watch, type Fields } from './survey.ts';

const arn = (rest: string): string => `arn:aws:iam::${accountId}:${rest}`;
const policy = documentOf(allow('*'));
const Tags = ['a', 'b'].map((Key) => ({ Key, Value: '1' }));
const password = 'long enough';

/** Returns an input for all actions of IAM, in which each entity has this name. */
function inputFor(name: string): Fields {
  return {
    ...{ UserName: name, GroupName: name, RoleName: name, PolicyName: name, InstanceProfileName: name },
    ...{ NewUserName: name, NewGroupName: name, Path: '/', NewPath: '/', PathPrefix: '/' },
    ...{ PolicyArn: arn(`policy/${name}`), PermissionsBoundary: arn(`policy/${name}`), VersionId: 'v1' },
    ...{ PolicyDocument: policy, AssumeRolePolicyDocument: trust(), SetAsDefault: false },
    ...{ Description: 'text', MaxSessionDuration: 3600, Tags, TagKeys: ['a'], Status: 'Active' },
    ...{ Password: password, OldPassword: password, NewPassword: password, PasswordResetRequired: false },
    ...{ Url: `https://${name}.test`, OpenIDConnectProviderArn: arn(`oidc-provider/${name}.test`) },
    ...{ ClientID: 'a', ClientIDList: ['b'], ThumbprintList: ['a'.repeat(40)] },
    ...{ Scope: 'Local', OnlyAttached: true, PolicyUsageFilter: 'PermissionsPolicy' },
    ...{ PolicySourceArn: arn(`user/${name}`), CallerArn: arn(`user/${name}`), ResourceOwner: arn('root') },
    ...{ ActionNames: ['s3:GetObject', 's3:PutObject'], ResourceArns: ['arn:aws:s3:::data/a'] },
    PolicyInputList: [documentOf(allow('*', '*', { StringEquals: { 'aws:Referer': 'a' } })), policy],
    PermissionsBoundaryPolicyInputList: [documentOf(allow('s3:GetObject'))],
    ResourcePolicy: documentOf({ ...allow('s3:DeleteObject', 'arn:aws:s3:::data/*'), Principal: '*' }),
    ContextEntries: [{ ContextKeyName: 'aws:UserAgent', ContextKeyValues: ['a'] }],
  };
}

test('each member of IAM is handled, refused or harmless', async () => {
  const { iam, as, audit } = await openIam();
  const served = Object.values(actionsBySubject).flatMap((actions) => Object.keys(actions));
  const survey = new Survey({
    sdk: iamSdk,
    client: iam,
    served,
    table: iamTable,
    countChanges: () => audit.length,
    lookups: watchLookups(),
  });
  const callAll = async (input: Fields, ...patterns: RegExp[]): Promise<void> => {
    for (const name of new Set(patterns.flatMap((pattern) => served.filter((one) => pattern.test(one)))))
      await survey.call(name, input);
  };

  for (const name of ['a', 'b'])
    await callAll(inputFor(name), /^CreatePolicy$/, /^Create/, /^(?:Put|Tag|Attach|AddUser)/);
  const { AccessKey: key } = await iam.createAccessKey({ UserName: 'a' });
  const a = { ...inputFor('a'), AccessKeyId: key?.AccessKeyId };
  const client = as({ accessKeyId: a.AccessKeyId ?? '', secretAccessKey: key?.SecretAccessKey ?? '' });
  await survey.call('ChangePassword', { ...a, NewPassword: 'another password' }, { client });
  await survey.call('UpdateAssumeRolePolicy', { ...a, PolicyDocument: trust() });
  await callAll(a, /^(?:Add|Set|Update(?!Assume))/);

  // With two entries in each list, there is a second page.
  await callAll({ ...a, PolicyName: 'b', PolicyArn: arn('policy/b') }, /^(?:Put|Attach)/);
  await callAll({ ...a, GroupName: 'b', InstanceProfileName: 'b' }, /^Add/);
  await survey.call('AddUserToGroup', { ...a, UserName: 'b' });
  for (const name of served.filter((one) => /^(?:Get(?!AccountPassword)|List|Simulate)/.test(one))) {
    const { Marker } = await survey.call(name, { ...a, MaxItems: 1 });
    if (Marker !== undefined) await survey.call(name, { ...a, Marker });
  }
  await survey.call('ListEntitiesForPolicy', { ...a, EntityFilter: 'User' });
  await survey.call('GetAccountPasswordPolicy', a, { outcome: '404 NoSuchEntityException' });

  const parts = /^(?:Untag|Detach|Remove|Delete(?:.+Policy|.+Boundary|PolicyVersion|AccessKey|LoginProfile))/;
  await callAll({ ...a, VersionId: 'v2' }, parts);
  await callAll(
    inputFor('c'),
    /^CreatePolicy$/,
    /^Create(?:User|Group|Role|Open|Instance)/,
    /^Delete(?:User|Group|Role|Open.*|Instance.*)$/,
    /^DeletePolicy$/,
  );
  for (const name of survey.missing)
    await survey.call(name, {}, { outcome: '501 NotImplemented|400 InvalidAction' });
  await survey.check('iam.txt');
});

test('each member of STS is handled, refused or harmless', async () => {
  await using provider = await OidcProvider.start();
  const gateway = await openGateway();
  const { credentials, directory, harness, log } = gateway;
  const { providers } = testProviders({ directory, oidc: [oidcOptions(provider.issuer)] });
  const sts: Actions = {
    ...stsActions(gateway),
    AssumeRoleWithWebIdentity: {
      unsigned: (call) => assumeRoleWithWebIdentity(call, { ...gateway, providers }),
    },
  };
  const queryApi = queryProtocol({ iam: {}, sts, credentials, region, clock: Date.now, logger: quietLogger });
  const { app } = createHarness({ backend: harness.backend, credentials, queryApi });
  const served = Object.keys(sts);
  const survey = new Survey({
    sdk: stsSdk,
    client: new stsSdk.STS(clientOptions(app)),
    served,
    table: stsTable,
    countChanges: () => log.length,
    lookups: watchLookups(),
  });

  const Principal = { AWS: accountId, Federated: arn(`oidc-provider/${new URL(provider.issuer).host}`) };
  const input = {
    ...(await gateway.addRole('job', { trustPolicy: trust({ Principal }) })),
    ...{ Policy: policy, PolicyArns: [{ arn: 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess' }] },
    ...{ DurationSeconds: 900, Tags, TransitiveTagKeys: ['a'], ExternalId: 'text', SourceIdentity: 'ann' },
    WebIdentityToken: await provider.token({ sub: 'ann', 'https://aws.amazon.com/source_identity': 'ann' }),
  };
  for (const name of served) await survey.call(name, input);
  for (const name of survey.missing) await survey.call(name, {}, { outcome: '400 InvalidAction' });
  await survey.check('sts.txt');
});

function watchLookups(): Set<string> {
  const lookups = new Set<string>();
  watch(Parameters.prototype, ['optional', 'integer', 'choice', 'members'], (name) => {
    lookups.add(`body ${name.slice(name.lastIndexOf('.') + 1)}`);
  });
  return lookups;
}
