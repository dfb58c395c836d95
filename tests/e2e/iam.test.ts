import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { promisify } from 'node:util';
import { IAM } from '@aws-sdk/client-iam';
import { ListBucketsCommand } from '@aws-sdk/client-s3';
import { expect, it, onTestFinished } from 'vitest';
import { awsSdk } from '../harness/aws_sdk.ts';
import { Cluster } from '../harness/cluster.ts';
import { testKeys, testRegion, writeTestConfig } from '../harness/test_config.ts';

it('gives and takes rights by the IAM API of one gateway, and the other follows', async () => {
  const config = await writeTestConfig({ nodes: 2, databases: 1, rs: { data: 1, parity: 1 } });
  onTestFinished(() => config.remove());
  const cluster = await Cluster.start(config.file);
  onTestFinished(() => cluster.stop());
  const [first, second] = [cluster.endpoint(0), cluster.endpoint(1)];
  const iam = new IAM({
    ...{ endpoint: first.url, region: testRegion, maxAttempts: 1, credentials: { ...testKeys } },
    requestHandler: { httpsAgent: new Agent({ ca: readFileSync(first.caFile) }) },
  });
  onTestFinished(() => iam.destroy());
  const env = {
    PATH: process.env['PATH'],
    HOME: config.directory,
    AWS_ACCESS_KEY_ID: testKeys.accessKeyId,
    AWS_SECRET_ACCESS_KEY: testKeys.secretAccessKey,
    AWS_DEFAULT_REGION: testRegion,
    AWS_ENDPOINT_URL: second.url,
    AWS_CA_BUNDLE: second.caFile,
    AWS_MAX_ATTEMPTS: '1',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const cli = (words: string) => promisify(execFile)('aws', ['iam', ...words.split(' ')], { env });

  const ann = { UserName: 'ann', GroupName: 'readers' };
  await iam.createUser(ann);
  await iam.createGroup(ann);
  await iam.attachGroupPolicy({ ...ann, PolicyArn: 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess' });
  await iam.addUserToGroup(ann);
  const { stdout } = await cli('create-access-key --user-name ann');
  const key = (JSON.parse(stdout) as { AccessKey: { AccessKeyId: string; SecretAccessKey: string } })
    .AccessKey;
  const s3 = awsSdk({
    ...second,
    keys: { accessKeyId: key.AccessKeyId, secretAccessKey: key.SecretAccessKey },
  });
  onTestFinished(() => s3.destroy());
  const list = () => s3.send(new ListBucketsCommand()).then(() => 'ok', String);
  const patience = { timeout: 60_000, interval: 250 };

  expect(await list()).toBe('ok');
  const lastService = async () => (await iam.getAccessKeyLastUsed(key)).AccessKeyLastUsed?.ServiceName;
  await expect.poll(lastService, patience).toBe('s3');
  await iam.removeUserFromGroup(ann);
  await expect.poll(list, patience).toContain('AccessDenied');
  await expect(cli('create-account-alias --account-alias ours')).rejects.toThrow(
    /\(NotImplemented\).*s3d doesn't have the action CreateAccountAlias/,
  );
});
