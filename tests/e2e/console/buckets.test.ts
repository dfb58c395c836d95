import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  GetBucketVersioningCommand,
  GetObjectCommand,
  GetObjectLockConfigurationCommand,
  HeadBucketCommand,
  ListObjectsV2Command,
  PutBucketPolicyCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, expect, test } from 'vitest';
import { testKeys } from '../../harness/test_config.ts';
import { button, drop } from './browser.ts';
import { inspect, onEachBackend } from './visit.ts';

const markup = '<img src=x onerror=alert(1)>';
const document = (...Statement: object[]): string => JSON.stringify({ Version: '2012-10-17', Statement });
const allow = (Action: string, path: string) => ({
  Effect: 'Allow',
  Action,
  Resource: `arn:aws:s3:::${path}`,
});
const folder = (prefix: string) => [
  allow('s3:*', `team/${prefix}*`),
  { ...allow('s3:ListBucket', 'team'), Condition: { StringLike: { 's3:prefix': `${prefix}*` } } },
];

const served = await mkdtemp(join(tmpdir(), 's3d-served-'));
afterAll(() => rm(served, { recursive: true }));
const config = {
  filesystem: `[[buckets]]
name = "served"
pathname = "${served}"
public = true`,
};

onEachBackend((visit) => {
  const card = (name: string) =>
    visit.page.getByRole('listitem').filter({ has: visit.page.getByRole('heading', { name, exact: true }) });

  async function addUser(name: string, ...statements: object[]): Promise<typeof testKeys> {
    const answer = await visit.page.request.post(new URL('/users', visit.url).href, {
      headers: { authorization: `Basic ${btoa(`${testKeys.accessKeyId}:${testKeys.secretAccessKey}`)}` },
      data: { name, account_id: '111111111111', document: document(...statements) },
    });
    expect(answer.status(), await answer.text()).toBeLessThan(300);
    const key = (await answer.json()) as Record<'access_key_id' | 'secret_access_key', string>;
    return { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  }

  test('a bucket is made, filled, marked and deleted by keyboard', async () => {
    const { page, s3 } = visit;
    const Bucket = 'photos';
    await button(page, 'New bucket').first().press('Enter');
    await page.getByLabel('Name').waitFor();
    await page.keyboard.type('Photos');
    await page.getByText('Use only lower-case letters').waitFor();
    await page.keyboard.press('Control+A');
    await page.keyboard.type(Bucket);
    for (const key of ['Tab', 'Space', 'Tab', 'Tab', '1', 'Tab', 'M', 'Tab', 'Enter'])
      await page.keyboard.press(key);
    await page.getByText('0% of the quota of 1.00 MiB').waitFor();
    expect(await s3.send(new GetBucketVersioningCommand({ Bucket }))).toMatchObject({ Status: 'Enabled' });

    for (const size of [400, 560])
      await s3.send(new PutObjectCommand({ Bucket, Key: 'a', Body: Buffer.alloc(size * 1024) }));
    const Policy = document({ ...allow('s3:GetObject', 'photos/*'), Principal: '*' });
    await s3.send(new PutBucketPolicyCommand({ Bucket, Policy }));
    await s3.send(new CreateBucketCommand({ Bucket: 'notes' }));
    for (const route of ['buckets/settings?bucket=photos', 'buckets?bucket=photos']) {
      await visit.open(route);
      await page.locator('.bucket-header').getByText('Public', { exact: true }).waitFor();
    }
    await inspect(visit, 'bucket-header');
    await visit.open('buckets');
    expect(await card(Bucket).innerText()).toMatch(/2 object versions · 960 KiB.*93% of.*Public.*Versioned/s);
    expect(await card('notes').innerText()).toContain('0 objects · 0 B');
    await inspect(visit, 'bucket-list');

    await button(page, 'Delete photos').press('Enter');
    await page.getByLabel('to confirm').pressSequentially(Bucket);
    const denial = { ...allow('s3:DeleteBucket', Bucket), Effect: 'Deny', Principal: '*' };
    await s3.send(new PutBucketPolicyCommand({ Bucket, Policy: document(denial) }));
    await page.keyboard.press('Enter');
    await page.getByRole('dialog').getByRole('alert').waitFor();
    expect(await s3.send(new ListObjectsV2Command({ Bucket }))).toMatchObject({ KeyCount: 1 });
    await s3.send(new PutBucketPolicyCommand({ Bucket, Policy }));
    await button(page, 'Delete the rest').press('Enter');
    await page.locator(':focus').getByText('The bucket photos was deleted.').waitFor();
    await card(Bucket).waitFor({ state: 'detached' });
    await expect(s3.send(new HeadBucketCommand({ Bucket }))).rejects.toMatchObject({ name: 'NotFound' });
  });

  if (visit.backend === 'filesystem')
    test('a served directory is marked, and its files are edited, renamed and deleted', async () => {
      const { page } = visit;
      await writeFile(join(served, 'a +%41.txt'), 'text');
      await visit.open('buckets');
      expect(await card('served').innerText()).toMatch(/serves a directory.*Public/s);
      expect(await button(page, 'Delete served').count()).toBe(0);
      await visit.open('buckets?bucket=served');
      await page.getByText('a +%41.txt').click();
      await button(page, 'Edit headers and metadata').click();
      await page.getByLabel('Content-Language').fill('de');
      await page.keyboard.press('Enter');
      await page.getByText('de', { exact: true }).waitFor();
      await button(page.getByRole('dialog'), 'More').click();
      await button(page, 'Rename').click();
      await page.getByLabel('New name').fill('b.txt');
      await page.keyboard.press('Enter');
      await page.getByRole('row').getByText('b.txt').waitFor();
      expect(await readFile(join(served, 'b.txt'), 'utf8')).toBe('text');
      await button(page, 'More').click();
      await button(page, 'Empty this bucket…').click();
      await page.getByText('1 object (4 B) will be lost').waitFor();
      await page.getByText('Its files are deleted there').waitFor();
      await page.getByLabel('to confirm').fill('served');
      await page.keyboard.press('Enter');
      await page.getByText('Nothing here yet').waitFor();
      await expect(readFile(join(served, 'b.txt'))).rejects.toMatchObject({ code: 'ENOENT' });
    });

  test('a new bucket gets a default retention, and a step that fails is named', async () => {
    const { page, s3 } = visit;
    await page.route('**/buckets/records/quota', (route) => route.abort());
    await button(page, 'New bucket').first().click();
    await page.getByLabel('Name').fill('records');
    await page.getByLabel('object lock').check();
    await page.getByLabel('default retention').selectOption('COMPLIANCE');
    await page.getByLabel('Keep for').fill('7');
    await page.getByLabel('Size limit').fill('5');
    await inspect(visit, 'bucket-create');
    await button(page, 'Create').click();
    await page.getByText('The quota is not set: The gateway does not answer.').waitFor();
    expect(await s3.send(new GetObjectLockConfigurationCommand({ Bucket: 'records' }))).toMatchObject({
      ObjectLockConfiguration: { Rule: { DefaultRetention: { Mode: 'COMPLIANCE', Days: 7 } } },
    });
    await page.keyboard.press('Escape');
    await card('records').getByText('Object lock').waitFor();
    await button(page, 'Open by name').click();
    await page.getByLabel('Name').fill(markup);
    await page.keyboard.press('Enter');
    await page.getByText('There is no such bucket').waitFor();
    expect(await page.getByRole('heading', { level: 1 }).innerText()).toBe(markup);
    // The browser sends the session's cookie, but not its CSRF token.
    for (const path of ['/account/buckets', '/account/buckets/records'])
      expect((await page.request.get(new URL(path, visit.url).href)).status()).toBe(401);
  });

  test('5,000 buckets are paged and filtered, and a failed list can be tried again', async () => {
    const { page } = visit;
    await page.route('**/account/buckets', (route) => route.abort());
    await visit.open('buckets');
    await button(page, 'Try again').waitFor();
    await page.route('**/account/buckets*', (route) => {
      const start = Number(new URL(route.request().url()).searchParams.get('marker'));
      const buckets = Array.from({ length: 1000 }, (_, at) => ({
        ...{ name: `b-${start + at}`, created: '2026-01-01T00:00:00Z', places: [], versioning: 'Off' },
        usage: { bytes: start + at, versions: 1, max_bytes: null, max_objects: null },
      }));
      return route.fulfill({ json: { buckets, next_marker: start < 4000 ? String(start + 1000) : null } });
    });
    await button(page, 'Try again').click();
    await page.getByText('Page 1 of 84, 5,000 buckets').waitFor();
    await button(page, 'Next').click();
    await card('b-60').waitFor();
    await page.getByLabel('Filter buckets').fill('b-499');
    await page.getByLabel('Order').selectOption('Largest first');
    await page.reload();
    await card('b-499').waitFor();
    const names = await page.locator('.bucket-cards h2').allInnerTexts();
    expect([names.length, names[0]]).toEqual([11, 'b-4999']);
  });

  test('limited users land in the folders that are theirs', async () => {
    const { page, s3 } = visit;
    await s3.send(new CreateBucketCommand({ Bucket: 'team' }));
    await s3.send(new PutObjectCommand({ Bucket: 'team', Key: 'home/ann/plan.txt', Body: 'x' }));
    const ann = await addUser('ann', ...folder('home/${aws:username}/'));
    const bob = await addUser('bob', ...folder(`${markup}/`), allow('s3:PutObject', 'team/inbox/*'));
    const eve = await addUser('eve', allow('s3:GetObject', 'elsewhere/*'));

    await visit.signInAs(ann);
    await page.getByText('plan.txt').waitFor();
    await page.getByRole('navigation', { name: 'Path' }).getByRole('link', { name: 'home' }).click();
    await page.getByRole('link', { name: 'home/ann/ Read and write' }).click();
    await page.getByText('plan.txt').waitFor();
    await visit.open('buckets?bucket=team&prefix=home/bob/');
    await page.getByText('You may not look into this folder').waitFor();
    await page.getByRole('link', { name: 'home/ann/' }).waitFor();

    await visit.signInAs(bob);
    await page.getByRole('link', { name: `${markup}/ Read and write` }).waitFor();
    await page.getByRole('heading', { name: 'Your folders' }).waitFor();
    await inspect(visit, 'bucket-places');
    await page.getByRole('link', { name: 'inbox/ Upload only' }).click();
    await page.getByText('You can upload here').waitFor();
    await inspect(visit, 'bucket-upload-only');
    const file = join(visit.work, 'letter.txt');
    await writeFile(file, 'hello');
    await drop(page, [file]);
    await page.getByText('1 of 1 file').waitFor();
    const { Body, CacheControl } = await s3.send(
      new GetObjectCommand({ Bucket: 'team', Key: 'inbox/letter.txt' }),
    );
    expect([await Body?.transformToString(), CacheControl]).toEqual(['hello', undefined]);
    await visit.open('buckets');
    await card('team').getByText('Limited access').waitFor();
    expect(await page.getByRole('button', { name: /^(?:Delete|New bucket)/ }).count()).toBe(0);

    await s3.send(new PutObjectCommand({ Bucket: 'team', Key: 'log-monday.txt', Body: 'x' }));
    await visit.signInAs(await addUser('logger', ...folder('log-')));
    await page.getByText('You have access to the names that begin with log-').waitFor();
    await page.getByText('monday.txt').waitFor();

    await visit.signInAs(
      await addUser('reader', allow('s3:ListBucket', 'team'), allow('s3:GetObject', 'team/*')),
    );
    const row = page.getByRole('row').filter({ hasText: 'log-monday.txt' });
    await row.waitFor();
    const changing = page.getByRole('button', { name: /^(?:Upload|New folder|Delete)/ });
    expect(await changing.count()).toBe(0);
    await drop(page, [file]);
    await page.getByText('You may not upload').waitFor();
    expect(await button(page, 'Resume').count()).toBe(0);
    await button(page, 'Cancel').click();
    await row.getByLabel('Select').check();
    await button(page, 'Copy or move').waitFor();
    expect(await changing.count()).toBe(0);

    await visit.signInAs(eve);
    await page.getByText('You have no access to a bucket yet').waitFor();
    await inspect(visit, 'bucket-none');
  });
}, config);
