/** Keys for applications, own keys, own rights, and the first steps in a new store. */
import { mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import {
  CreateLoginProfileCommand,
  CreateUserCommand,
  IAMClient,
  PutUserPolicyCommand,
} from '@aws-sdk/client-iam';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import type { Locator, Page } from 'playwright-core';
import { expect, test } from 'vitest';
import type { NewKeyAnswer } from '../../../admin/users/api.ts';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { awsEnvironment } from '../../harness/endpoint.ts';
import { otherKeys, testKeys, testRegion } from '../../harness/test_config.ts';
import { runCommand } from '../clients/command.ts';
import { installNewerRestic, venv } from '../install_clients.ts';
import { button } from './browser.ts';
import { inspect, onEachBackend } from './visit.ts';

type Keys = typeof testKeys;

const markup = '<img src=x onerror=alert(1)>';
/** It has what shells, Python, URLs and policies take for syntax. */
const oddFolder = `it's $(true) "a?#%b" \\é <b>/`;

async function shownKeys(page: Page): Promise<Keys> {
  await page.getByText('Save the secret now').waitFor();
  const [accessKeyId = '', secretAccessKey = ''] = await page.locator('dialog dd').allTextContents();
  return { accessKeyId, secretAccessKey };
}

function tokenOf(page: Page): Promise<string> {
  return page.evaluate(`JSON.parse(localStorage.getItem('s3d.session')).csrf_token`);
}

async function download(page: Page, { label, into }: Record<'label' | 'into', string>): Promise<string> {
  const [file] = await Promise.all([page.waitForEvent('download'), button(page, label).click()]);
  const path = join(into, file.suggestedFilename());
  await file.saveAs(path);
  return path;
}

async function makeKey(
  page: Page,
  asked: Record<'bucket' | 'prefix' | 'name' | 'access', string>,
): Promise<Keys> {
  await button(page, 'Key for an application').click();
  await page.getByLabel('Which bucket').fill(asked.bucket);
  await button(page, 'Next').click();
  await page.getByLabel('Which folder').fill(asked.prefix);
  await button(page, 'Next').click();
  await page.getByLabel('Name of the application').fill(asked.name);
  await page.getByLabel(asked.access).check();
  await page.getByLabel('Expires').selectOption('In 7 days');
  await button(page, 'Create key').click();
  return shownKeys(page);
}

/** Presses Tab until the element has the focus, and then Enter. */
async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor();
  for (let presses = 0; (await target.and(page.locator(':focus')).count()) === 0; presses++) {
    expect(presses).toBeLessThan(40);
    await page.keyboard.press('Tab');
  }
  await page.keyboard.press('Enter');
}

onEachBackend((visit) => {
  /** Returns `ok` or the code of the error for an upload, a download and a deletion. */
  async function tryKey(keys: Keys, object: { Bucket: string; Key: string }): Promise<string[]> {
    const s3 = awsSdk({ ...visit.endpoint, keys });
    const outcome = (work: Promise<unknown>) =>
      work.then(
        () => 'ok',
        (error: unknown) => (error as Error).name,
      );
    return [
      await outcome(s3.send(new PutObjectCommand({ ...object, Body: 'x' }))),
      await outcome(s3.send(new GetObjectCommand(object)).then(({ Body }) => Body?.transformToString())),
      await outcome(s3.send(new DeleteObjectCommand(object))),
    ];
  }
  const thrice = (outcome: string) => [outcome, outcome, outcome];

  test('a new store leads to a bucket, a key and an upload, and the key is made by keyboard', async () => {
    const { page } = visit;
    const steps = page.getByRole('region', { name: 'First steps' });
    await steps.waitFor();
    await inspect(visit, 'first-run');
    await button(page, 'Dismiss the first steps').click();
    await steps.waitFor({ state: 'detached' });
    expect(await page.evaluate(`localStorage.getItem('s3d.first-run')`)).toBe('over');
    await page.evaluate(`localStorage.removeItem('s3d.first-run')`);
    await visit.open('');
    await tabTo(page, button(page, 'Create the first bucket'));
    await page.locator('dialog input:focus').waitFor();
    await page.keyboard.type('first\n');
    await tabTo(page, button(page, 'Make a key'));
    const type = async (label: string, text: string): Promise<void> => {
      await page.getByLabel(label).and(page.locator(':focus')).waitFor();
      await page.keyboard.type(text);
    };
    await type('Which bucket', '\n');
    await type('Which folder', 'a*\n');
    await page.getByRole('alert').getByText('without * or variables').waitFor();
    await page.keyboard.press('Backspace');
    await type('Which folder', '?\n');
    await type('Name of the application', 'my app');
    await inspect(visit, 'key-rights');
    await page.keyboard.press('Enter');
    const keys = await shownKeys(page);
    await page.getByRole('region', { name: 'Settings for aws-cli' }).waitFor();
    await inspect(visit, 'key-secret');
    await page.keyboard.press('Escape');
    await button(page, 'Open the bucket').waitFor();
    expect(await tryKey(keys, { Bucket: 'first', Key: 'a?/file' })).toEqual(thrice('ok'));
    for (const Key of ['ab/file', 'a?b/file'])
      expect(await tryKey(keys, { Bucket: 'first', Key })).toEqual(thrice('AccessDenied'));

    await visit.s3.send(new PutObjectCommand({ Bucket: 'first', Key: 'file', Body: 'x' }));
    await visit.open('');
    await expect.poll(() => page.evaluate(`localStorage.getItem('s3d.first-run')`)).toBe('over');
    expect(await steps.count()).toBe(0);
    // A browser that has never seen the store empty doesn't get the list.
    await page.evaluate(`localStorage.removeItem('s3d.first-run')`);
    await visit.open('');
    await expect.poll(() => page.evaluate(`localStorage.getItem('s3d.first-run')`)).toBe('over');
    expect(await steps.count()).toBe(0);
  });

  if (visit.backend === 'filesystem')
    test('the pasted settings work in the real clients, and only in the folder', async () => {
      const { page, endpoint } = visit;
      const Bucket = 'pasted';
      await visit.s3.send(new CreateBucketCommand({ Bucket }));
      await visit.s3.send(new PutObjectCommand({ Bucket, Key: `${oddFolder}seen.txt`, Body: 'x' }));
      const stored = async () =>
        (await visit.s3.send(new ListObjectsV2Command({ Bucket }))).Contents?.map(({ Key }) => Key);
      const home = await mkdtemp(join(visit.work, 'home-'));
      const { AWS_CA_BUNDLE: _, ...base } = awsEnvironment({
        ...endpoint,
        keys: { accessKeyId: 'not-the-key', secretAccessKey: 'not the secret' },
      });
      const env = {
        ...base,
        HOME: home,
        PATH: [join(venv, 'bin'), dirname(await installNewerRestic()), base['PATH']].join(':'),
        RESTIC_PASSWORD: 'of the test',
        RCLONE_RETRIES: '1',
      };
      const paste = async (client: string, more = ''): Promise<string> => {
        await button(page, client).click();
        const text = (await page.getByRole('region', { name: `Settings for ${client}` }).textContent()) ?? '';
        // A client that lacks one of these would turn to AWS.
        for (const part of [endpoint.url, ...Object.values(await shownKeys(page))])
          expect(text).toContain(part);
        await writeFile(join(home, 'pasted'), text + more);
        const program = client === 'boto3' ? 'python' : 'sh -e';
        return runCommand('sh', { args: ['-c', `cd && ${program} pasted`], env, timeoutMs: 120_000 });
      };
      await visit.open('keys');
      const keys = await makeKey(page, {
        bucket: Bucket,
        prefix: oddFolder,
        name: 'all',
        access: 'Read and write',
      });
      await download(page, { label: 'Download the certificate', into: home });
      const saved = await download(page, { label: 'Download the key', into: home });
      expect(JSON.parse(await readFile(saved, 'utf8'))).toMatchObject({
        secret_access_key: keys.secretAccessKey,
        prefix: oddFolder,
      });
      for (const client of ['aws-cli', 'rclone', 'boto3']) expect(await paste(client)).toContain('seen.txt');
      expect(await paste('restic', 'restic --cacert s3d-ca.pem backup s3d-ca.pem')).toMatch(
        /snapshot \w+ saved/,
      );
      await page.getByText('restic 0.14').waitFor();
      expect(await stored()).toContain(`${oddFolder}restic/config`);
      expect(await tryKey(keys, { Bucket, Key: 'outside' })).toEqual(thrice('AccessDenied'));
      await button(page, 'Close').click();

      await makeKey(page, { bucket: Bucket, prefix: oddFolder, name: 'reader', access: 'Read only' });
      expect(await paste('restic')).toContain('1 snapshots');
      await page.getByText('A backup needs to read and write').waitFor();
      await button(page, 'Close').click();

      const blind = await makeKey(page, {
        bucket: Bucket,
        prefix: 'in',
        name: 'writer',
        access: 'Write only',
      });
      for (const client of ['aws-cli', 'rclone', 'boto3']) {
        await paste(client);
        expect(await stored()).toContain('in/s3d-test.txt');
        await visit.s3.send(new DeleteObjectCommand({ Bucket, Key: 'in/s3d-test.txt' }));
      }
      await button(page, 'restic').click();
      await page.getByText('Make a key that may read and write').waitFor();
      expect(await tryKey(blind, { Bucket, Key: 'in/file' })).toEqual(['ok', 'AccessDenied', 'AccessDenied']);
    });

  test('a user with a password makes, edits, disables and deletes keys, which never exceed the user', async () => {
    const { page, endpoint } = visit;
    const Bucket = 'team';
    await visit.s3.send(new CreateBucketCommand({ Bucket }));
    const { requestHandler } = visit.s3.config;
    const iam = new IAMClient({
      endpoint: endpoint.url,
      region: testRegion,
      credentials: testKeys,
      maxAttempts: 1,
      requestHandler,
    });
    const document = (Action: string, Resource: string[]) =>
      JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action, Resource }] });
    const PolicyDocument = document('s3:*', ['arn:aws:s3:::team/ann/*', `arn:aws:s3:::team/${markup}`]);
    await iam.send(new CreateUserCommand({ UserName: 'ann' }));
    await iam.send(new PutUserPolicyCommand({ UserName: 'ann', PolicyName: 'own', PolicyDocument }));
    await iam.send(new CreateLoginProfileCommand({ UserName: 'ann', Password: 'her password' }));

    await visit.signInAs(otherKeys);
    await visit.open('keys');
    await page.getByText('this key is in the config file').waitFor();
    expect(await button(page, 'Key for an application').count()).toBe(0);
    await button(page, 'Sign out').click();
    await page.getByText('Where do I find my first key?').click();
    await inspect(visit, 'login-help');
    await button(page, 'Password').click();
    await page.getByLabel('User name').fill('ann');
    await page.getByLabel('Password', { exact: true }).fill('her password');
    await page.keyboard.press('Enter');
    await page.getByText('No keys yet').waitFor();
    await page.evaluate(`localStorage.removeItem('s3d.way')`);

    await button(page, 'Key for an application').click();
    await page.getByLabel('Which bucket').fill(Bucket);
    await button(page, 'Next').click();
    await page.getByLabel('Which folder').fill('bob');
    await button(page, 'Next').click();
    await page.getByText('You seem to have no rights in bob/').waitFor();
    await button(page, 'Close').click();

    const wide = await makeKey(page, { bucket: Bucket, prefix: '', name: markup, access: 'Read and write' });
    await button(page, 'Close').click();
    expect(await tryKey(wide, { Bucket, Key: 'ann/file' })).toEqual(thrice('ok'));
    expect(await tryKey(wide, { Bucket, Key: 'bob/file' })).toEqual(thrice('AccessDenied'));
    await button(page, 'New key').click();
    await page.getByLabel('Description').fill('laptop');
    await button(page, 'Create key').click();
    const laptop = await shownKeys(page);
    await button(page, 'Close').click();
    await button(page, `Edit ${laptop.accessKeyId}`).click();
    await page.getByLabel('Fewer rights').check();
    await page.getByLabel('Policy (JSON)').fill(document('s3:PutObject', ['*']));
    await inspect(visit, 'key-edit');
    await button(page, 'Save').click();
    await page.getByText('Only: upload').click();
    const object = { Bucket, Key: 'ann/file' };
    expect(await tryKey(laptop, object)).toEqual(['ok', 'AccessDenied', 'AccessDenied']);
    await page.getByText(markup, { exact: true }).waitFor();
    await inspect(visit, 'my-keys');

    await button(page, `Disable ${laptop.accessKeyId}`).click();
    await page.getByText("You can't enable a key again yourself").waitFor();
    await button(page, 'Disable').click();
    await page.getByText('Disabled').waitFor();
    expect(await tryKey(laptop, object)).toEqual(thrice('InvalidAccessKeyId'));
    await button(page, 'Select all').click();
    await button(page, 'Delete 2 keys').click();
    await page.getByLabel('to confirm').fill('2 keys');
    await inspect(visit, 'keys-delete');
    await button(page.getByRole('dialog'), 'Delete').click();
    await page.getByText('No keys yet').waitFor();
    expect(await page.locator('.keys:focus').count()).toBe(1);
    expect(await tryKey(wide, object)).toEqual(thrice('InvalidAccessKeyId'));

    await page.getByRole('link', { name: 'My rights' }).click();
    await page.getByText('do everything with buckets and objects').waitFor();
    await page.getByText(`team/ann/*, team/${markup}`).waitFor();
    await inspect(visit, 'my-rights');
  });

  test("a stored administrator rotates, enables and deletes a user's keys", async () => {
    const { page } = visit;
    const object = { Bucket: 'jobs', Key: 'file' };
    await visit.s3.send(new CreateBucketCommand({ Bucket: object.Bucket }));
    const { access_key_id: accessKeyId, secret_access_key: secretAccessKey } = (await (
      await page.request.post(new URL('/users', visit.url).href, {
        headers: { 'x-csrf-token': await tokenOf(page) },
        data: { name: 'boss', account_id: '111111111111', admin: true },
      })
    ).json()) as NewKeyAnswer;
    await visit.signInAs({ accessKeyId, secretAccessKey });
    await visit.open('people/keys');
    await button(page, `Edit ${accessKeyId}`).waitFor();
    expect(await button(page, `Rotate ${accessKeyId}`).count()).toBe(0);
    const old = await makeKey(page, {
      bucket: 'jobs',
      prefix: '',
      name: 'nightly',
      access: 'Read and write',
    });
    await button(page, 'Close').click();
    const row = (keys: Keys) => page.getByRole('row').filter({ hasText: keys.accessKeyId });
    await row(old).getByText('Not recorded').waitFor();
    await row(old).getByText('Until').waitFor();
    await row(old).getByText('As its user: jobs/*').waitFor();
    await button(page, `Rotate ${old.accessKeyId}`).click();
    await button(page, 'Rotate').click();
    const next = await shownKeys(page);
    await button(page, 'Close').click();
    expect(await tryKey(next, object)).toEqual(thrice('ok'));
    expect(await tryKey(old, object)).toEqual(thrice('InvalidAccessKeyId'));
    await button(page, `Enable ${old.accessKeyId}`).click();
    await button(page, 'Enable').click();
    await row(old).getByText('Active').waitFor();
    expect(await tryKey(old, object)).toEqual(thrice('ok'));
    await inspect(visit, 'all-keys');

    await row(next).getByRole('link', { name: 'nightly' }).click();
    await button(page, 'New key').waitFor();
    await row(next).getByRole('cell').nth(3).getByText(/\d:\d/).waitFor();
    await button(page, 'New key').click();
    const chosen = { accessKeyId: 'from-elsewhere', secretAccessKey: 'a secret that clients have' };
    await page.getByLabel('Choose the ID and secret').check();
    await page.getByLabel('Access key ID').fill(chosen.accessKeyId);
    await page.getByLabel('Secret', { exact: true }).fill(chosen.secretAccessKey);
    await button(page, 'Create key').click();
    expect(await shownKeys(page)).toEqual(chosen);
    await button(page, 'Close').click();
    expect(await tryKey(chosen, object)).toEqual(thrice('ok'));
    await button(page, `Delete ${old.accessKeyId}`).click();
    await page.getByLabel('to confirm').fill('nightly');
    await button(page.getByRole('dialog'), 'Delete').click();
    await row(old).waitFor({ state: 'detached' });
    expect(await tryKey(old, object)).toEqual(thrice('InvalidAccessKeyId'));

    const users = Array.from({ length: 30 }, (_, at) => ({
      ...{ name: `many-${at}`, account_id: '7', policy: [] },
      keys: [{ access_key_id: `many-${at}`, secret_access_key: 'an imported secret' }],
    }));
    const headers = { 'x-csrf-token': await tokenOf(page) };
    await page.request.post(new URL('/users/import', visit.url).href, {
      headers,
      data: { version: 1, users },
    });
    await visit.open('people/keys');
    await button(page, 'Next').click();
    await page.getByText('Page 2 of 2').waitFor();
    await page.getByLabel('Filter keys').fill('many');
    await page.getByText('Page 1 of 2').waitFor();
    await button(page, 'Next').click();
    await button(page, 'Select all').click();
    await button(page, 'Disable 5 keys').click();
    await button(page, 'Disable').click();
    await expect.poll(() => page.getByRole('table').getByText('Disabled').count()).toBe(5);
  });

  test('the routes need a session and its token, and some an administrator', async () => {
    const { page } = visit;
    const forAll = [
      'GET /account/rights',
      'GET /account/trust?host=localhost',
      'GET /account/prefix-policy?bucket=b&access=read',
    ];
    const forAdmins = [
      'GET /first-steps',
      'GET /key-uses?ids=abc',
      'POST /keys/abc/terms',
      'POST /users/ann/chosen-keys',
    ];
    await visit.signInAs(otherKeys);
    const token = await tokenOf(page);
    const status = async (line: string, headers: Record<string, string>): Promise<number> => {
      const [method = '', path = ''] = line.split(' ');
      return (await page.request.fetch(new URL(path, visit.url).href, { method, headers })).status();
    };
    for (const line of [...forAll, ...forAdmins]) {
      expect(await status(line, { 'x-csrf-token': token }), line).toBe(forAll.includes(line) ? 200 : 401);
      expect(await status(line, {}), line).toBe(401);
      expect(await status(line, { 'x-csrf-token': token, cookie: 'none=1' }), line).toBe(401);
    }
    const trust = async (host: string): Promise<unknown> =>
      (
        await page.request.get(new URL(`/account/trust?host=${host}`, visit.url).href, {
          headers: { 'x-csrf-token': token },
        })
      ).json();
    const authority = (await readFile(visit.endpoint.caFile, 'utf8')).trim() + '\n';
    expect(await trust('127.0.0.1')).toEqual({ authority, names_host: true });
    expect(await trust('other.example')).toEqual({ authority, names_host: false });
  });
});
