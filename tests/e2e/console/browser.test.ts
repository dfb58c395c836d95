import { mkdir, open, readFile, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ListMultipartUploadsCommand, ListObjectsV2Command, PutObjectCommand } from '@aws-sdk/client-s3';
import type { Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { otherKeys, testKeys } from '../../harness/test_config.ts';
import { randomFile, sha256OfFile } from '../clients/files.ts';
import {
  button,
  drop,
  newBucket,
  openConsole,
  patience,
  s3Query,
  screenshot,
  sha256OfObject,
  signIn,
  type ConsoleFixture,
} from './browser.ts';
import { chooseFile, partBytes, scrollsOver, survivesKillAndReload, watchParts } from './scenarios.ts';

let fixture: ConsoleFixture;
let page: Page;
beforeAll(async () => {
  fixture = await openConsole();
  page = fixture.page;
});
afterAll(() => fixture.close());
afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') await screenshot(page, `failed${task.id}`);
  await page.unrouteAll();
  expect([...new Set(fixture.problems.splice(0))]).toEqual([]);
});

function row(name: string): Locator {
  return page.getByRole('grid').getByText(name, { exact: true });
}

async function keysIn(Bucket: string): Promise<(string | undefined)[]> {
  const { Contents = [] } = await fixture.s3.send(new ListObjectsV2Command({ Bucket }));
  return Contents.map(({ Key }) => Key);
}

async function download(): Promise<string> {
  const [file] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('link', { name: 'Download', exact: true }).click(),
  ]);
  return readFile(await file.path(), 'utf8');
}

test('a dropped folder is uploaded, browsed, previewed, shared and deleted', async () => {
  const folder = join(fixture.work, 'launch');
  await mkdir(join(folder, 'logs'), { recursive: true });
  // Chromium reads a folder in batches of 100.
  for (let day = 0; day < 102; day++) await writeFile(join(folder, `logs/${day}.log`), '');
  await writeFile(join(folder, 'a note.txt'), 'Grüße');
  for (const name of ['budget.xlsx', 'contract.pdf', 'keynote.mp4', 'press kit.zip'])
    await randomFile(join(folder, name), name.length ** 5);
  await newBucket(fixture, 'projects');
  await drop(page, [folder]);
  await page.getByText('107 of 107 files uploaded').waitFor();
  expect(await keysIn('projects')).toHaveLength(107);
  await row('launch/').click();
  await row('logs/').waitFor();
  await screenshot(page, 'objects');

  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('Enter');
  expect(await page.locator('pre').textContent()).toBe('Grüße');
  expect(await download()).toBe('Grüße');
  await button(page, 'Share').click();
  await page.getByLabel('Expires after').selectOption('1 day');
  await button(page, 'Create link').click();
  const link = await page.getByLabel('Link', { exact: true }).inputValue();
  expect(link).toContain('X-Amz-Expires=86400');
  expect(await (await page.request.get(link)).text()).toBe('Grüße');
  await screenshot(page, 'share');
  for (const left of [1, 0]) {
    await page.keyboard.press('Escape');
    await expect.poll(() => page.locator('dialog').count(), patience).toBe(left);
  }

  for (const key of ['Space', 'ArrowUp', 'Space', 'Delete']) await page.keyboard.press(key);
  await page.getByLabel('to confirm').fill('projects');
  await button(page, 'Delete').press('Enter');
  await page.getByText('4 items').waitFor();
  expect(await keysIn('projects')).toHaveLength(4);
  await page.getByLabel('Filter by prefix').fill('press k');
  await page.getByText('1 item').waitFor();
});

test('markup in keys, file names, metadata, tags and content has no effect', async () => {
  const markup = `"'><img src=x onerror=alert(1)> &amp; %41+#?`;
  const script = '<script>alert(1)</script>';
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="120" height="120" onload="alert(1)">${script}<circle cx="60" cy="60" r="50" fill="teal"/></svg>`;
  await newBucket(fixture, 'markup');
  const put = (Key: string, Body: string, ContentType = 'text/html') =>
    fixture.s3.send(
      new PutObjectCommand({
        Bucket: 'markup',
        Key,
        Body,
        ContentType,
        ContentDisposition: 'inline',
        Metadata: { note: script },
        Tagging: 'link=javascript:alert',
      }),
    );
  await put(`${markup}/${markup}`, script);
  await put('image.svg', svg, 'image/svg+xml');
  await put('\u202egpj.exe', 'program');
  await randomFile(join(fixture.work, `${markup}\u0001`), partBytes);
  const parts = await watchParts(page, 0);
  await drop(page, [join(fixture.work, `${markup}\u0001`)]);
  await page.getByLabel('Uploads').getByText(markup).waitFor();
  parts.limit = 1;
  await row(`${markup}\\u0001`).waitFor();
  await row('\\u202egpj.exe').waitFor();

  await row('image.svg').click();
  const image = page.getByAltText('Preview');
  await expect
    .poll(() => image.evaluate((element: { naturalWidth: number }) => element.naturalWidth), patience)
    .toBe(120);
  await page.getByText('javascript:alert').waitFor();
  await screenshot(page, 'markup');
  await expect(page.goto(new URL((await image.getAttribute('src'))!, fixture.url).href)).rejects.toThrow(
    'Download',
  );
  await button(page, 'Close').click();

  // The S3 API refuses such tags, but the page must not depend on that.
  const body = `<Tagging><Tag><Key><![CDATA[${markup}]]></Key><Value><![CDATA[${script}]]></Value></Tag></Tagging>`;
  await page.route(
    (url) => s3Query(url).has('tagging'),
    (route) => route.fulfill({ contentType: 'application/xml', body }),
  );
  await row(`${markup}/`).click();
  await row(markup).click();
  await expect.poll(() => page.getByText(script, { exact: true }).count(), patience).toBe(3);
  expect(await download()).toBe(script);
  expect(await page.locator('main img, body script').count()).toBe(0);
  await button(page, 'Delete').click();
  await page.getByLabel('to confirm').fill(markup);
  await button(page.getByRole('dialog', { name: 'Delete 1 item?' }), 'Delete').click();
  await page.getByText('Nothing here yet').waitFor();
});

test.each([
  { bucket: 'same-size-and-date', offset: partBytes + 12_345 },
  { bucket: 'grown', offset: 2 * partBytes - 1 },
])('a resumed upload reuses only the unchanged parts of a file: $bucket', async ({ bucket, offset }) => {
  const path = join(fixture.work, 'disk.img');
  await randomFile(path, 2 * partBytes + 1);
  await utimes(path, 1000, 1000);
  await newBucket(fixture, bucket);
  const parts = await watchParts(page, 2);
  await chooseFile(page, { button: 'Upload files', path });
  await expect.poll(() => parts.stored.length, patience).toBe(2);
  await button(page, 'Pause').click();
  await button(page, 'Resume').waitFor();

  const file = await open(path, 'r+');
  await file.write('changed', offset);
  await file.close();
  if (bucket === 'same-size-and-date') await utimes(path, 1000, 1000);
  await page.reload();
  parts.limit = 3;
  if (bucket === 'same-size-and-date') await button(page, 'Resume').click();
  else await chooseFile(page, { button: 'Choose file', path });
  await page.getByText('1 of 1 file uploaded').waitFor();
  expect(parts.stored.slice(2).sort()).toEqual([2, 3]);
  expect(await sha256OfObject(fixture.s3, { Bucket: bucket, Key: 'disk.img' })).toBe(
    await sha256OfFile(path),
  );
});

test('a dropped folder continues after a visit to another room and a reload', async () => {
  const folder = join(fixture.work, 'footage');
  await mkdir(folder);
  const digest = await randomFile(join(folder, 'take'), partBytes + 1);
  await newBucket(fixture, 'videos');
  const parts = await watchParts(page, 1);
  await drop(page, [folder]);
  await expect.poll(() => parts.stored, patience).toEqual([1]);
  await page.getByRole('link', { name: 'Preferences' }).click();
  await page.getByLabel('Theme').waitFor();
  await page.reload();
  parts.limit = 2;
  await page.getByText('1 of 1 file uploaded').waitFor();
  expect(await sha256OfObject(fixture.s3, { Bucket: 'videos', Key: 'footage/take' })).toBe(digest);
});

test('an object is replaced only with consent, and a cancelled upload leaves no parts', async () => {
  const path = join(fixture.work, 'report');
  const stored = () => sha256OfObject(fixture.s3, { Bucket: 'reports', Key: 'report' });
  await newBucket(fixture, 'reports');
  const first = await randomFile(path, 10);
  await drop(page, [path]);
  await row('report').waitFor();
  await randomFile(path, partBytes);
  await drop(page, [path]);
  await button(page, 'Replace').waitFor();
  await button(page, 'Cancel').click();
  // The panel is drawn a moment later. Until then, it has the button of the cancelled upload.
  await button(page, 'Replace').waitFor({ state: 'detached' });
  const uploads = async () =>
    (await fixture.s3.send(new ListMultipartUploadsCommand({ Bucket: 'reports' }))).Uploads;
  await expect.poll(uploads, patience).toBeUndefined();
  expect(await stored()).toBe(first);
  const second = await randomFile(path, 20);
  await drop(page, [path]);
  await button(page, 'Replace').click();
  await page.getByText('2 of 2 files uploaded').waitFor();
  expect(await stored()).toBe(second);
});

test('a dropped file survives a killed gateway and a reload', () =>
  survivesKillAndReload(fixture, 3 * partBytes + 5));

test('a listing that is higher than its element scrolls with bounded memory', () =>
  scrollsOver(fixture, 120_000));

test('every room fits a phone, in the dark theme', async () => {
  await page.goto(`${fixture.url}#/settings`);
  await page.getByLabel('Theme').selectOption('Dark');
  await page.setViewportSize({ width: 375, height: 720 });
  await page.reload();
  const sections = {
    buckets: 'in eu-central-1',
    'buckets?bucket=projects&prefix=launch/': '4 items',
    cluster: 'Shard nodes',
    people: 'No users yet',
    keys: 'this key is in the config file',
    'keys/rights': 'do everything with buckets and objects',
    settings: 'Expires',
  };
  for (const [at, [route, text]] of Object.entries(sections).entries()) {
    await page.goto(`${fixture.url}#/${route}`);
    await page.getByText(text).waitFor();
    await screenshot(page, `phone-${at}`);
    expect(await page.evaluate('document.querySelector("main").scrollWidth')).toBeLessThanOrEqual(375);
  }
  expect(await page.evaluate('getComputedStyle(document.body).colorScheme')).toBe('dark');
  await page.setViewportSize({ width: 1200, height: 760 });
});

test('the secret is not stored, and a key without admin rights sees only its own', async () => {
  const stored = await page.context().storageState();
  expect(stored.cookies).toMatchObject([{ httpOnly: true, secure: true, sameSite: 'Strict' }]);
  expect(JSON.stringify(stored)).not.toContain(testKeys.secretAccessKey);
  await button(page, 'Sign out').click();
  await signIn(page, { ...otherKeys, secretAccessKey: 'wrong' });
  await page.getByText('the access key or its secret is wrong').waitFor();
  await screenshot(page, 'login');
  await signIn(page, otherKeys);
  await page.getByRole('link', { name: 'Buckets' }).click();
  await page.getByText('No buckets yet').waitFor();
  expect(await page.getByRole('link', { name: 'Cluster' }).count()).toBe(0);
  await page.goto(`${fixture.url}#/buckets?bucket=projects`);
  await page.getByText('You may not look into this bucket').waitFor();
  await button(page, 'Sign out').click();
  await signIn(page, testKeys);
  await row('launch/').waitFor();
});

test('the session works on another gateway', async () => {
  const tokens = JSON.parse(await page.evaluate('localStorage["s3d.session"]')) as { csrf_token: string };
  const url = `https://127.0.0.1:${fixture.cluster.gatewayPort(2) + 1000}/console/s3?target=/`;
  expect((await page.request.get(url, { headers: { 'x-csrf-token': tokens.csrf_token } })).status()).toBe(
    200,
  );
});

test('the cluster view follows a lost node and a lost quorum', async () => {
  const { cluster, url } = fixture;
  await page.goto(`${url}#/cluster`);
  await page.getByRole('cell', { name: 'leader' }).waitFor();
  await cluster.nodes.get(4)!.kill('SIGKILL');
  await page.getByText('The store works, but needs attention').waitFor();
  await page
    .getByLabel('Health')
    .getByText(/node 4 on \S+ is (?:down|suspect)/)
    .waitFor();
  await screenshot(page, 'cluster');
  for (const id of [1, 2]) await cluster.databases.get(id)!.kill('SIGKILL');
  await page.reload();
  await expect.poll(() => page.getByLabel('Database replicas').getByText('down').count(), patience).toBe(2);
  await page.getByText('Requests are failing').waitFor();
  await page.getByRole('link', { name: 'Disks', exact: true }).click();
  await page.getByText('Repair is unknown').waitFor();
  await page.getByLabel('Node 4', { exact: true }).getByText('down').waitFor();
});
