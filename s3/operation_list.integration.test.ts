/** Holds the routes against all operations that the AWS SDK knows. `vitest run FILE -u` rewrites the page. */
import * as aws from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import { quietLogger } from '../base/testing/quiet_logger.ts';
import { routes } from './routes.ts';
import { serveS3 } from './server.ts';
import { alice, openHarness, region } from './testing/harness.ts';
import { generalNotes, operationNotes } from './testing/operation_notes.ts';

const routed = new Set(routes.map(({ operation }) => operation.name));
const inSdk = Object.keys(aws).flatMap((name) => /^([A-Z]\w+)Command$/.exec(name)?.[1] ?? []);

const limits: [RegExp, string][] = [
  [/Accelerate|Analytics|IntelligentTiering|Inventory|Metrics/, 'answers that nothing is configured'],
  [/^RestoreObject$/, 'answers InvalidObjectState, because no object is archived'],
  [/^PutBucketVersioning$/, 'works, without MFA delete'],
  [/^PutBucketLogging$/, 'works, without target grants'],
  [/^PutBucketNotification/, 'works, for webhooks and brokers'],
  [/^PutBucketEncryption$/, 'works; SSE-KMS uses a key file or Vault'],
  [/^PutBucketRequestPayment$/, 'accepts only BucketOwner'],
];
/** The SDK sends these to other services than S3's buckets. */
const elsewhere = new Map([
  ['ListDirectoryBuckets', 'missing; belongs to S3 Express'],
  ['WriteGetObjectResponse', 'missing; belongs to Object Lambda'],
]);

function stateOf(name: string): string {
  if (!routed.has(name)) return elsewhere.get(name) ?? 'missing (501)';
  return limits.find(([pattern]) => pattern.test(name))?.[1] ?? 'works';
}

test('the page lists the state of each operation', async () => {
  const names = [...new Set([...inSdk, ...routed])].sort();
  expect(Object.keys(operationNotes).filter((name) => !routed.has(name))).toEqual([]);
  await expect(`# S3 operations

<!-- s3/operation_list.integration.test.ts generates this page from the routes. -->

These are all operations of the AWS SDK for JavaScript, and uploads from HTML forms. Both backends have the same ones.
[Conformance](conformance.md) has the results of public test suites.

## Differences from S3

${generalNotes.map((note) => `- ${note}`).join('\n')}

## Operations

| operation | state | differences |
|---|---|---|
${names.map((name) => `| ${name} | ${stateOf(name)} | ${operationNotes[name] ?? ''} |`).join('\n')}
`).toMatchFileSnapshot('../docs/reference/s3.md');
});

test('each missing operation answers 501, and is not taken for another', async () => {
  const { app } = await openHarness();
  const server = await serveS3({ app, host: '127.0.0.1', port: 0, logger: quietLogger });
  const endpoint = `http://127.0.0.1:${server.port}`;
  const sdk = new aws.S3Client({
    endpoint,
    region,
    forcePathStyle: true,
    maxAttempts: 1,
    credentials: alice,
  });
  onTestFinished(async () => {
    sdk.destroy();
    await server.close(1000);
  });
  const input = { Bucket: 'bucket', Key: 'key', Id: 'id', AnnotationName: 'name', RenameSource: 'other' };
  await sdk.send(new aws.CreateBucketCommand(input));
  await sdk.send(new aws.PutObjectCommand({ ...input, Body: 'content' }));
  for (const name of inSdk.filter((one) => stateOf(one) === 'missing (501)')) {
    const Command = aws[`${name}Command` as 'HeadBucketCommand'];
    const answer = await sdk.send(new Command(input)).catch((error: unknown) => error);
    expect.soft(answer, name).toMatchObject({ $metadata: { httpStatusCode: 501 } });
  }
});
