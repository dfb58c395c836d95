import { readFile } from 'node:fs/promises';
import { S3, type PutObjectCommandInput } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { otherKeys } from '../../harness/test_config.ts';
import { button, patience, s3Query } from './browser.ts';
import { inspect, onAnyBackend } from './visit.ts';

const markup = `"'><img src=x onerror=alert(1)> &amp; %41+#?`;

onAnyBackend((visit) => {
  const row = (name: string) => visit.page.getByRole('row').filter({ hasText: name });
  const dialog = (name: string) => visit.page.getByRole('dialog', { name });
  const see = (text: string | RegExp) => visit.page.getByText(text).waitFor();
  const press = async (...keys: string[]): Promise<void> => {
    for (const key of keys) await visit.page.keyboard.press(key);
  };
  const confirm = async (name: string): Promise<void> => {
    await visit.page.locator('[name=confirmation]:focus').waitFor();
    await visit.page.keyboard.type(name);
    await press('Enter');
  };

  /** Creates a bucket, and returns shorthands for it. */
  async function bucketOf(Bucket: string, kind: 'plain' | 'versioned' | 'locked') {
    const s3 = Object.setPrototypeOf(visit.s3, S3.prototype) as S3;
    const setVersioning = (Status: 'Enabled' | 'Suspended') =>
      s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status } });
    await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: kind === 'locked' });
    if (kind === 'versioned') await setVersioning('Enabled');
    const list = () => s3.listObjectVersions({ Bucket, EncodingType: 'url' });
    return {
      s3,
      Bucket,
      setVersioning,
      list,
      put: (Key: string, Body: string, more: Partial<PutObjectCommandInput> = {}) =>
        s3.putObject({ Bucket, Key, Body, ...more }),
      read: async (Key: string) => (await s3.getObject({ Bucket, Key })).Body!.transformToString(),
      versionCount: async () => (await list()).Versions?.length ?? 0,
    };
  }

  test('by keyboard, files are deleted, found, restored, and deleted for good', async () => {
    const { page } = visit;
    const { put, read, list, versionCount } = await bucketOf('undo', 'versioned');
    const odd = `${markup}/\u0001\r ${markup}`;
    for (const key of [odd, `${markup}/b`, 'note', 'note', 'notes']) await put(key, 'text');
    await visit.open('buckets?bucket=undo');
    await row('notes').waitFor();
    await press('Control+a');
    await see('3 selected');
    await inspect(visit, 'objects-selection');
    await press('Delete');
    await see('so you can restore what you delete');
    await press('Enter');
    await see('This bucket holds only deleted files');
    await see('To get the files back');
    await inspect(visit, 'objects-emptied');
    await press('Tab', 'Enter');
    await row('notes').getByText('Deleted').waitFor();
    await row(markup).getByText('Deleted').waitFor();
    expect(page.url()).toContain('deleted=1');

    await press('Space', 'ArrowDown', 'Space');
    await inspect(visit, 'objects-deleted');
    await button(page, 'Restore 2').press('Enter');
    await see('Deleted files come back');
    await press('Enter');
    await see('3 files restored.');
    await row(markup).getByText('Deleted').waitFor({ state: 'detached' });
    expect([await read(odd), await read('note'), await versionCount()]).toEqual(['text', 'text', 5]);
    expect((await list()).DeleteMarkers).toMatchObject([{ Key: 'notes' }]);

    await press('Delete');
    await see('Also delete all versions');
    await press('Shift+Tab', 'Space');
    await see('1 object, 1 old version (8 B) will be lost for good.');
    await inspect(visit, 'objects-delete');
    await confirm('note');
    await see('2 items');
    expect(await versionCount()).toBe(3);

    await button(page, 'More').press('Enter');
    await inspect(visit, 'objects-menu');
    await press('ArrowUp', 'Enter');
    await see('2 objects, 1 old version, 1 delete marker (12 B)');
    await confirm('undo');
    await see('Nothing here yet');
    expect(await list()).not.toHaveProperty('DeleteMarkers');
    expect(await versionCount()).toBe(0);
  });

  test('versions are viewed, shared, restored and deleted, and a folder goes back in time', async () => {
    const { page } = visit;
    const { s3, Bucket, put, read, versionCount } = await bucketOf('history', 'versioned');
    const kept = { ContentType: 'text/plain', Metadata: { a: 'b' }, ServerSideEncryption: 'AES256' } as const;
    await put('plan', 'first', { ...kept, Tagging: 'stage=draft' });
    await put('old/gone', 'gone');
    const [{ LastModified: then } = {}] = (await s3.listObjectVersions({ Bucket, Prefix: 'old/' })).Versions!;
    // Listings may round times to seconds.
    await expect.poll(() => Date.now(), patience).toBeGreaterThan(then!.getTime() + 1000);
    await s3.deleteObject({ Bucket, Key: 'old/gone' });
    for (let count = 0; count < 11; count++) await put('plan', 'later');
    await put('new/file', 'new');

    await visit.open('buckets?bucket=history');
    await button(page, 'More').click();
    await button(page, 'Key for this bucket…').click();
    await button(dialog('Key for an application'), 'Close').click();
    await button(page, 'More').click();
    await button(page, 'Go back in time…').click();
    await button(page, 'Show').click();
    await see('Nothing was here then');
    await visit.open(`buckets?bucket=history&at=${then!.toISOString()}`);
    await see('2 items');
    await row('old/').waitFor();
    await inspect(visit, 'objects-past');
    await row('plan').click();
    await dialog('plan').getByText('first', { exact: true }).waitFor();
    const [file] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', { name: 'Download', exact: true }).click(),
    ]);
    expect(await readFile(await file.path(), 'utf8')).toBe('first');
    await button(page, 'Share').click();
    await button(page, 'Create link').click();
    const link = await page.getByLabel('Link', { exact: true }).inputValue();
    expect(await (await page.request.get(link)).text()).toBe('first');
    await button(dialog('Share a link'), 'Close').click();
    await button(page, 'Close').click();
    await button(page, 'Restore this folder').click();
    await button(page, 'Restore').click();
    await see('2 files restored.');
    expect(await Promise.all(['plan', 'old/gone', 'new/file'].map(read))).toEqual(['first', 'gone', 'new']);
    expect(await s3.headObject({ Bucket, Key: 'plan' })).toMatchObject({ ...kept, TagCount: 1 });

    await button(page, 'Back to now').click();
    await row('new/').waitFor();
    await row('plan').click();
    await page
      .getByRole('button', { name: /^Restore the version/ })
      .first()
      .click();
    await button(page, 'Restore').click();
    await dialog('plan').getByText('later', { exact: true }).waitFor();
    await page.getByRole('list', { name: 'Versions' }).scrollIntoViewIfNeeded();
    await inspect(visit, 'objects-versions');
    await button(page, 'Older').click();
    const boxes = page.getByLabel('Select the version');
    await expect.poll(() => boxes.count(), patience).toBe(4);
    for (const at of [0, 1]) await boxes.nth(at).check();
    await button(page, 'Delete 2 selected').click();
    await see('2 old versions (10 B)');
    await confirm('plan');
    await button(page, 'Delete old versions').click();
    await see('11 old versions');
    await confirm('plan');
    await expect.poll(() => boxes.count(), patience).toBe(1);
    expect([await read('plan'), await versionCount()]).toEqual(['later', 3]);
  });

  test('tags, headers and locks are edited, and emptying reports what is locked', async () => {
    const { page } = visit;
    const { s3, Bucket, put, read, versionCount } = await bucketOf('vault', 'locked');
    const Key = 'deed';
    await put(Key, 'x'.repeat(200_000), { Metadata: { note: markup }, ServerSideEncryption: 'AES256' });
    await s3.createMultipartUpload({ Bucket, Key: 'unfinished' });
    await visit.open('buckets?bucket=vault');
    await row(Key).click();
    await button(page, 'Edit tags').click();
    await button(page, 'Add tag').click();
    await page.getByLabel('Name of the tag').fill('owner');
    await page.getByLabel('Value of the tag').fill('Jörg');
    await press('Enter');
    await dialog(Key).getByText('Jörg').waitFor();
    await button(page, 'Edit retention').click();
    await page.getByLabel('Nobody can lift it').check();
    await see('Not even an administrator');
    await inspect(visit, 'objects-retention');
    await page.getByLabel('People with a special right').check();
    await button(page, 'Save').click();
    await see('Protected until');
    await button(page, 'Edit retention').click();
    await page.getByLabel('No retention').check();
    await button(page, 'Save').click();
    await see('can only be extended, unless you bypass');
    await press('Escape');

    await button(page, 'Edit headers and metadata').click();
    await page.getByLabel('Content-Disposition').fill('attachment; filename="ü€"');
    await button(page, 'Add metadata entry').click();
    await page.getByLabel('Name of the metadata entry').last().fill('city');
    await page.getByLabel('Value of the metadata entry').last().fill('Köln');
    await inspect(visit, 'objects-headers');
    await press('Enter');
    await dialog(Key).getByText('Köln').waitFor();
    await see('filename="ü€"');
    const head = await s3.headObject({ Bucket, Key });
    expect(head).toMatchObject({ TagCount: 1, ServerSideEncryption: 'AES256', ObjectLockMode: 'GOVERNANCE' });
    expect([head.Metadata?.['note'], head.CacheControl]).toEqual([markup, undefined]);
    await button(page, 'Place a hold').click();
    await button(page, 'Lift the hold').waitFor();
    await inspect(visit, 'objects-drawer');
    await button(dialog(Key), 'More').click();
    await button(page, 'Where it is stored').click();
    await button(page, 'Read and check for damage').click();
    await dialog('Where it is stored').getByText('ok', { exact: true }).first().waitFor();
    await inspect(visit, 'objects-inspect');
    await press('Escape');

    await button(page, 'Edit headers and metadata').click();
    await put(Key, 'newer');
    await button(page, 'Save').click();
    await see('has changed since you opened it');
    expect(await read(Key)).toBe('newer');

    await visit.open('buckets?bucket=vault');
    await button(page, 'More').click();
    await button(page, 'Empty this bucket…').click();
    await see('1 object, 2 old versions, 1 unfinished upload');
    await confirm('vault');
    await see('2 items deleted, 2 could not be deleted.');
    await inspect(visit, 'objects-locked');
    await button(page, 'Bypass governance retention and delete').click();
    await see('1 item deleted, 1 could not be deleted.');
    expect(await versionCount()).toBe(1);
    expect(await s3.listMultipartUploads({ Bucket })).not.toHaveProperty('Uploads');
  });

  test('a list is sorted, a deletion is stopped, and suspended versioning counts as a loss', async () => {
    const { page } = visit;
    const { put, setVersioning, versionCount } = await bucketOf('plain', 'plain');
    // Keys with control characters are deleted one by one.
    for (const key of ['logs/\u00011', 'logs/\u00012', 'a', 'big', 'cc']) await put(key, key);
    await visit.open('buckets?bucket=plain&sort=size');
    await page.getByRole('button', { name: 'Sort by Size' }).click();
    await page.locator('#row-1', { hasText: 'big' }).waitFor();
    await page.getByRole('grid').press('Delete');
    await see('2 objects (14 B) will be lost for good.');
    await page.route(
      (url) => url.search.includes('2501'),
      async (route) => {
        await button(page, 'Stop').click();
        await route.continue();
      },
    );
    await confirm('logs');
    await see('Stopped. 1 item deleted.');
    expect(await versionCount()).toBe(4);
    await page.unrouteAll();
    await button(page, 'Delete the rest').click();
    await page.locator('#row-0', { hasText: 'big' }).waitFor();

    await setVersioning('Enabled');
    await put('big', 'second');
    await setVersioning('Suspended');
    await press('Delete');
    await see('1 old version (3 B) will be lost for good.');
    await press('Escape');
    await page.route(
      (url) => s3Query(url).has('versioning'),
      (route) => route.abort(),
    );
    await page.locator('dialog').waitFor({ state: 'detached' });
    await press('Delete');
    await see('1 object (3 B) may be lost for good.');
  });

  test('a deletion spares what is written after it was counted or listed', async () => {
    const { page } = visit;
    const { s3, Bucket, put, read, setVersioning, versionCount } = await bucketOf('late', 'plain');
    for (const key of ['dir/counted', 'dir/replaced', 'file']) await put(key, 'old');
    await visit.open('buckets?bucket=late');
    await row('file').waitFor();
    await press('Control+a');
    await see('2 selected');
    await press('Delete');
    await see('3 objects (9 B) will be lost for good.');
    const late = ['dir/added', 'dir/replaced', 'file'];
    for (const key of late) await put(key, 'newer');
    await confirm('late');
    await expect.poll(versionCount, patience).toBeLessThan(4);
    expect(await Promise.all(late.map(read))).toEqual(late.map(() => 'newer'));
    await see('1 item deleted, 3 could not be deleted.');

    await setVersioning('Enabled');
    await visit.open('buckets?bucket=late');
    await row('file').getByLabel('Select').check();
    await button(page, 'Delete 1').click();
    await see('so you can restore what you delete');
    await setVersioning('Suspended');
    await press('Enter');
    await see('Versioning is no longer on');
    expect(await read('file')).toBe('newer');

    await s3.deleteObject({ Bucket, Key: 'file' });
    await visit.open('buckets?bucket=late&deleted=1');
    await row('file').click();
    await page.getByRole('button', { name: /^Delete the version/ }).click();
    await put('file', 'in place of the marker');
    await button(dialog('Delete 1 delete marker?'), 'Delete').click();
    await see('It has changed since');
    expect(await read('file')).toBe('in place of the marker');
  });

  test('listings of many pages lose no row, a restore falls back to a copy, and an edit keeps the ACL', async () => {
    const { page } = visit;
    const { s3, Bucket, put, read, list, versionCount } = await bucketOf('paged', 'versioned');
    for (const key of ['a/1', 'a/2', 'b', 'b', 'b', 'c/1', 'd/1', 'e', 'f/1']) await put(key, key);
    for (const Key of ['a/1', 'b', 'c/1', 'f/1']) await s3.deleteObject({ Bucket, Key });
    const OwnershipControls = { Rules: [{ ObjectOwnership: 'ObjectWriter' as const }] };
    await s3.putBucketOwnershipControls({ Bucket, OwnershipControls });
    await s3.deletePublicAccessBlock({ Bucket });
    await s3.putObjectAcl({ Bucket, Key: 'e', ACL: 'public-read' });
    const { Grants } = await s3.getObjectAcl({ Bucket, Key: 'e' });
    await page.route('**/console/s3?*', (route) => {
      if (route.request().method() === 'DELETE') return route.fulfill({ status: 403 });
      return route.continue({
        url: route
          .request()
          .url()
          .replace(/max-keys%3D\d+/, 'max-keys%3D2'),
      });
    });
    await visit.open('buckets?bucket=paged&deleted=1');
    await page.getByText('6 items', { exact: true }).waitFor();
    expect(await page.locator('.deleted bdi').allTextContents()).toEqual(['b', 'c/', 'f/']);
    await page.getByText('b', { exact: true }).click();
    await button(page, 'Restore').click();
    await button(dialog('Restore 1 item?'), 'Restore').click();
    await button(page, 'Edit tags').waitFor();
    expect([await read('b'), await versionCount()]).toEqual(['b', 10]);
    await button(page, 'Close').click();

    await page.getByText('e', { exact: true }).click();
    await button(page, 'Edit headers and metadata').click();
    await page.getByLabel('Content-Language').fill('de');
    await press('Enter');
    await page.getByText('de', { exact: true }).waitFor();
    const kept = await s3.getObjectAcl({ Bucket, Key: 'e' });
    expect(new Set(kept.Grants)).toEqual(new Set(Grants));
    await button(page, 'Close').click();
    await button(page, 'More').click();
    await button(page, 'Empty this bucket…').click();
    await see('4 objects, 7 old versions, 4 delete markers');
    await confirm('paged');
    await see('Nothing here yet');
    expect([await versionCount(), (await list()).DeleteMarkers]).toEqual([0, undefined]);
  });

  test('a limited user sees what is allowed, and learns what is denied', async () => {
    const { page } = visit;
    const { s3, Bucket, put, read } = await bucketOf('guarded', 'versioned');
    await put('report', 'text');
    const Action = ['s3:ListBucket', 's3:GetObject', 's3:DeleteObject'];
    const Statement = [
      {
        Effect: 'Allow',
        Principal: '*',
        Action,
        Resource: ['arn:aws:s3:::guarded', 'arn:aws:s3:::guarded/*'],
      },
      { Effect: 'Deny', Principal: '*', Action: 's3:DeleteObject', Resource: 'arn:aws:s3:::guarded/report' },
    ];
    await s3.deletePublicAccessBlock({ Bucket });
    await s3.putBucketPolicy({ Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
    await visit.signInAs(otherKeys);
    await visit.open('buckets?bucket=guarded&deleted=1');
    await see('Ask an administrator for s3:ListBucketVersions');
    await page.getByLabel('Show deleted').click();
    await row('report').click();
    await dialog('report').getByText('text', { exact: true }).waitFor();
    await see('Ask an administrator for s3:GetObjectTagging');
    await inspect(visit, 'objects-denied');
    await button(page, 'Delete').click();
    await see('so you can restore what you delete');
    await press('Enter');
    await see('0 items deleted, 1 could not be deleted.');
    expect(await read('report')).toBe('text');
  });
});
