import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { IAM } from '@aws-sdk/client-iam';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { STS, type AssumeRoleWithWebIdentityRequest, type Credentials } from '@aws-sdk/client-sts';
import { Agent, request } from 'undici';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { canRunSlapd, ldapNames, startSlapd } from '../../harness/ldap_server.ts';
import { OidcProvider } from '../../harness/oidc_provider.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig } from '../../harness/test_config.ts';

const account = '111111111111';
const noRole = 'arn:xxx:xxx:xxx:xxxx';
const stack = new AsyncDisposableStack();
let idp: OidcProvider;
let endpoint: { url: string; caFile: string };
let logFile: string;
let iam: IAM;
let sts: STS;

const document = (...Statement: object[]): string => JSON.stringify({ Version: '2012-10-17', Statement });
const writing = (...folders: string[]): string =>
  document({
    Effect: 'Allow',
    Action: 's3:PutObject',
    Resource: folders.map((folder) => `arn:aws:s3:::home/${folder}/*`),
  });

beforeAll(async () => {
  idp = stack.use(await OidcProvider.start());
  const ldap = stack.use(await startSlapd());
  const extra = `[[oidc]]
    name = "company"
    issuer = "${idp.issuer}"
    account_id = "${account}"
    client_id = "s3d"
    policy_claim = "policy"
    [ldap]
    url = "${ldap.url}"
    ca_file = "${ldap.caFile}"
    account_id = "${account}"
    bind_dn = "${ldapNames.lookupDn}"
    bind_password_env = "BIND_PASSWORD"
    user_base = "${ldapNames.people}"
    rules = [{ dn = "*", policies = ["home"] }]`;
  const config = stack.adopt(await writeTestConfig({ nodes: 0, databases: 0, extra }), (one) => one.remove());
  logFile = join(config.directory, 'log');
  const env = { BIND_PASSWORD: ldapNames.lookupPassword };
  const server = await ServerProcess.start({ name: 'server', args: ['-config', config.file], logFile, env });
  stack.defer(async () => {
    await server.kill('SIGKILL');
  });
  expect(idp.requests).toEqual([]);
  endpoint = { url: server.url, caFile: join(config.basePath, 'certs/ca.pem') };
  const requestHandler = { httpsAgent: { ca: readFileSync(endpoint.caFile) } };
  const settings = {
    endpoint: server.url,
    region: testRegion,
    credentials: testKeys,
    maxAttempts: 1,
    requestHandler,
  };
  [iam, sts] = [new IAM(settings), new STS(settings)];
  await awsSdk(endpoint).send(new CreateBucketCommand({ Bucket: 'home' }));
  const PolicyDocument = writing('${jwt:preferred_username}', '${ldap:username}', '${aws:PrincipalTag/team}');
  await iam.createPolicy({ PolicyName: 'home', PolicyDocument });
});
afterAll(() => stack.disposeAsync());

const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: unknown) => (error as Error).name,
  );

function put(credentials: Omit<Credentials, 'Expiration'> | undefined, Key: string): Promise<string> {
  const {
    AccessKeyId: accessKeyId = '',
    SecretAccessKey: secretAccessKey = '',
    SessionToken: sessionToken,
  } = credentials!;
  const keys = { accessKeyId, secretAccessKey, sessionToken };
  return outcomeOf(
    awsSdk({ ...endpoint, keys }).send(new PutObjectCommand({ Bucket: 'home', Key, Body: 'text' })),
  );
}

async function assume(claims: Record<string, unknown>, more: Partial<AssumeRoleWithWebIdentityRequest> = {}) {
  const WebIdentityToken = await idp.token(claims);
  return sts.assumeRoleWithWebIdentity({
    RoleArn: noRole,
    RoleSessionName: 'job',
    WebIdentityToken,
    ...more,
  });
}

/** Creates a role that trusts the subject `ann`. */
async function addRole(RoleName: string, Action: string[]): Promise<{ RoleArn: string | undefined }> {
  const name = idp.issuer.replace('http://', '');
  const Principal = { Federated: `arn:aws:iam::${account}:oidc-provider/${name}` };
  const trust = document({
    Effect: 'Allow',
    Action,
    Principal,
    Condition: { StringEquals: { [`${name}:sub`]: 'ann' } },
  });
  const { Role } = await iam.createRole({ RoleName, AssumeRolePolicyDocument: trust });
  await iam.attachRolePolicy({ RoleName, PolicyArn: `arn:aws:iam::${account}:policy/home` });
  return { RoleArn: Role?.Arn };
}

describe.skipIf(!canRunSlapd)('sign-in (needs slapd)', () => {
  test('a token without a role gets the policies that its claims map to', async () => {
    const claims = { policy: 'home', preferred_username: 'ann' };
    const { Credentials: keys, ...answer } = await assume(claims);
    expect(answer).toMatchObject({
      SubjectFromWebIdentityToken: 'ann',
      Audience: 's3d',
      Provider: idp.issuer,
    });
    expect([await put(keys, 'ann/a'), await put(keys, 'bob/a')]).toEqual(['ok', 'AccessDenied']);
    const narrow = (await assume(claims, { Policy: writing('ann/in') })).Credentials;
    expect([await put(narrow, 'ann/in/a'), await put(narrow, 'ann/a')]).toEqual(['ok', 'AccessDenied']);
    expect(await put((await assume({ ...claims, preferred_username: '*' })).Credentials, 'bob/a')).toBe(
      'AccessDenied',
    );
    expect(await outcomeOf(assume({}))).toBe('AccessDenied');
    expect(await outcomeOf(assume({ ...claims, exp: 1 }))).toBe('ExpiredTokenException');
    expect(await outcomeOf(assume({ ...claims, aud: 'other' }))).toBe('InvalidIdentityTokenException');
    expect(await outcomeOf(assume(claims, { DurationSeconds: 13 * 3600 }))).toBe('ValidationError');
    expect(await outcomeOf(assume(claims, { RoleArn: `arn:aws:iam::${account}:role/none` }))).toBe(
      'AccessDenied',
    );
  });

  test('with a role, its trust policy decides, also about tags', async () => {
    const plain = await addRole('plain', ['sts:AssumeRoleWithWebIdentity']);
    const tagged = await addRole('tagged', ['sts:AssumeRoleWithWebIdentity', 'sts:TagSession']);
    const tags = (value: unknown) => ({ 'https://aws.amazon.com/tags': { principal_tags: { team: value } } });
    expect(await outcomeOf(assume({}, plain))).toBe('ok');
    expect(await outcomeOf(assume({ sub: 'bob', policy: 'home' }, plain))).toBe('AccessDenied');
    expect(await outcomeOf(assume(tags(['red']), plain))).toBe('AccessDenied');
    expect(await outcomeOf(assume(tags(7), tagged))).toBe('InvalidIdentityTokenException');
    const { Credentials: keys } = await assume(tags(['red']), tagged);
    expect([await put(keys, 'red/a'), await put(keys, 'blue/a')]).toEqual(['ok', 'AccessDenied']);
  });

  test("a provider of the IAM API adds audiences, can't set jwt: keys, and takes its sessions with it", async () => {
    const role = await addRole('app', ['sts:AssumeRoleWithWebIdentity']);
    const claims = { aud: 'app', preferred_username: 'ann' };
    expect(await outcomeOf(assume(claims, role))).toBe('InvalidIdentityTokenException');
    const { OpenIDConnectProviderArn } = await iam.createOpenIDConnectProvider({
      Url: idp.issuer,
      ClientIDList: ['app'],
    });
    const { Credentials: keys } = await assume(claims, role);
    expect(await put(keys, 'ann/a')).toBe('AccessDenied');
    await iam.deleteOpenIDConnectProvider({ OpenIDConnectProviderArn });
    await expect.poll(() => put(keys, 'ann/a')).toBe('InvalidAccessKeyId');
  });

  test('an LDAP password gets a session, and no secret reaches the log', async () => {
    const dispatcher = new Agent({ connect: { ca: readFileSync(endpoint.caFile) } });
    stack.defer(() => dispatcher.close());
    const signIn = async (LDAPPassword: string): Promise<string> => {
      const query = new URLSearchParams({
        Action: 'AssumeRoleWithLDAPIdentity',
        Version: '2011-06-15',
        LDAPUsername: 'BOB',
        LDAPPassword,
      });
      return (
        await request(`${endpoint.url}/?${query.toString()}`, { method: 'POST', dispatcher })
      ).body.text();
    };
    expect(await signIn('password-of-ann')).toContain('<Code>AccessDenied</Code>');
    const answer = await signIn('password-of-bob');
    const field = (name: string): string => answer.split(new RegExp(`</?${name}>`))[1]!;
    const keys = {
      AccessKeyId: field('AccessKeyId'),
      SecretAccessKey: field('SecretAccessKey'),
      SessionToken: field('SessionToken'),
    };
    expect([await put(keys, 'bob/a'), await put(keys, 'ann/a')]).toEqual(['ok', 'AccessDenied']);
    await expect.poll(() => readFile(logFile, 'utf8')).toContain(keys.AccessKeyId);
    const log = await readFile(logFile, 'utf8');
    for (const secret of ['password-of', ldapNames.lookupPassword, 'eyJ', keys.SessionToken])
      expect(log).not.toContain(secret);
  });
});
