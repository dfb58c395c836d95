import { expect, test, vi } from 'vitest';
import { movedByEarlierRelease } from '../../auth/policy/testing/moved_policies.ts';
import type { BucketSetting } from '../../backend/backend.ts';
import type { Engine } from '../../backend/engine/engine.ts';
import { bucket, inBucket, openStores, write } from '../../backend/migration/testing/stores.ts';
import { alice, aliceOwner, createHarness, region } from '../../s3/testing/harness.ts';
import { startBucket } from './start.ts';
import { pairRow } from '../../backend/engine/paired_buckets.ts';
import { pairWith } from '../../backend/replication/testing/site.ts';
import { dialects } from '../../base/dialect/dialect.ts';

type Settings = Partial<Record<BucketSetting, string | undefined>>;

const arn = 'arn:aws:s3:::photos';
const read = {
  Effect: 'Allow',
  Principal: { AWS: ['*'] },
  Action: ['s3:GetObject'],
  Resource: [`${arn}/pub/*`],
};
const policyOf = (...Statement: object[]): string => JSON.stringify({ Version: '2012-10-17', Statement });
const policy = policyOf(read);
const denying = policyOf(read, { ...read, Effect: 'Deny' });

async function set(engine: Engine, settings: Settings): Promise<void> {
  await engine.updateBucketSettings({ ...inBucket, change: () => settings });
}

async function open(theirs: Settings, dialect = dialects.aws) {
  const stores = await openStores();
  const { source, here, remotes, worker } = stores;
  await set(source, theirs);
  const client = { address: '127.0.0.1', scheme: 'https', tls: undefined } as const;
  const caller = {
    s3: createHarness({ backend: here, dialect: () => dialect }).app,
    credential: alice,
    client,
  };
  const start = (more: Partial<Parameters<typeof startBucket>[1]> = {}) =>
    startBucket(bucket, {
      ...{ control: worker.control, remotes, checkEncryption: () => undefined, caller },
      ...{ remote: 'old', owner: aliceOwner, without: [], isDryRun: false, ...more },
    });
  const own = async (name: BucketSetting) => (await here.headBucket(inBucket)).settings.get(name);
  return { ...stores, start, own };
}

async function afterTrial(theirs: Settings): ReturnType<typeof open> {
  const stores = await open(theirs);
  await stores.start();
  await stores.run();
  await stores.verify();
  await stores.worker.control.finish(bucket);
  await stores.run();
  return stores;
}

test('the public policy of a trial does not stay unasked after the source has dropped it', async () => {
  const { source, here, start, own } = await afterTrial({ policy });
  await set(source, { policy: undefined });
  for (const isDryRun of [true, false]) expect((await start({ isDryRun })).outcome).toBe('refused');
  expect((await start({ isDryRun: true, continues: true })).notes.join()).toMatch(/policy: .* stays/);
  await set(here, { policy: undefined });
  expect([(await start()).outcome, await own('policy')]).toEqual(['started', undefined]);
});

test.each([
  ['policy', policy, denying],
  ['public-access-block', 'none', 'RestrictPublicBuckets'],
  ['encryption', '{"type":"AES256"}', '{"type":"aws:kms"}'],
] as const)('starting again does not replace the %s that was set here', async (name, theirs, ours) => {
  const { here, start, own } = await afterTrial({ [name]: theirs });
  await set(here, { [name]: ours });
  expect((await start()).obstacles.join()).toContain(`-without ${name}`);
  expect([(await start({ without: [name] })).outcome, await own(name)]).toEqual(['started', ours]);
});

test('a policy that is set during the start is not replaced', async () => {
  const { here, worker, start, own } = await afterTrial({ policy });
  const { control } = worker;
  const commit = control.start.bind(control);
  vi.spyOn(control, 'start').mockImplementation((request) =>
    set(here, { policy: denying }).then(() => commit(request)),
  );
  expect([(await start()).outcome, await own('policy')]).toEqual(['refused', denying]);
});

test('the report says that a bucket without a policy is opened', async () => {
  const { here, worker, start } = await afterTrial({ policy });
  await set(here, { policy: undefined });
  await start();
  expect((await worker.control.status(bucket))?.notes.join()).toMatch(/policy: .* without a key/);
});

test('a first migration names the settings that it replaces or leaves', async () => {
  const { here, start, own } = await open({ policy });
  await here.createBucket({ ...write, region });
  await set(here, { policy: denying, ownership: 'ObjectWriter' });
  const notes = (await start()).notes.join('\n');
  for (const note of [/policy: .* replaced/, /without a key/, /ownership: .* stays/])
    expect(notes).toMatch(note);
  expect(await own('policy')).toBe(policy);
});

test('equal settings need no decision, in whatever order the source lists a policy', async () => {
  const put = { ...read, Action: ['s3:PutObject', 's3:DeleteObject'] };
  const { source, start } = await afterTrial({ policy: policyOf(read, put), versioning: 'Enabled' });
  await set(source, { policy: policyOf({ ...put, Action: put.Action.toReversed() }, read) });
  expect(await start()).toMatchObject({ outcome: 'started', notes: [expect.stringMatching(/^quota/)] });
});

test('a policy that an earlier release has translated counts as equal', async () => {
  const { here, remotes, start, own } = await afterTrial({
    policy: policyOf(
      { ...read, Action: ['s3:GetBucketLocation'], Resource: [arn] },
      {
        ...read,
        Action: ['s3:ListBucket'],
        Resource: [arn],
        Condition: { StringEquals: { 's3:prefix': ['pub/'] } },
      },
      read,
    ),
  });
  await set(here, { policy: movedByEarlierRelease.replaceAll(':::docs', ':::photos') });
  remotes.intercept = async ({ method }, apply) =>
    method === 'HEAD' ? new Response(null, { status: 404, headers: { server: 'MinIO' } }) : apply();
  expect((await start()).outcome).toBe('started');
  expect(await own('policy')).not.toContain('Anonymous');
});

test('a paired store tells that it ends the exclusions from versioning', async () => {
  const unversioned = '{"prefixes":["tmp/"],"folders":false}';
  const { context, start } = await open({ versioning: 'Enabled', unversioned }, dialects.minio);
  expect((await start({ isDryRun: true })).notes.join()).not.toContain('excluded prefixes');
  await pairRow.write(context.state, pairWith('open'));
  expect((await start({ isDryRun: true })).notes.join()).toContain('excluded prefixes');
});
