/** People without a key, in Chromium, with a real OIDC provider and a real gateway. */
import { appendFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateLoginProfileCommand, CreateUserCommand, IAMClient } from '@aws-sdk/client-iam';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { exportZip } from '../../../iam/minio/testing/export_zip.ts';
import { awsSdk } from '../../harness/aws_sdk.ts';
import type { Endpoint } from '../../harness/endpoint.ts';
import { FolderServer, rootKey } from '../../harness/folder_server.ts';
import { OidcProvider } from '../../harness/oidc_provider.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig } from '../../harness/test_config.ts';
import { button, fill, openBrowser, screenshot, signIn } from './browser.ts';

const object = { Bucket: 'reports', Key: 'note.txt' };
const name = '<img src=x onerror=alert(1)>';
const cleanup = new AsyncDisposableStack();
let endpoint: Endpoint;
let origin: string;
let configFile: string;
let page: Page;
let problems: string[];

beforeAll(async () => {
  const config = await writeTestConfig({ nodes: 0, databases: 0 });
  cleanup.defer(() => config.remove());
  configFile = config.file;
  origin = `https://127.0.0.1:${config.port + 1000}`;
  // Another name than the console's makes the provider another site, as it is in real life.
  const people = { ann: { preferred_username: name, groups: ['staff'] } };
  const provider = cleanup.use(
    await OidcProvider.start({ host: 'localhost', people, redirectUris: [`${origin}/console/callback`] }),
  );
  await appendFile(
    config.file,
    `
[[oidc]]
name = "corp"
label = "Example Corp"
issuer = "${provider.issuer}"
account_id = "111111111111"
client_id = "${provider.clientId}"
client_secret = "${provider.clientSecret}"
rules = [{ value = "staff", policies = ["AmazonS3ReadOnlyAccess"] }]
`,
  );
  const server = await ServerProcess.start({
    name: 'filesystem',
    args: ['-config', config.file],
    logFile: join(config.directory, 'server.log'),
  });
  cleanup.defer(async () => {
    await server.kill('SIGTERM');
  });
  endpoint = { url: server.url, caFile: join(config.basePath, 'certs', 'ca.pem') };
  await awsSdk(endpoint).send(new CreateBucketCommand({ Bucket: object.Bucket }));
  await awsSdk(endpoint).send(new PutObjectCommand({ ...object, Body: 'hello' }));
  ({ page, problems } = await openBrowser(config.directory));
  cleanup.defer(() => page.context().close());
});
afterAll(() => cleanup.disposeAsync());
afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') await screenshot(page, `failed${task.id}`);
  expect(problems).toEqual([]);
});

test('a person signs in at the provider, sees a bucket, and makes a key that outlasts the session', async () => {
  await page.goto(`${origin}/console/#/buckets?bucket=reports`);
  await button(page, 'Continue with Example Corp').waitFor();
  await screenshot(page, 'providers');
  await button(page, 'Continue with Example Corp').click();
  await page.getByLabel('User name').fill('ann');
  await page.getByLabel('Password').fill('password');
  await page.keyboard.press('Enter');
  await page.getByRole('grid').getByText(object.Key).waitFor();
  expect(page.url()).toBe(`${origin}/console/#/buckets?bucket=reports`);
  expect(await page.locator('.person bdi').textContent()).toBe(name);

  await page.getByRole('link', { name: 'My keys' }).click();
  await button(page, 'New key').click();
  await page.getByLabel('Description').fill('laptop');
  await button(page, 'Create key').click();
  await page.getByText('Save the secret now').waitFor();
  await screenshot(page, 'new_key');
  const [accessKeyId = '', secretAccessKey = ''] = await page.locator('dialog dd').allTextContents();
  await button(page, 'Close').click();
  await page.getByRole('cell', { name: 'laptop' }).waitFor();
  await screenshot(page, 'keys');
  await button(page, 'Key for an application').click();
  for (const [label, text] of Object.entries({
    'Which bucket': object.Bucket,
    'Which folder': 'app',
    'Name of the': 'app',
  })) {
    await page.getByLabel(label).fill(text);
    await page.keyboard.press('Enter');
  }
  await page.getByText('Save the secret now').waitFor();
  const [id = '', secret = '', expires] = await page.locator('dialog dd').allTextContents();
  expect(expires).not.toBe('Never');
  await button(page, 'Close').click();
  // The key was made to write in its folder, but the person may only read.
  const narrowed = awsSdk({ ...endpoint, keys: { accessKeyId: id, secretAccessKey: secret } });
  const inFolder = { ...object, Key: 'app/file' };
  await expect(narrowed.send(new GetObjectCommand(inFolder))).rejects.toMatchObject({ name: 'NoSuchKey' });
  await expect(narrowed.send(new GetObjectCommand(object))).rejects.toMatchObject({ name: 'AccessDenied' });
  await expect(narrowed.send(new PutObjectCommand({ ...inFolder, Body: 'x' }))).rejects.toMatchObject({
    name: 'AccessDenied',
  });
  await button(page, 'Sign out').click();
  await button(page, 'Continue with Example Corp').waitFor();

  const s3 = awsSdk({ ...endpoint, keys: { accessKeyId, secretAccessKey } });
  expect(await (await s3.send(new GetObjectCommand(object))).Body?.transformToString()).toBe('hello');
  await expect(s3.send(new PutObjectCommand({ ...object, Body: 'new' }))).rejects.toMatchObject({
    name: 'AccessDenied',
  });
});

test('a user from MinIO signs in with its name and secret, and makes and deletes a key', async () => {
  const zip = exportZip({
    policies: { read: { Statement: [{ Effect: 'Allow', Action: ['s3:Get*', 's3:List*'], Resource: '*' }] } },
    users: { carol: { secretKey: 'her secret in MinIO', status: 'enabled' } },
    user_mappings: { carol: { policy: 'read' } },
  });
  await writeFile(`${configFile}.zip`, zip);
  expect(
    await runInProcess(['admin', 'user', 'import', `${configFile}.zip`, '-config', configFile]),
  ).toMatchObject({ code: 0 });
  await page.goto(`${origin}/console/#/keys`);
  await button(page, 'Password').click();
  await page.getByLabel('User name').fill('carol');
  await page.getByLabel('Password', { exact: true }).fill('her secret in MinIO');
  await page.keyboard.press('Enter');
  await button(page, 'New key').click();
  await page.getByLabel('Description').fill('laptop');
  await button(page, 'Create key').click();
  await page.getByText('Save the secret now').waitFor();
  const [accessKeyId = '', secretAccessKey = ''] = await page.locator('dialog dd').allTextContents();
  const s3 = awsSdk({ ...endpoint, keys: { accessKeyId, secretAccessKey } });
  expect(await (await s3.send(new GetObjectCommand(object))).Body?.transformToString()).toBe('hello');
  await button(page, 'Close').click();
  await button(page, `Delete ${accessKeyId}`).click();
  await page.getByLabel('to confirm').fill('laptop');
  await button(page, 'Delete').click();
  await page.getByRole('cell', { name: 'laptop' }).waitFor({ state: 'detached' });
  await button(page, 'Sign out').click();
  await button(page, 'Continue with Example Corp').waitFor();
});

test('a user replaces a first password, makes and deletes a key, and changes the password', async () => {
  const { requestHandler } = awsSdk(endpoint).config;
  const iam = new IAMClient({
    endpoint: endpoint.url,
    region: testRegion,
    credentials: testKeys,
    maxAttempts: 1,
    requestHandler,
  });
  await iam.send(new CreateUserCommand({ UserName: 'bob' }));
  await iam.send(
    new CreateLoginProfileCommand({
      UserName: 'bob',
      Password: 'the first one',
      PasswordResetRequired: true,
    }),
  );
  const submit = async (fields: Record<string, string>): Promise<void> => {
    for (const [label, value] of Object.entries(fields))
      await page.getByLabel(label, { exact: true }).fill(value);
    await page.keyboard.press('Enter');
  };
  await page.goto(`${origin}/console/#/keys`);
  await button(page, 'Password').click();
  await submit({ 'User name': 'bob', Password: 'the first one' });
  await page.getByText('choose a new password').waitFor();
  await screenshot(page, 'password');
  await submit({ 'New password': 'the second one', 'Repeat it': 'the second one' });
  await button(page, 'New key').click();
  await submit({ Description: 'backup' });
  await page.getByText('Save the secret now').waitFor();
  await button(page, 'Close').click();
  await page.getByRole('button', { name: /^Delete S3D/ }).click();
  await page.getByLabel('to confirm').fill('backup');
  await button(page, 'Delete').click();
  await page.getByText('No keys yet').waitFor();
  await button(page, 'Change password').click();
  await submit({
    'Current password': 'the second one',
    'New password': 'the third one',
    'Repeat it': 'the third one',
  });
  await page.getByText('Your password is changed').waitFor();
  await submit({ 'User name': 'bob', Password: 'the third one' });
  await button(page, 'Sign out').waitFor();
  expect(await page.locator('.person bdi').textContent()).toBe('bob');
});

test('the root user of s3d server sees its own name, and a key of a config file the name that it has there', async () => {
  await using server = await FolderServer.create();
  await server.start(['data', `--console-address=127.0.0.1:${server.port + 1}`]);
  const logins = [
    { url: `http://127.0.0.1:${server.port + 1}`, keys: rootKey, shown: rootKey.accessKeyId },
    { url: origin, keys: testKeys, shown: 'main' },
  ];
  await page.context().clearCookies();
  await page.goto('about:blank');
  for (const { url, keys, shown } of logins) {
    await page.goto(`${url}/console/#/settings`);
    await button(page, 'Access key').click();
    await signIn(page, keys);
    expect(await page.locator('.person bdi').textContent()).toBe(shown);
    const [answer] = await Promise.all([page.waitForResponse('**/console/session'), page.reload()]);
    expect(await answer.json()).toMatchObject({ name: 'main', display_name: shown });
    await page.getByText(`User${shown}`, { exact: true }).waitFor();
    expect(await page.locator('.person bdi').textContent()).toBe(shown);
  }
});

test("the root user of s3d server can sign in by the tab 'Password'", async () => {
  await using server = await FolderServer.create();
  await server.start(['data', `--console-address=127.0.0.1:${server.port + 1}`]);
  await page.context().clearCookies();
  await page.goto(`http://127.0.0.1:${server.port + 1}/console/`);
  await button(page, 'Password').click();
  const submit = async (Password: string): Promise<void> => {
    await fill(page, { 'User name': rootKey.accessKeyId, Password });
    await button(page, 'Sign in').click();
  };
  await submit('not the password');
  await page.getByText('the password is wrong').waitFor();
  await submit(rootKey.secretAccessKey);
  await button(page, 'Sign out').waitFor();
  expect(await page.locator('.person bdi').textContent()).toBe(rootKey.accessKeyId);
});
