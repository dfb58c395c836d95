import { execFile } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import { S3, type PutObjectCommandInput } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { otherKeys } from '../../harness/test_config.ts';
import { button, s3Query, sha256OfObject } from './browser.ts';
import { inspect, onAnyBackend } from './visit.ts';

const markup = `"'><img src=x onerror=alert(1)> &amp; %41+#?`;
const described = {
  ContentType: 'text/x-report',
  ContentLanguage: 'de',
  Metadata: { owner: 'ann' },
  ServerSideEncryption: 'AES256',
  WebsiteRedirectLocation: '/elsewhere',
} as const;
/** Viewers rebuild the missing table of offsets. */
const pdf = `%PDF-1.4
1 0 obj<</Type/Catalog/Pages 2 0 R>>endobj
2 0 obj<</Type/Pages/Kids[3 0 R]/Count 1>>endobj
3 0 obj<</Type/Page/Parent 2 0 R/MediaBox[0 0 300 200]/Contents 4 0 R/Resources<</Font<</F<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>>>>>>>endobj
4 0 obj<</Length 42>>stream
BT /F 24 Tf 40 100 Td (Yearly report)Tj ET
endstream endobj
trailer<</Root 1 0 R>>`;
const unzip = `import json, sys, zipfile
with zipfile.ZipFile(sys.argv[1]) as z: print(json.dumps({n: z.read(n).decode() for n in z.namelist()}))`;

onAnyBackend((visit) => {
  const row = (name: string) => visit.page.getByRole('row').filter({ hasText: name });
  const see = (text: string | RegExp) => visit.page.getByText(text).waitFor();

  async function bucketOf(Bucket: string) {
    const s3 = Object.setPrototypeOf(visit.s3, S3.prototype) as S3;
    await s3.createBucket({ Bucket });
    const read = async (Key: string) => (await s3.getObject({ Bucket, Key })).Body!.transformToString();
    return {
      s3,
      put: (Key: string, Body: string | Buffer, more: Partial<PutObjectCommandInput> = {}) =>
        s3.putObject({ Bucket, Key, Body, ...more }),
      contents: async () => {
        const { Contents = [] } = await s3.listObjectsV2({ Bucket });
        return Object.fromEntries(
          await Promise.all(Contents.map(async ({ Key }) => [Key!, await read(Key!)] as const)),
        );
      },
      allow: (Principal: unknown, ...rights: [action: string, path: string][]) => {
        const Statement = rights.map(([Action, path]) => ({
          Effect: 'Allow',
          Principal,
          Action,
          Resource: `arn:aws:s3:::${Bucket}${path}`,
        }));
        return s3.putBucketPolicy({ Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
      },
    };
  }

  /** Selects a row, and opens the dialog, by keyboard. */
  async function begin(name: string, action: string): Promise<void> {
    await row(name).getByLabel('Select').press('Space');
    await button(visit.page, 'Copy or move').press('Enter');
    await button(visit.page, action).press('Enter');
    await see('Old versions, retention');
  }

  async function type(text: string): Promise<void> {
    await visit.page.keyboard.press('Control+a');
    await visit.page.keyboard.insertText(text);
    await visit.page.keyboard.press('Enter');
  }

  /** Runs `meanwhile` just before the gateway gets a request that `matches`. */
  function before(matches: (method: string, url: string) => boolean, meanwhile: () => Promise<unknown>) {
    return visit.page.route('**/console/s3?*', async (route) => {
      if (matches(route.request().method(), route.request().url())) await meanwhile();
      await route.fallback();
    });
  }

  test('by keyboard, a folder is renamed and moved, and a target is replaced only after its name is typed', async () => {
    const { page } = visit;
    const { s3, put, contents } = await bucketOf('moves');
    await put(`old/${markup}`, 'new', { ...described, Tagging: 'a=b' });
    await put('old/../ü', 'dots');
    await put(`to/docs/${markup}`, 'precious');
    await visit.open('buckets?bucket=moves');
    await begin('old', 'Rename');
    await see("that name the old path don't follow");
    await type('old');
    await see('same as the source');
    await type('old/inner');
    await see("can't go into itself");
    await type('docs');
    await row('docs').waitFor();

    await begin('docs', 'Move to…');
    await inspect(visit, 'transfer-move');
    await type('to');
    await see('already has 1 object (8 B)');
    await inspect(visit, 'transfer-conflict');
    await page.keyboard.press('Enter');
    await see('1 item moved.');
    await see('1 object was skipped.');
    await page.keyboard.press('Enter');
    expect(await contents()).toEqual({
      [`docs/${markup}`]: 'new',
      'to/docs/../ü': 'dots',
      [`to/docs/${markup}`]: 'precious',
    });

    await begin('docs', 'Move to…');
    await type('to');
    await see('lost for good');
    await page.keyboard.press('Tab');
    await type('wrong');
    await see('Type moves to confirm.');
    await type('moves');
    await see('1 item moved.');
    expect(await contents()).toEqual({ 'to/docs/../ü': 'dots', [`to/docs/${markup}`]: 'new' });
    const moved = { Bucket: 'moves', Key: `to/docs/${markup}` };
    expect(await s3.headObject(moved)).toMatchObject(described);
    expect((await s3.getObjectTagging(moved)).TagSet).toEqual([{ Key: 'a', Value: 'b' }]);
  });

  test('a move loses nothing that others write meanwhile, or that a failed copy left out', async () => {
    const { page } = visit;
    const { put, contents } = await bucketOf('races');
    for (const name of ['appears', 'changes', 'edited', 'fails', 'replaced'])
      await put(`from/${name}`, 'first');
    await put('to/replaced', 'seen');
    const races = [
      ['PUT', 'appears', 'to/appears'],
      ['PUT', 'changes', 'from/changes'],
      ['DELETE', 'edited', 'from/edited'],
      ['PUT', 'replaced', 'to/replaced'],
    ] as const;
    for (const [verb, name, key] of races)
      await before(
        (method, url) => method === verb && url.includes(name),
        () => put(key, 'second'),
      );
    const body =
      '<?xml version="1.0"?>  <Error><Code>InternalError</Code><Message>A disk failed.</Message></Error>';
    await page.route(/fails/, (route) =>
      route.request().method() === 'PUT'
        ? route.fulfill({ contentType: 'application/xml', body })
        : route.fallback(),
    );
    // A store from an earlier release can only copy and delete.
    await page.route(/races.*renameObject/, (route) =>
      route.fulfill({
        status: 501,
        contentType: 'application/xml',
        body: '<Error><Code>NotImplemented</Code></Error>',
      }),
    );
    await visit.open('buckets?bucket=races');
    await begin('from', 'Rename');
    await type('to');
    await page.getByLabel('to confirm').fill('races');
    await page.keyboard.press('Enter');
    await button(page, 'Done').waitFor();
    for (const text of ['5 could not be renamed', 'A disk failed.', 'copied, but not removed here'])
      await see(text);
    await inspect(visit, 'transfer-failures');
    expect(await contents()).toEqual({
      'from/appears': 'first',
      'from/changes': 'second',
      'from/edited': 'second',
      'from/fails': 'first',
      'from/replaced': 'first',
      'to/appears': 'second',
      'to/edited': 'first',
      'to/replaced': 'second',
    });
  });

  test('a move within a bucket takes one step, and replaces nothing that appears meanwhile', async () => {
    const { put, contents } = await bucketOf('steps');
    for (const name of ['taken', 'rewritten']) await put(`from/${name}`, 'first');
    for (const [name, key] of [
      ['taken', 'to/taken'],
      ['rewritten', 'from/rewritten'],
    ] as const)
      await before(
        (method, url) => method === 'PUT' && url.includes(name),
        () => put(key, 'second'),
      );
    await visit.open('buckets?bucket=steps');
    await begin('from', 'Rename');
    await type('to');
    await button(visit.page, 'Done').waitFor();
    expect(await contents()).toEqual({
      'from/taken': 'first',
      'to/rewritten': 'second',
      'to/taken': 'second',
    });
  });

  test('while versioning is suspended, a move destroys no older version at either end', async () => {
    const { s3, put } = await bucketOf('paused');
    const Bucket = 'paused';
    const setVersioning = (Status: 'Enabled' | 'Suspended') =>
      s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status } });
    const keys = ['from/a', 'to/b'];
    for (const key of keys) await put(key, 'oldest');
    await setVersioning('Enabled');
    for (const key of ['from/a', 'from/b', 'from/c']) await put(key, 'current');
    await s3.deleteObject({ Bucket, Key: 'to/b' });
    await setVersioning('Suspended');
    await visit.open('buckets?bucket=paused');
    await begin('from', 'Move to…');
    await visit.page.getByLabel('Name').fill('to');
    await visit.page.keyboard.press('Enter');
    await button(visit.page, 'Done').waitFor();
    for (const Key of keys)
      expect(await s3.headObject({ Bucket, Key, VersionId: 'null' })).toMatchObject({ ContentLength: 6 });
    await see('1 item moved, 2 could not be moved.');
  });

  test('a large object goes in parts into a public bucket and gets new headers, and a stopped copy leaves no parts', async () => {
    const { page } = visit;
    const { s3, put } = await bucketOf('large');
    const target = await bucketOf('open');
    await target.allow('*', ['s3:GetObject', '/*']);
    const content = Buffer.alloc(64 * 1024 ** 2 + 5, randomBytes(1021));
    await put('film', content, { ...described, Tagging: 'a%20b=%C3%BC%2B' });
    const move = async (): Promise<void> => {
      await visit.open('buckets?bucket=large');
      await begin('film', 'Move to…');
      await page.getByLabel('To bucket').selectOption('open');
      await see('This bucket is public');
      await button(page, 'Move').click();
    };
    await page.route(
      (url) => s3Query(url).has('partNumber'),
      () => button(page, 'Stop').click(),
    );
    await move();
    await see('Stopped. 0 items moved.');
    expect((await s3.listMultipartUploads({ Bucket: 'open' })).Uploads).toBeUndefined();
    expect(await target.contents()).toEqual({});

    await page.unrouteAll();
    await move();
    await see('1 item moved.');
    await page.getByRole('link', { name: 'Open the target' }).click();
    await page.locator('h1', { hasText: 'open' }).waitFor();
    await row('film').click();
    await button(page, 'Edit headers and metadata').click();
    await page.getByLabel('Content-Disposition').fill('inline');
    await page.keyboard.press('Enter');
    await page.getByText('inline', { exact: true }).waitFor();
    const moved = { Bucket: 'open', Key: 'film' };
    const head = await s3.headObject(moved);
    expect(head).toMatchObject({ ...described, ETag: expect.stringMatching(/-2"$/) as string });
    expect([head.ContentDisposition, head.CacheControl]).toEqual(['inline', undefined]);
    expect((await s3.getObjectTagging(moved)).TagSet).toEqual([{ Key: 'a b', Value: 'ü+' }]);
    expect(await sha256OfObject(s3, moved)).toBe(createHash('sha256').update(content).digest('hex'));
    expect((await s3.listObjectsV2({ Bucket: 'large' })).KeyCount).toBe(0);
  });

  test("Python unpacks a zip of odd keys, and a limited person's refusals are shown in the page", async () => {
    const { page } = visit;
    const { put, allow, contents } = await bucketOf('zips');
    const paths = {
      '../x': '._/x',
      '/x': '_/x',
      'C:\\x': 'C__x',
      a: 'a',
      'a//b': 'a (2)/_/b',
      'ü +%41\u0001': 'ü +%41_',
    };
    for (const key of Object.keys(paths)) await put(`odd/${key}`, key);
    await put('secret', 'secret');
    await allow(
      { AWS: '222222222222' },
      ['s3:ListBucket', ''],
      ['s3:GetObject', '/odd/*'],
      ['s3:DeleteObject', '/odd/*'],
    );
    await visit.signInAs(otherKeys);
    await visit.open('buckets?bucket=zips');
    const link = page.getByRole('link', { name: 'Download zip' });
    await row('odd').getByLabel('Select').check();
    const [download] = await Promise.all([page.waitForEvent('download'), link.press('Enter')]);
    expect(download.suggestedFilename()).toBe('odd.zip');
    const { stdout } = await promisify(execFile)('python3', ['-c', unzip, await download.path()]);
    expect(JSON.parse(stdout)).toEqual(
      Object.fromEntries(Object.entries(paths).map(([key, path]) => [`odd/${path}`, key])),
    );

    await row('secret').getByLabel('Select').check();
    await link.press('Enter');
    await see("cannot read 'secret': Access Denied");
    await inspect(visit, 'transfer-zip-refused');
    await page.keyboard.press('Escape');
    const stored = await contents();
    await visit.open('buckets?bucket=zips');
    await begin('odd', 'Rename');
    await type('mine');
    await see('6 could not be renamed');
    expect(await contents()).toEqual(stored);
  });

  test('tables and PDFs are previewed, and markup in them has no effect', async () => {
    const { page } = visit;
    const { put } = await bucketOf('previews');
    const cell = `"${markup.replaceAll('"', '""')}"`;
    await put(
      'prices.csv',
      `\ufeffName;Price;Note\r\nKäse;1,50;${cell}\r\n${`Brot;2,10;${'x'.repeat(20_000)}\r\n`.repeat(4)}`,
    );
    await put('report.pdf', pdf);
    await put('page.pdf', '<script>top.document.title = "taken"; alert(1)</script><h1>A page</h1>', {
      ContentType: 'text/html',
    });
    const open = async (name: string): Promise<void> => {
      await visit.open('buckets?bucket=previews');
      await row(name).getByText(name).click();
    };
    await open('prices.csv');
    await see('The preview ends after 5 rows.');
    expect(await page.locator('.sheet tr').nth(1).locator('td').allTextContents()).toEqual([
      'Käse',
      '1,50',
      markup,
    ]);
    await inspect(visit, 'transfer-csv');

    for (const name of ['page.pdf', 'report.pdf']) {
      await open(name);
      await expect.poll(() => page.frames()[1]?.url()).toContain(name);
      expect(await page.frames()[1]!.evaluate('document.contentType')).toBe('application/pdf');
      expect(await page.title()).not.toBe('taken');
    }
    await inspect(visit, 'transfer-pdf');

    await page.keyboard.press('Escape');
    await page.evaluate(`Object.defineProperty(navigator, 'pdfViewerEnabled', { value: false }) && 0`);
    await row('page.pdf').getByText('page.pdf').click();
    await page.getByRole('link', { name: 'Download the PDF' }).waitFor();
  });
});
