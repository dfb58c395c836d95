/** `s3d admin access explain`, against an admin listener in this process. */
import { tmpdir } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { administrators } from '../../../admin/http/authenticate.ts';
import { serveAdmin } from '../../../admin/server.ts';
import { prefixPolicy } from '../../../auth/policy/prefix_policy.ts';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { memoryDirectory, testActor } from '../../../iam/testing/memory_directory.ts';
import { alice, aliceOwner, openHarness } from '../../../s3/testing/harness.ts';
import { runInProcess } from '../testing/run_in_process.ts';

const { accountId } = alice;
const main = { ...alice, admin: true };
const documentOf = (Statement: object): string => JSON.stringify({ Version: '2012-10-17', Statement });

it('names the statement that decides for users, roles and keys', async () => {
  const s3 = await openHarness();
  await s3.backend.addBucket('shared', { owner: aliceOwner });
  const Condition = { IpAddress: { 'aws:SourceIp': '10.0.0.0/8' } };
  const body = documentOf({
    Sid: 'Lab',
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:*',
    Resource: '*',
    Condition,
  });
  expect((await s3.send({ method: 'PUT', target: '/shared?policy', body })).status).toBe(204);
  const { directory, credentials } = memoryDirectory({ configured: [main] });
  const [narrow = '', expired = '', disabled = ''] = await directory.change(testActor, async (change) => {
    const inlinePolicies = [
      { name: 'folder', document: prefixPolicy({ bucket: 'shared', prefix: 'ann', access: 'read' }) },
    ];
    const keys = [
      { terms: { policy: [] } },
      { terms: { expiresMs: change.nowMs + 60_000 } },
      { disabled: true },
    ].map((more) => ({ ...change.makeKey().key, ...more }));
    await change.create({ kind: 'user', accountId, name: 'ann' }, { inlinePolicies, keys });
    const trustPolicy = documentOf({
      Effect: 'Allow',
      Action: 'sts:AssumeRole',
      Principal: { AWS: `arn:aws:iam::${accountId}:user/ann` },
    });
    await change.create({ kind: 'role', accountId, name: 'reader' }, { inlinePolicies, trustPolicy });
    return keys.map(({ accessKeyId }) => accessKeyId);
  });

  const [port, region, ignore] = [await freePortBlock(), 'us-east-1', (): void => undefined];
  const server = await serveAdmin({
    ...{ host: '127.0.0.1', port, region, directory, backend: s3.backend },
    access: { configured: [main], clock: () => Date.now() + 3_600_000 },
    view: {},
    authenticate: administrators({ credentials, region, clock: Date.now }),
    mayReadMetrics: () => false,
    logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  } as unknown as Parameters<typeof serveAdmin>[0]);
  onTestFinished(() => server.close());
  const url = `http://127.0.0.1:${port}`;
  const env = {
    HOME: tmpdir(),
    S3D_ACCESS_KEY_ID: main.accessKeyId,
    S3D_SECRET_ACCESS_KEY: main.secretAccessKey,
    AWS_ENDPOINT_URL: url,
  };
  const explain = async (line: string): Promise<string> => {
    const { stdout, stderr } = await runInProcess(
      ['admin', 'access', 'explain', ...line.split(' '), '-url', url],
      env,
    );
    return stdout + stderr;
  };

  expect((await explain('ann s3:GetObject shared/ann/k')).split('\n')).toEqual([
    "allowed by statement 1 ('Objects', line 4) of inline policy 'folder' of user 'ann'",
    `principal: arn:aws:iam::${accountId}:user/ann`,
    'resource: arn:aws:s3:::shared/ann/k',
    'note: these condition keys had no value (see -context): aws:sourceip',
    '',
  ]);
  expect(
    JSON.parse(await explain('ann s3:GetObject shared/ann/k -context aws:SourceIp=10.1.1.1 -json')),
  ).toMatchObject({
    decision: 'explicitDeny',
    decided_by: { kind: 'statement', source: 'the bucket policy', statement: 1, sid: 'Lab', line: 1 },
  });
  expect(await explain('ann s3:ListBucket other/ann')).not.toContain('its condition');
  for (const [line, text] of [
    ['ann s3:PutObject s3://shared/ann/k', 'denied, because no policy allows it'],
    [
      'role/reader s3:ListBucket shared/ann/',
      "('Listings', line 17) of inline policy 'folder' of role 'reader'",
    ],
    [
      `ann sts:AssumeRole arn:aws:iam::${accountId}:role/reader`,
      'allowed by statement 1 (line 1) of the trust policy',
    ],
    [`${main.displayName} iam:CreateUser *`, 'allowed by the rights of an administrator'],
    [`${main.accessKeyId} s3:GetObject other/k`, "note: the bucket doesn't exist"],
    [`${narrow} s3:GetObject shared/ann/k`, "denied, because the limit of the key doesn't allow it"],
    [`${expired} s3:GetObject shared/ann/k`, 'has expired'],
    [`${disabled} s3:GetObject shared/ann/k`, 'is disabled'],
    ['ann s3:GetObject shared/k -account 999', 'no such user'],
    ['ann s3:GetObjct shared/k', "did you mean 's3:GetObject'?"],
    ['ann s3:ListObjectsV2 shared', "did you mean 's3:ListBucket'?"],
    [
      'ann s3:ListBucket shared/ann',
      "note: statement 2 ('Listings', line 17) of inline policy 'folder' of user 'ann' covers the request, but its condition fails: s3:prefix is 'ann', which doesn't meet StringLike 'ann/*'\n",
    ],
    ['ann s3:ListBucket shared', 's3:prefix has no value'],
    ['ann s3:GetObject shared', 'needs an object'],
    ['ann s3:GetObject shared/k -context aws:SorceIp=1', 'is no condition key'],
  ] as const) {
    expect(await explain(line), line).toContain(text);
  }
});
