import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { CreateBucketCommand, GetObjectCommand } from '@aws-sdk/client-s3';
import { AssumeRoleCommand, GetCallerIdentityCommand, STSClient } from '@aws-sdk/client-sts';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { awsSdk } from '../harness/aws_sdk.ts';
import { Cluster } from '../harness/cluster.ts';
import { testRegion, writeTestConfig, type TestConfig, type testKeys } from '../harness/test_config.ts';
import { python } from './clients/python.ts';

const Bucket = 'shared';
let config: TestConfig;
let cluster: Cluster;

beforeAll(async () => {
  config = await writeTestConfig({ nodes: 2, databases: 1, rs: { data: 1, parity: 1 } });
  cluster = await Cluster.start(config.file);
});
afterAll(async () => {
  await cluster.stop('SIGKILL');
  await config.remove();
});

async function admin(...words: string[]): Promise<string> {
  const { code, stdout } = await runInProcess(['admin', ...words, '-json', '-config', config.file]);
  expect(code, stdout).toBe(0);
  return stdout;
}

function sts(node: number, credentials: typeof testKeys): STSClient {
  const requestHandler = { httpsAgent: new Agent({ ca: readFileSync(cluster.caFile) }) };
  const endpoint = cluster.endpoint(node).url;
  return new STSClient({
    endpoint,
    region: testRegion,
    maxAttempts: 1,
    credentials: { ...credentials },
    requestHandler,
  });
}

it("honours one gateway's token at another, until its key is disabled", async () => {
  const [first = 0, second = 0] = cluster.nodes.keys();
  await awsSdk(cluster.endpoint(first)).send(new CreateBucketCommand({ Bucket }));
  const added = JSON.parse(await admin('user', 'add', 'ann', '-account', '111111111111')) as Record<
    string,
    string
  >;
  const ann = { accessKeyId: added['access_key_id']!, secretAccessKey: added['secret_access_key']! };
  const Statement = { Effect: 'Allow', Action: 's3:*', Resource: `arn:aws:s3:::${Bucket}/ann/*` };
  const { Credentials } = await sts(first, ann).send(
    new AssumeRoleCommand({
      RoleArn: 'arn:xxx:xxx:xxx:xxxx',
      RoleSessionName: 'test',
      Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
    }),
  );
  const keys = {
    accessKeyId: Credentials!.AccessKeyId!,
    secretAccessKey: Credentials!.SecretAccessKey!,
    sessionToken: Credentials!.SessionToken!,
  };
  const endpoint = { ...cluster.endpoint(second), keys };
  expect(await sts(second, keys).send(new GetCallerIdentityCommand())).toMatchObject({
    Account: '111111111111',
  });

  const statuses = await python(
    endpoint,
    `import boto3, botocore.config, urllib3
http = urllib3.PoolManager(ca_certs=ca, retries=False)
for version in ["s3v4", "s3"]:
    s3 = boto3.client("s3", aws_access_key_id=key, aws_secret_access_key=secret, aws_session_token="${keys.sessionToken}",
                      config=botocore.config.Config(signature_version=version))
    for name in ["ann/a", "bob/a"]:
        form = s3.generate_presigned_post("${Bucket}", name)
        posted = http.request("POST", form["url"], fields={**form["fields"], "file": ("a", "text")})
        got = http.request("GET", s3.generate_presigned_url("get_object", {"Bucket": "${Bucket}", "Key": name}))
        print(version, name, posted.status, got.status)`,
  );
  expect(statuses.trim().split('\n')).toEqual([
    's3v4 ann/a 204 200',
    's3v4 bob/a 403 403',
    's3 ann/a 204 200',
    's3 bob/a 403 403',
  ]);

  const s3 = awsSdk(endpoint);
  const read = (): Promise<string | undefined> =>
    s3.send(new GetObjectCommand({ Bucket, Key: 'ann/a' })).then(
      ({ Body }) => Body?.transformToString(),
      (error: unknown) => (error as Error).name,
    );
  expect(await read()).toBe('text');
  await admin('key', 'disable', ann.accessKeyId);
  await expect.poll(read, { timeout: 30_000, interval: 250 }).toBe('InvalidAccessKeyId');
});
