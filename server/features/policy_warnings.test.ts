import { expect, test, vi } from 'vitest';
import { PolicySurvey } from '../../admin/access/policy_survey.ts';
import type { ClusterView } from '../../admin/cluster/cluster_view.ts';
import { examine } from '../../admin/cluster/examination.ts';
import { idleParts } from '../../auth/policy/warnings.ts';
import { inBucket, openStores } from '../../backend/migration/testing/stores.ts';
import { awsPolicies } from '../../iam/store/aws_policies.ts';
import { memoryDirectory, testActor } from '../../iam/testing/memory_directory.ts';
import { idlePolicyLines } from './policy_warnings.ts';
import { movedByEarlierRelease } from '../../auth/policy/testing/moved_policies.ts';
import { findEffects } from '../../control/dialect/effects.ts';
import { carriedPolicy } from '../../control/move_in/policy.ts';

const Condition = { StringEquals: { 'jwt:team': 'guests' } };
const document = JSON.stringify({ Statement: { Effect: 'Deny', Action: '*', Resource: '*', Condition } });

async function storeWith(users: number) {
  const { directory, state } = memoryDirectory();
  const inlinePolicies = [{ name: 'fence', document }];
  await directory.change(
    testActor,
    async (change) => {
      for (let i = 0; i < users; i++)
        await change.create({ kind: 'user', accountId: '1', name: `u${i}` }, { inlinePolicies });
    },
    { isLarge: true },
  );
  const signIn = { providers: ['company'], claims: ['sub'] };
  const survey = new PolicySurvey({ engine: (await openStores()).context, state, signIn: () => signIn });
  return { state, signIn, survey };
}

test('users are read by pages, and not again until they or the claims change', async () => {
  const { state, signIn, survey } = await storeWith(250);
  const [get, scan] = [vi.spyOn(state, 'get'), vi.spyOn(state, 'scan')];
  expect((await survey.run()).open).toMatchObject({ count: 250, listed: { length: 200 } });
  expect(await idlePolicyLines(survey)()).toEqual([
    expect.stringMatching(/policy 'fence' of user 'u0' .* and 247 more; see 's3d admin access check'$/),
  ]);
  expect([get.mock.calls.length, scan.mock.calls.length]).toEqual([2, 5]);
  signIn.claims.push('team');
  expect((await survey.run()).open.count).toBe(0);
});

test('a user that an earlier version has removed is not named', async () => {
  const { state, survey } = await storeWith(2);
  await state.batch({
    conditions: [],
    operations: [{ type: 'delete', table: 'users', key: Buffer.from('user:u0') }],
  });
  expect((await survey.run()).open.count).toBe(1);
});

test("policies that can't be read get a note, because a tenant can store very many", async () => {
  const { state, survey } = await storeWith(0);
  vi.spyOn(state, 'get').mockRejectedValue(new Error('away'));
  const none = (): Promise<never[]> => Promise.resolve([]);
  const view = {
    obstacles: none,
    writeObstacles: none,
    disks: none,
    databases: none,
    nodes: none,
    repair: () => undefined,
  };
  const { health } = await examine({ ...view, policies: idlePolicyLines(survey) } as unknown as ClusterView);
  expect(health).toMatchObject({ unknown: undefined, notes: [expect.stringContaining('not checked yet')] });
});

test("AWS's built-in policies have no warnings", () => {
  const versions = awsPolicies.flatMap((policy) => policy.versions);
  expect(versions.flatMap((version) => idleParts(version.document, { kind: 'identity' }))).toEqual([]);
});

test('health and the preview of a dialect name a translation that may be too wide, until it is set again', async () => {
  const { context: engine, here, start } = await openStores();
  const store = { engine, state: memoryDirectory().state };
  const survey = new PolicySurvey({ ...store, signIn: () => ({ providers: [], claims: [] }) });
  const named = async (policy: string | undefined) => {
    await here.updateBucketSettings({ ...inBucket, change: () => ({ policy }) });
    const effects = await findEffects(store, { to: 'minio', signal: new AbortController().signal });
    return [
      ...(await idlePolicyLines(survey)()).filter((line) => line.includes('wider')),
      ...(effects.find(({ what }) => what.includes('more than in MinIO'))?.examples ?? []),
    ];
  };
  await start();
  const origin = {
    product: 'minio',
    bucket: 'photos',
    note: vi.fn(),
    problemOf: () => Promise.resolve(undefined),
  } as const;
  // These come from `s3:List*` and `s3:*`.
  for (const action of ['s3:ListBucketMultipartUploads', 's3:DeleteBucket']) {
    const Statement = [
      {
        Effect: 'Allow',
        Action: ['s3:ListBucket', action],
        Resource: ['arn:aws:s3:::photos'],
        Principal: '*',
      },
    ];
    const old = { Version: '2012-10-17', Statement };
    expect(await named(JSON.stringify(old))).toEqual([expect.stringContaining("bucket 'photos'"), 'photos']);
    expect(await named(JSON.stringify(old, null, 2))).toEqual([]);
    expect(await named(await carriedPolicy(JSON.stringify(old), origin))).toEqual([]);
  }
  expect(await named(movedByEarlierRelease.replaceAll('docs', 'photos'))).toEqual([]);
});
