import { readFile } from 'node:fs/promises';
import * as aws from '@aws-sdk/client-s3';
import type { Locator } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { exportZip } from '../../../iam/minio/testing/export_zip.ts';
import { awsSdk } from '../../harness/aws_sdk.ts';
import type { Endpoint } from '../../harness/endpoint.ts';
import { testKeys } from '../../harness/test_config.ts';
import { startFilesystem, type Store } from '../servers.ts';
import { button, fill } from './browser.ts';
import { inspect, onAnyBackend } from './visit.ts';

const markup = '<img src=x onerror=alert(1)>';

async function createVersioned(s3: aws.S3Client, Bucket: string): Promise<void> {
  await s3.send(new aws.CreateBucketCommand({ Bucket }));
  await s3.send(
    new aws.PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }),
  );
}

async function versionIds(s3: aws.S3Client, Bucket: string): Promise<unknown[]> {
  const { Versions = [] } = await s3.send(new aws.ListObjectVersionsCommand({ Bucket }));
  return Versions.map(({ VersionId }) => VersionId);
}

onAnyBackend((visit) => {
  let other: Store;
  let far: aws.S3Client;
  let ca: string;
  beforeAll(async () => {
    other = await startFilesystem();
    far = awsSdk(other.endpoints[0]);
    ca = await readFile(other.endpoints[0].caFile, 'utf8');
  });
  afterAll(() => other.stop());

  const card = (name: string): Locator => visit.page.getByRole('region', { name, exact: true });
  const link = (name: string): Locator => visit.page.getByRole('link', { name, exact: true });
  const dialog = (): Locator => visit.page.getByRole('dialog').last();

  async function confirm(verb: string): Promise<void> {
    await button(dialog(), verb).press('Enter');
    await dialog().waitFor({ state: 'detached' });
  }

  async function post({ url }: Endpoint, path: string, data?: object): Promise<void> {
    const answer = await visit.page.request.post(
      `https://127.0.0.1:${Number(new URL(url).port) + 1000}${path}`,
      {
        headers: { authorization: `Basic ${btoa(`${testKeys.accessKeyId}:${testKeys.secretAccessKey}`)}` },
        data,
      },
    );
    expect(answer.ok(), await answer.text()).toBe(true);
  }

  function addRemote(name: string): Promise<void> {
    return post(visit.endpoint, '/remotes', {
      name,
      ca,
      endpoint: other.endpoints[0].url,
      access_key_id: testKeys.accessKeyId,
      secret_access_key: testKeys.secretAccessKey,
    });
  }

  async function typeRemote(Name: string, secret: string): Promise<void> {
    await visit.page.getByLabel('Certificate of its CA').fill(ca);
    await fill(visit.page, {
      Name,
      'Address of its S3 API': other.endpoints[0].url,
      'Access key ID': testKeys.accessKeyId,
      'Secret access key': secret,
    });
  }

  test('the wizard moves users and buckets in, resumes after a reload, and asks before anything is lost', async () => {
    const { page, s3 } = visit;
    const Bucket = 'photos';
    for (const name of [Bucket, 'sealed', 'regretted', 'unwanted']) await createVersioned(far, name);
    for (const Key of ['a', 'a', `tmp/${markup}`])
      await far.send(new aws.PutObjectCommand({ Bucket, Key, Body: '12345' }));
    await far.send(
      new aws.PutObjectCommand({
        Bucket: 'sealed',
        Key: markup,
        Body: 'x',
        SSECustomerAlgorithm: 'AES256',
        SSECustomerKey: btoa('k'.repeat(32)),
      }),
    );
    await post(other.endpoints[0], '/jobs/lifecycle/pause');
    const Rules: aws.LifecycleRule[] = [
      {
        ID: 'tmp',
        Status: 'Enabled',
        Filter: { Prefix: 'tmp/' },
        Expiration: { Date: new Date('2020-01-01') },
      },
    ];
    await far.send(
      new aws.PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules } }),
    );
    await post(visit.endpoint, '/jobs/migration/pause');

    await link('Move in from MinIO or another S3').click();
    await typeRemote('old', 'wrong');
    await page.keyboard.press('Enter');
    await page.getByText('old is saved, but the test failed.').waitFor();
    await inspect(visit, 'move-source');
    await fill(page, { 'Secret access key': testKeys.secretAccessKey });
    await page.keyboard.press('Enter');

    const ann = { accessKeyId: 'ann', secretAccessKey: 'secret-from-minio' };
    const buffer = exportZip({
      users: { ann: { secretKey: ann.secretAccessKey, status: 'enabled' } },
      policies: {
        reader: {
          Version: '2012-10-17',
          Statement: [{ Effect: 'Allow', Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::*'] }],
        },
      },
      user_mappings: { ann: { policy: 'reader' } },
    });
    await page
      .getByLabel('Exported zip')
      .setInputFiles({ name: 'iam.zip', mimeType: 'application/zip', buffer });
    await button(page, 'Check the file').click();
    await page.getByText('1 created (ann)').waitFor();
    await inspect(visit, 'move-users');
    await button(page, 'Import').click();
    await link('Continue').click();

    await page.reload();
    await button(page, 'Check 4 buckets').click();
    await button(page, 'Start to move 4 buckets').waitFor();
    await inspect(visit, 'move-buckets');
    await page.getByLabel('unwanted').uncheck();
    await button(page, 'Check 3 buckets').click();
    await button(page, 'Start to move 3 buckets').click();
    await page.getByText('Switch your clients to this store now.').waitFor();
    const read = await awsSdk({ ...visit.endpoint, keys: ann }).send(
      new aws.GetObjectCommand({ Bucket, Key: 'a' }),
    );
    expect(await read.Body?.transformToString()).toBe('12345');

    await button(card('regretted'), 'Give up').click();
    await page.getByLabel('to confirm').fill('regretted');
    await confirm('Give up');
    await card('regretted').waitFor({ state: 'detached' });
    await button(card(Bucket), 'Pause').click();
    await card(Bucket).getByText('Paused').waitFor();
    await page.reload();
    await button(card(Bucket), 'Resume').click();
    await post(visit.endpoint, '/jobs/migration/resume');
    for (const name of [Bucket, 'sealed']) await card(name).getByText('Ready to verify').waitFor();
    const arrived = '3 of 3 versions (15 B of 15 B) arrived';
    await card(Bucket).getByText(arrived).waitFor();
    await visit.open('buckets');
    await page.getByText('Moving in:').first().waitFor();
    await visit.open(`buckets?bucket=${Bucket}`);
    await page.getByText(arrived).waitFor();
    await inspect(visit, 'move-bucket');
    await visit.open('remotes/move');
    await button(page, 'Verify all').click();
    await card('sealed').getByText('Differs from the source').waitFor();
    await inspect(visit, 'move-progress');
    await button(card('sealed'), 'Show 1 problem').click();
    await dialog().getByText(markup, { exact: true }).waitFor();
    await confirm('Close');
    await button(card('sealed'), 'Finish anyway').click();
    await page.getByLabel('to confirm').fill('sealed');
    await confirm('Finish');

    await button(card(Bucket), 'Finish').click();
    await dialog().getByText('1 object (5 B) would be deleted').waitFor();
    await page.getByLabel('to confirm').fill(Bucket);
    await inspect(visit, 'move-finish');
    await confirm('Finish and delete');
    await page.getByText('The move is finished, but some versions were left behind.').waitFor();
    expect(await versionIds(s3, Bucket)).toEqual(await versionIds(far, Bucket));
    expect(await s3.send(new aws.GetBucketLifecycleConfigurationCommand({ Bucket }))).toMatchObject({
      Rules,
    });
  });

  test('a remote is added, changed without its secret and CA, tested and removed', async () => {
    const { page } = visit;
    await visit.open('remotes');
    await button(page, 'Add remote').click();
    await typeRemote('spare', testKeys.secretAccessKey);
    await confirm('Save and test');
    await button(card('spare'), 'Change').click();
    await fill(page, { 'Limit per second': 'fast' });
    await page.keyboard.press('Enter');
    await page.getByText('The limit must be a size').waitFor();
    await fill(page, { 'Limit per second': '50 MiB' });
    await confirm('Save and test');
    await card('spare')
      .getByText(/50.* MiB\/s/)
      .waitFor();
    await inspect(visit, 'remotes');
    await button(card('spare'), 'Test').click();
    await page.getByText('It answers').waitFor();
    await confirm('Close');
    await button(card('spare'), 'Remove').click();
    await confirm('Remove');
    await card('spare').waitFor({ state: 'detached' });
  });

  test('replication is set in a form, a refusal is shown and retried, and a lost replica is mended', async () => {
    const { page, s3 } = visit;
    const Bucket = 'ledger';
    await addRemote('second');
    for (const store of [s3, far]) await createVersioned(store, Bucket);
    await visit.open(`buckets/settings?bucket=${Bucket}&section=replication`);
    await button(page, 'Add rule').click();
    await fill(page, { Remote: 'second' });
    await button(page, 'Save').click();
    await page.getByText('Saved.', { exact: true }).waitFor();
    await inspect(visit, 'settings-replication');

    const Statement = [
      { Effect: 'Deny', Principal: '*', Action: 's3:*', Resource: `arn:aws:s3:::${Bucket}/*` },
    ];
    await far.send(
      new aws.PutBucketPolicyCommand({
        Bucket,
        Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
      }),
    );
    const { VersionId } = await s3.send(new aws.PutObjectCommand({ Bucket, Key: markup, Body: 'a' }));
    await link('See what waits to be sent').click();
    await page.getByRole('list', { name: 'Refused versions' }).getByText(markup, { exact: true }).waitFor();
    await inspect(visit, 'replication');
    await far.send(new aws.DeleteBucketPolicyCommand({ Bucket }));
    await button(page, 'Retry now').click();
    await page.getByText('Nothing waits').waitFor();

    await far.send(new aws.DeleteObjectCommand({ Bucket, Key: markup, VersionId }));
    await button(page, 'Compare').click();
    await dialog().getByText('Is missing in').waitFor();
    await inspect(visit, 'replication-compare');
    await button(page, 'Mend').click();
    await page.getByText('1 version will be sent again.').waitFor();
    const head = new aws.HeadObjectCommand({ Bucket, Key: markup });
    await expect.poll(() => versionIds(far, Bucket)).toEqual([VersionId]);
    await expect.poll(() => s3.send(head)).toMatchObject({ ReplicationStatus: 'COMPLETED' });
    await visit.open(`buckets?bucket=${Bucket}`);
    await page.getByText(markup).click();
    await dialog().getByText('Completed: every destination has it').waitFor();

    // Restoring a deleted file must reach the destination too.
    const keysThere = async (): Promise<unknown> =>
      (await far.send(new aws.ListObjectsV2Command({ Bucket }))).KeyCount;
    await confirm('Close');
    await s3.send(new aws.DeleteObjectCommand({ Bucket, Key: markup }));
    await expect.poll(keysThere).toBe(0);
    await page.getByText(markup).click();
    await button(page.getByRole('group', { name: 'Actions' }), 'Restore').click();
    await button(page.getByRole('dialog', { name: 'Restore 1 item?' }), 'Restore').click();
    await expect.poll(keysThere).toBe(1);
  });

  test("the replication form keeps a rule's older form and the elements that it has no field for", async () => {
    const { page, s3 } = visit;
    const Bucket = 'older';
    await addRemote('third');
    for (const store of [s3, far]) await createVersioned(store, Bucket);
    const Role = 'arn:s3d:remote:::third';
    const rule = {
      ID: markup,
      Status: 'Enabled',
      Prefix: 'a/',
      SourceSelectionCriteria: { SseKmsEncryptedObjects: { Status: 'Enabled' } },
      Destination: { Bucket: `arn:aws:s3:::${Bucket}`, EncryptionConfiguration: { ReplicaKmsKeyID: 'key' } },
    } as const;
    await s3.send(
      new aws.PutBucketReplicationCommand({ Bucket, ReplicationConfiguration: { Role, Rules: [rule] } }),
    );
    const save = async (): Promise<unknown> => {
      await button(page, 'Save').click();
      await page.getByText('Saved.', { exact: true }).waitFor();
      return (await s3.send(new aws.GetBucketReplicationCommand({ Bucket }))).ReplicationConfiguration;
    };
    await visit.open(`buckets/settings?bucket=${Bucket}&section=replication`);
    await page.getByLabel('(prefix)').fill('b/');
    expect(await save()).toEqual({ Role, Rules: [{ ...rule, Prefix: 'b/' }] });
    await button(page, 'Remove rule 1').click();
    await expect(save()).rejects.toMatchObject({ name: 'ReplicationConfigurationNotFoundError' });
  });

  test('a lifecycle rule moves an object to a new tier, where it can be copied, and a recall brings it back', async () => {
    const { page, s3 } = visit;
    const Bucket = 'archive';
    await addRemote('cheap');
    for (const store of [s3, far]) await store.send(new aws.CreateBucketCommand({ Bucket }));
    await s3.send(new aws.PutObjectCommand({ Bucket, Key: 'big.bin', Body: Buffer.alloc(200_000, 'x') }));
    const classOf = async (Key: string): Promise<string> =>
      (await s3.send(new aws.HeadObjectCommand({ Bucket, Key }))).StorageClass ?? 'STANDARD';
    await visit.open('remotes/tiers');
    for (const Name of ['cold', 'unused']) {
      await button(page, 'Add tier').click();
      await dialog().getByRole('combobox').selectOption('cheap');
      await fill(page, { Name, 'Bucket at the remote': Bucket, 'Folder in that bucket': Name });
      await confirm('Test and add');
    }
    await button(card('UNUSED'), 'Remove').click();
    await confirm('Remove');
    await card('UNUSED').waitFor({ state: 'detached' });

    await visit.open(`buckets/settings?bucket=${Bucket}&section=lifecycle`);
    await button(page, 'Add rule').click();
    await page.getByLabel('(prefix)').fill('big');
    await page.getByText('Move to another storage class').click();
    await button(page, 'Add move').click();
    await page.getByLabel('Move objects to').selectOption('COLD (tier)');
    await page.getByLabel('When', { exact: true }).selectOption('From a date on');
    await fill(page, { 'Date (UTC)': '2020-01-01' });
    await page.getByText('moves objects to COLD from 2020-01-01 on').waitFor();
    await inspect(visit, 'settings-transitions');
    await button(page, 'Save').click();
    await dialog()
      .getByText(/1 object version .* would be moved/)
      .waitFor();
    await confirm('Save and move');
    await page.getByText('Saved.', { exact: true }).waitFor();
    await post(visit.endpoint, '/jobs/lifecycle/run');
    await expect.poll(() => classOf('big.bin')).toBe('COLD');

    await visit.open(`buckets?bucket=${Bucket}`);
    await page.getByText('big.bin').click();
    await dialog().getByText('COLD (a tier in another store)').waitFor();
    await button(dialog(), 'More').click();
    await button(dialog(), 'Copy to…').click();
    await dialog().getByLabel('To folder').fill('copies/');
    await page.keyboard.press('Enter');
    await expect.poll(() => classOf('copies/big.bin')).toBe('STANDARD');

    await visit.open('remotes/tiers');
    await card('COLD').getByText('1 version').waitFor();
    await inspect(visit, 'tiers');
    await button(card('COLD'), 'Recall').click();
    await confirm('Recall');
    await card('COLD').getByText('Everything is back').waitFor();
    expect(await classOf('big.bin')).toBe('STANDARD');
  });
});
