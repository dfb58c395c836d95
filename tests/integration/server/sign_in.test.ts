import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { IAM } from '@aws-sdk/client-iam';
import { CreateBucketCommand, PutBucketPolicyCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { STS, type AssumeRoleWithWebIdentityRequest, type Credentials } from '@aws-sdk/client-sts';
import { Agent, request } from 'undici';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { canRunSlapd, ldapNames, startSlapd, teamDn } from '../../harness/ldap_server.ts';
import { OidcProvider } from '../../harness/oidc_provider.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig } from '../../harness/test_config.ts';

const account = '111111111111';
const noRole = 'arn:xxx:xxx:xxx:xxxx';
const groupCounts = [250, 520, 2000];
const stack = new AsyncDisposableStack();
let idp: OidcProvider;
let endpoint: { url: string; caFile: string };
let logFile: string;
let dispatcher: Agent;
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
  const ldap = stack.use(await startSlapd({ groupCounts }));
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
    group_base = "${ldapNames.groups}"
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
  dispatcher = new Agent({ connect: { ca: readFileSync(endpoint.caFile) } });
  stack.defer(() => dispatcher.close());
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

async function ldapAnswer(LDAPUsername: string, LDAPPassword: string): Promise<string> {
  const query = new URLSearchParams({
    Action: 'AssumeRoleWithLDAPIdentity',
    Version: '2011-06-15',
    LDAPUsername,
    LDAPPassword,
  });
  return (await request(`${endpoint.url}/?${query.toString()}`, { method: 'POST', dispatcher })).body.text();
}

function keysOf(answer: string): Record<'AccessKeyId' | 'SecretAccessKey' | 'SessionToken', string> {
  expect(answer).toContain('<SessionToken>');
  const field = (name: string): string => answer.split(new RegExp(`</?${name}>`))[1]!;
  return {
    AccessKeyId: field('AccessKeyId'),
    SecretAccessKey: field('SecretAccessKey'),
    SessionToken: field('SessionToken'),
  };
}

const asAdmin = { authorization: `Basic ${btoa(`${testKeys.accessKeyId}:${testKeys.secretAccessKey}`)}` };

/** Calls the admin listener. */
async function admin(line: string, body?: object, proof: Record<string, string> = asAdmin) {
  const [method = '', path = ''] = line.split(' ');
  const url = new URL(path, endpoint.url);
  url.port = String(Number(url.port) + 1000);
  const headers = { ...proof, 'content-type': 'application/json' };
  const answer = await request(url, {
    method,
    headers,
    dispatcher,
    body: body === undefined ? null : JSON.stringify(body),
  });
  const text = await answer.body.text();
  const cookie = String(answer.headers['set-cookie']).split(';')[0]!;
  return { status: answer.statusCode, text, cookie, json: JSON.parse(text) as Record<string, string> };
}

/** Sets a second provider at run time, for tokens with the audience `added`. */
function addProvider(table: object, query = '') {
  return admin(`PUT /connections/oidc/added${query}`, {
    issuer: idp.issuer,
    account_id: account,
    client_id: 'added',
    ...table,
  });
}

const noPayroll = { Effect: 'Deny', Action: 's3:*', Resource: 'arn:aws:s3:::home/*payroll' };

async function denyPayrollTo(key: string, group: string): Promise<void> {
  const Policy = document({
    ...noPayroll,
    Principal: '*',
    Condition: { 'ForAnyValue:StringEquals': { [key]: group } },
  });
  await awsSdk(endpoint).send(new PutBucketPolicyCommand({ Bucket: 'home', Policy }));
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
    expect(await ldapAnswer('BOB', 'password-of-ann')).toContain('<Code>AccessDenied</Code>');
    const keys = keysOf(await ldapAnswer('BOB', 'password-of-bob'));
    expect([await put(keys, 'bob/a'), await put(keys, 'ann/a')]).toEqual(['ok', 'AccessDenied']);
    await expect.poll(() => readFile(logFile, 'utf8')).toContain(keys.AccessKeyId);
    const log = await readFile(logFile, 'utf8');
    for (const secret of ['password-of', ldapNames.lookupPassword, 'eyJ', keys.SessionToken])
      expect(log).not.toContain(secret);
  });
});

describe.skipIf(!canRunSlapd)('people in many groups (needs slapd)', () => {
  test.each(groupCounts)(
    '%i groups of LDAP all count, in STS, the console and lasting keys',
    async (count) => {
      const [name, password] = [`in${count}`, `password-of-in${count}`];
      const login = await admin('POST /console/session', { ldap_name: name, password }, {});
      expect(login.status, login.text).toBe(200);
      const session = { cookie: login.cookie, 'x-csrf-token': login.json['csrf_token']! };
      const { json: made } = await admin('POST /console/keys', {}, session);
      const lasting = {
        AccessKeyId: made['access_key_id'],
        SecretAccessKey: made['secret_access_key'],
        SessionToken: undefined,
      };
      const temporary = keysOf(await ldapAnswer(name, password));
      for (const at of [0, count / 2, count - 1, count]) {
        await denyPayrollTo('ldap:groups', teamDn(at));
        for (const keys of [temporary, lasting])
          expect(await put(keys, `${name}/payroll`)).toBe(at < count ? 'AccessDenied' : 'ok');
      }
    },
  );

  test('all groups of an OIDC token count', async () => {
    const groups = Array.from({ length: 520 }, (_, at) => teamDn(at).slice(3, 23));
    const { Credentials: keys } = await assume({ policy: 'home', preferred_username: 'ann', groups });
    await denyPayrollTo('jwt:groups', groups.at(-1)!);
    expect([await put(keys, 'ann/a'), await put(keys, 'ann/payroll')]).toEqual(['ok', 'AccessDenied']);
  });
});

describe.skipIf(!canRunSlapd)('names in rules and claims (needs slapd)', () => {
  const all = { claim: 'sub', value: '*', policies: ['AmazonS3FullAccess'] };
  const addDeny = async (PolicyName: string) => ({
    PolicyArn: (await iam.createPolicy({ PolicyName, PolicyDocument: document(noPayroll) })).Policy?.Arn,
  });
  async function setRules(...rules: object[]): Promise<string> {
    await addProvider({ rules });
    return (await admin('GET /connections')).text;
  }

  test('a rule with a missing name refuses its people, and says so', async () => {
    const reason = "sign-in rule 2 of 'added' names the policy 'no-payrol'";
    const listed = await setRules(all, { value: 'interns', policies: ['no-payrol'] });
    await expect(assume({ aud: 'added', groups: ['interns'] })).rejects.toThrow(reason);
    expect(await outcomeOf(assume({ aud: 'added' }))).toBe('ok');
    expect(listed).toContain(reason);
    await expect.poll(() => readFile(logFile, 'utf8')).toContain(reason);
    const health = async (): Promise<string> => (await admin('GET /health')).text;
    await expect.poll(health).toContain('a sign-in rule names');
    expect(await health()).not.toContain('payrol');
    await setRules(all);
    await expect.poll(health).not.toContain('sign-in rule');
  });

  test("a session gains nothing when its claim's policy is deleted, also one that hides a policy of AWS", async () => {
    for (const name of ['fence', 'AmazonS3FullAccess']) {
      await setRules();
      const policy = await addDeny(name);
      const { Credentials: keys } = await assume({ policy: ['home', name], preferred_username: 'ann' });
      expect(await put(keys, 'ann/a')).toBe('ok');
      await iam.deletePolicy(policy);
      expect(await put(keys, 'ann/payroll')).toBe('AccessDenied');
    }
  });

  test('what a rule names is in use, and sessions gain nothing when it goes after the rule', async () => {
    const policy = await addDeny('no-payroll');
    const group = { GroupName: 'interns' };
    const rename = () => iam.updateGroup({ ...group, NewGroupName: 'trainees' });
    await iam.createGroup(group);
    await setRules(all, { value: 'interns', policies: [policy.PolicyArn], groups: ['Interns'] });
    const { Credentials: keys } = await assume({ aud: 'added', groups: ['interns'] });
    for (const change of [() => iam.deletePolicy(policy), () => iam.deleteGroup(group), rename])
      await expect(change()).rejects.toThrow("in use by sign-in rule 2 of 'added'");
    const pruned = await admin('POST /apply', { declaration: { policies: {}, groups: {} }, prune: true });
    expect(pruned.json['changes']).toEqual([]);
    expect(pruned.text).toContain('no-payroll: it stays, because sign-in rule 2');
    expect(await put(keys, 'a')).toBe('ok');
    await setRules(all);
    await rename();
    expect(await put(keys, 'a')).toBe('AccessDenied');
  });

  test('a provider is tried when it is set, and the address of its discovery document is corrected', async () => {
    const wrong = { issuer: `${idp.issuer}/wrong` };
    expect((await addProvider(wrong)).json['warnings']).toEqual([expect.stringContaining('status 404')]);
    const pasted = { issuer: `${idp.issuer}/.well-known/openid-configuration`, rules: [all] };
    expect((await addProvider(pasted)).json['warnings']).toEqual([]);
    expect((await addProvider(wrong, '?strict=true')).text).toContain('CheckFailed');
    expect(await outcomeOf(assume({ aud: 'added' }))).toBe('ok');
  });
});
