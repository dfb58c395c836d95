import {
  CreateBucketCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { button } from './browser.ts';
import { inspect, onAnyBackend } from './visit.ts';

onAnyBackend((visit) => {
  const put = (Bucket: string, Key: string, Body: string) =>
    visit.s3.send(new PutObjectCommand({ Bucket, Key, Body }));
  const text = async (Bucket: string, Key: string) =>
    (await visit.s3.send(new GetObjectCommand({ Bucket, Key }))).Body?.transformToString();

  async function open(name: string): Promise<void> {
    await visit.open('buckets');
    await visit.page.getByRole('link', { name: 'Recently deleted' }).press('Enter');
    await visit.page.getByRole('link', { name, exact: true }).press('Enter');
  }

  test('an overwritten object is brought back, and no other', async () => {
    const { page, s3 } = visit;
    const dialog = page.getByRole('dialog');
    await s3.send(new CreateBucketCommand({ Bucket: 'notes' }));
    for (const body of ['right', 'wrong']) for (const key of ['<b>', '<b>2']) await put('notes', key, body);
    await open('notes');
    await button(page.getByRole('row').filter({ hasText: '<b>' }).first(), 'Bring back').press('Enter');
    await dialog.getByText('1 overwritten object').waitFor();
    await inspect(visit, 'undo-preview');
    await button(dialog, 'Bring back').press('Enter');
    await page.getByText('is done').waitFor();
    await inspect(visit, 'recently-deleted');
    expect([await text('notes', '<b>'), await text('notes', '<b>2')]).toEqual(['right', 'wrong']);
  });

  test('a deleted bucket is brought back, from a moment that the console suggests', async () => {
    const { page, s3 } = visit;
    const dialog = page.getByRole('dialog');
    await s3.send(new CreateBucketCommand({ Bucket: 'gone' }));
    await put('gone', 'a', 'text');
    await s3.send(new DeleteObjectCommand({ Bucket: 'gone', Key: 'a' }));
    await s3.send(new DeleteBucketCommand({ Bucket: 'gone' }));
    await open('gone (deleted)');
    await button(page, 'Go back to a moment').press('Enter');
    await button(dialog, 'Show what would change').press('Enter');
    await dialog.getByRole('button', { name: /instead/ }).press('Enter');
    await dialog.getByText('the bucket itself back').waitFor();
    await button(dialog, 'Bring back').press('Enter');
    await page.getByText('is done').waitFor();
    expect(await text('gone', 'a')).toBe('text');
  });
});
