/** Sends every operation of S3, IAM and STS, and compares the values that policies get with the table of condition keys. */
import { hash } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import { conditionKeys } from '../../../auth/policy/condition_keys.ts';
import { evaluatePolicy } from '../../../auth/policy/evaluate.ts';
import { actionsBySubject } from '../../../iam/api/actions.ts';
import { accountId, allow, document, trust, type Keys } from '../../../iam/sts/testing/gateway.ts';
import { accessPolicies } from '../../../s3/access/condition_keys.ts';
import { mayDeliver } from '../../../s3/access/log_delivery.ts';
import { encodeReplica } from '../../../backend/replication/protocol.ts';
import {
  documentedAccess,
  newObject,
  type DocumentedRequest,
  type Prepared,
} from '../../../s3/testing/documented_access.ts';
import { alice, aliceOwner, region } from '../../../s3/testing/harness.ts';
import { OidcProvider } from '../../harness/oidc_provider.ts';
import { controlHeaders, controlPath, openGateway, tagSet, type Gateway } from './gateway.ts';

vi.mock('../../../auth/policy/evaluate.ts', { spy: true });

const sse = 'x-amz-server-side-encryption';
const secret = Buffer.alloc(32);
const usualHeaders = {
  'if-match': '*',
  'x-amz-metadata-directive': 'REPLACE',
  [`${sse}-customer-algorithm`]: 'AES256',
  [`${sse}-customer-key`]: secret.toString('base64'),
  [`${sse}-customer-key-md5`]: hash('md5', secret, 'base64'),
};
const grants = Object.fromEntries(
  ['full-control', 'read', 'read-acp', 'write', 'write-acp'].map((name) => [
    `x-amz-grant-${name}`,
    `id=${accountId}`,
  ]),
);
/** Some headers exclude each other, so a request is sent with each of these sets. */
const headerSets: readonly Record<string, string>[] = [
  usualHeaders,
  { ...grants, 'if-none-match': '*' },
  { [sse]: 'aws:kms', [`${sse}-aws-kms-key-id`]: 'k' },
];

async function prepare({ send }: Gateway): Promise<Prepared> {
  const made = await send(alice, 'PUT /data/k', { headers: newObject });
  const started = await send(alice, 'POST /data/k?uploads', { headers: newObject });
  return {
    bucket: 'data',
    versionId: String(made.headers['x-amz-version-id']),
    uploadId: started.field('UploadId'),
  };
}

/** Returns the request as it is, for a version, from a version and from a missing object, and as a replica. */
function formsOf(request: DocumentedRequest, { versionId }: Prepared): DocumentedRequest[] {
  const { target, headers = {}, method } = request;
  const withQuery = (query: string): DocumentedRequest => ({
    ...request,
    target: `${target}${target.includes('?') ? '&' : '?'}${query}`,
  });
  if (target === '?uploads') return [withQuery('prefix=k&delimiter=-&max-keys=1')];
  if (!target.startsWith('/k') || target.includes('Id=')) return [request];
  if ('x-amz-copy-source' in headers) {
    return ['k', `k?versionId=${versionId}`, 'none'].map((key) => ({
      ...request,
      headers: { ...headers, 'x-amz-copy-source': `data/${key}` },
    }));
  }
  const forms = [request, withQuery(`versionId=${versionId}`)];
  const lock = { retention: { mode: 'GOVERNANCE', untilMs: Date.UTC(2097, 0) }, legalHold: false } as const;
  const replica = encodeReplica({
    versionId,
    mtimeMs: 1,
    lock,
    standing: 'overtaken',
    changedMs: { retention: Date.now() + 1 },
  });
  return method === 'GET'
    ? forms
    : [...forms.map((form) => ({ ...form, headers: { ...headers, ...replica } })), ...forms];
}

async function callS3(gateway: Gateway, as: Keys): Promise<void> {
  const send = async (
    line: string,
    { headers = {}, body = '' }: Partial<DocumentedRequest>,
  ): Promise<void> => {
    const withoutAcl = Object.fromEntries(Object.entries(headers).filter(([name]) => name !== 'x-amz-acl'));
    for (const set of headerSets)
      await gateway.send(as, line, {
        body,
        headers: { ...('x-amz-grant-read' in set ? withoutAcl : headers), ...set },
      });
  };
  await gateway.send(alice, 'PUT /data', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  let prepared = await prepare(gateway);
  for (const row of documentedAccess) {
    const bucket = row.operation === 'ListBuckets' ? '' : 'data';
    for (const at of formsOf(row.request(prepared), prepared).keys()) {
      const request = formsOf(row.request(prepared), prepared)[at]!;
      await send(`${request.method} /${bucket}${request.target}`, request);
      if (row.onObject !== undefined && request.method !== 'GET') prepared = await prepare(gateway);
    }
  }
  for (const headers of headerSets) {
    const { field } = await gateway.send(as, 'POST /data/k?uploads', { headers });
    for (const method of ['GET', 'DELETE'])
      await gateway.send(as, `${method} /data/k?uploadId=${field('UploadId')}`);
  }
  const tags = tagSet('team', 'red');
  await send('PUT /new', {
    body: `<CreateBucketConfiguration><LocationConstraint>${region}</LocationConstraint>${tags}</CreateBucketConfiguration>`,
  });
  await send(`POST ${controlPath('data')}`, {
    headers: controlHeaders,
    body: `<TagResourceRequest>${tags}</TagResourceRequest>`,
  });
  await send(`DELETE ${controlPath('data')}?tagKeys=team`, { headers: controlHeaders });
  await send(`GET ${controlPath('data')}`, { headers: controlHeaders });
}

const tags = { 'Tags.member.1.Key': 'team', 'Tags.member.1.Value': 'red' };

/** The caller may do nothing in IAM, so all calls find the same entities. */
async function callIam({ call, manage }: Gateway, as: Keys): Promise<void> {
  const arn = (rest: string): string => `arn:aws:iam::${accountId}:${rest}`;
  const parameters = {
    ...{ ...tags, 'TagKeys.member.1': 'team', UserName: 'x', GroupName: 'x', RoleName: 'x', PolicyName: 'x' },
    ...{ PolicyArn: arn('policy/x'), PermissionsBoundary: arn('policy/x'), PolicySourceArn: arn('user/x') },
    ...{ PolicyDocument: document(allow('s3:*')), AssumeRolePolicyDocument: trust(), VersionId: 'v1' },
    ...{ Url: 'https://idp.test', OpenIDConnectProviderArn: arn('oidc-provider/idp.test'), ClientID: 'x' },
    ...{ Status: 'Active', Password: 'a long password', Description: 'x', InstanceProfileName: 'x' },
  };
  for (const kind of ['Policy', 'User', 'Group', 'Role', 'OpenIDConnectProvider'])
    await manage(`Create${kind}`, parameters);
  await call(alice, 'iam:CreateInstanceProfile', parameters);
  const AccessKeyId = (await manage('CreateAccessKey', parameters)).keys.accessKeyId;
  for (const action of Object.values(actionsBySubject).flatMap(Object.keys)) {
    const own = action === 'UpdateAssumeRolePolicy' && { PolicyDocument: trust() };
    await call(as, `iam:${action}`, { ...parameters, AccessKeyId, ...own });
  }
}

function deliverLog(): void {
  const settings = new Map([
    ['policy', document(allow('s3:*', 'arn:aws:s3:::logs/*', { Principal: '*' }))],
  ] as const);
  mayDeliver(
    { name: 'logs', owner: aliceOwner, region, createdMs: 0, public: false, settings },
    { source: { bucket: 'data', owner: aliceOwner }, prefix: '', policies: accessPolicies() },
  );
}

test('requests have each key for the actions that the table names, and for no others', async () => {
  await using idp = await OidcProvider.start();
  await using gateway = await openGateway(idp);
  const role = await gateway.addRole([{}], allow(['s3:*', 'sts:*']));
  await gateway.manage('TagRole', { ...role, ...tags });
  const { keys } = await gateway.signIn(role, {
    'https://aws.amazon.com/tags': { principal_tags: { team: 'red' }, transitive_tag_keys: ['team'] },
    'https://aws.amazon.com/source_identity': 'ann',
    amr: ['pwd'],
  });
  await gateway.call(keys, 'sts:AssumeRole', { ...role, ExternalId: 'id' });
  await callS3(gateway, keys);
  await callIam(gateway, keys);
  await gateway.send(await gateway.addUser(allow('*')), 'GET /');
  deliverLog();

  const byAction = Map.groupBy(
    vi.mocked(evaluatePolicy).mock.calls.map(([, question]) => question),
    ({ action }) => action,
  );
  expect(byAction.size).toBeGreaterThan(140);
  const wrong: string[] = [];
  for (const entry of conditionKeys) {
    // The tests of iam/providers get these from a real directory, and those of admin/minio from MinIO's API.
    if ('whyNone' in entry || /^(?:ldap|minio):/.test(entry.name)) continue;
    const key = entry.name
      .replace('ISSUER', gateway.issuer)
      .replace('KEY', 'team')
      .replace('CLAIM', 'iss')
      .toLowerCase();
    const having = new Set(
      [...byAction]
        .filter(([, questions]) => questions.some(({ values }) => values(key) !== undefined))
        .map(([action]) => action),
    );
    if (having.size === 0) wrong.push(`${key} never has a value`);
    const lacking = [...byAction.keys()].filter(
      (action) => entry.actions.has(action) && !having.has(action) && !isOutOfReach(key, action),
    );
    if (lacking.length > 0) wrong.push(`${key} has no value for ${lacking.join(' ')}`);
    const extra = [...having].filter((action) => !entry.actions.has(action));
    if (extra.length > 0) wrong.push(`${key} also has a value for ${extra.join(' ')}`);
  }
  expect(wrong).toEqual([]);
});

function isOutOfReach(key: string, action: string): boolean {
  // The store of this test has no master key, so it starts no upload with these headers.
  if (/^s3:(?:list|abort)multipartupload/.test(action) && /(?:encryption|key-id)$/.test(key)) return true;
  // Nearly all requests come from a role, which has no user name. A caller with a provider's token has no credential yet.
  const ofCredential =
    /^aws:(?:principal(?:arn|account|tag)|userid|tokenissuetime|multifactor|sourceidentity)/;
  return key === 'aws:username' || (action === 'sts:assumerolewithwebidentity' && ofCredential.test(key));
}
