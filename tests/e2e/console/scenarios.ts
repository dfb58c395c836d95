/** Scenarios that run with small sizes in `make e2e` and with full sizes in `make e2e-large`. */
import { join } from 'node:path';
import { ListMultipartUploadsCommand } from '@aws-sdk/client-s3';
import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import { randomFile } from '../clients/files.ts';
import {
  button,
  drop,
  newBucket,
  patience,
  s3Query,
  screenshot,
  sha256OfObject,
  type ConsoleFixture,
} from './browser.ts';

export const partBytes = 8 * 1024 ** 2;
const transferTime = { timeout: 600_000 };

/** Records which parts the gateway confirms. Parts above `limit` fail, so an upload can't finish before the test acts. */
export async function watchParts(page: Page, limit: number): Promise<{ limit: number; stored: number[] }> {
  const parts = { limit, stored: [] as number[] };
  const numberOf = (url: URL | string): number => Number(s3Query(url).get('partNumber'));
  await page.route(
    (url) => numberOf(url) > parts.limit,
    (route) => route.abort(),
  );
  page.on('response', (response) => {
    if (response.ok() && numberOf(response.url()) > 0) parts.stored.push(numberOf(response.url()));
  });
  return parts;
}

export async function chooseFile(page: Page, choice: { button: string; path: string }): Promise<void> {
  const [chooser] = await Promise.all([
    page.waitForEvent('filechooser'),
    button(page, choice.button).click(),
  ]);
  await chooser.setFiles(choice.path);
}

export async function survivesKillAndReload(fixture: ConsoleFixture, sizeBytes: number): Promise<void> {
  const { page, cluster, s3, work } = fixture;
  const path = join(work, 'backup.tar');
  const digest = await randomFile(path, sizeBytes);
  const count = Math.ceil(sizeBytes / partBytes);
  await newBucket(fixture, 'backups');
  const parts = await watchParts(page, Math.floor(count / 2));
  await drop(page, [path]);
  await expect.poll(() => parts.stored.length, transferTime).toBeGreaterThanOrEqual(Math.floor(count / 4));

  await cluster.nodes.get(0)!.kill('SIGKILL');
  await page.getByText('Retrying').waitFor();
  await screenshot(page, 'upload');
  parts.limit = count - 1;
  await cluster.startNode(0);
  // Answers can't be counted: a part that was stored just before the kill has none, and is not sent again.
  await expect.poll(() => Math.max(...parts.stored), transferTime).toBeGreaterThan(count / 2);

  const storedBefore = [...parts.stored];
  await page.reload();
  // Interception copies every part into this process, which is slow.
  await page.unrouteAll();
  await page.getByText('1 of 1 file uploaded').waitFor(transferTime);
  expect(parts.stored.slice(storedBefore.length).filter((part) => storedBefore.includes(part))).toEqual([]);
  expect(await sha256OfObject(s3, { Bucket: 'backups', Key: 'backup.tar' })).toBe(digest);
  expect((await s3.send(new ListMultipartUploadsCommand({ Bucket: 'backups' }))).Uploads).toBeUndefined();
}

/** Scrolls over a listing whose pages are generated here, because storing so many objects would take too long. */
export async function scrollsOver({ page, url }: ConsoleFixture, count: number): Promise<void> {
  await page.route(
    (address) => s3Query(address).has('list-type'),
    (route) => {
      const start = Number(s3Query(route.request().url()).get('continuation-token'));
      const rows = Array.from(
        { length: 1000 },
        (_, at) => `<Contents><Key>key-${start + at}</Key></Contents>`,
      );
      const next =
        start + 1000 < count ? `<NextContinuationToken>${start + 1000}</NextContinuationToken>` : '';
      return route.fulfill({
        contentType: 'application/xml',
        body: `<ListBucketResult>${rows.join('')}${next}</ListBucketResult>`,
      });
    },
  );
  await page.goto(`${url}#/buckets?bucket=generated`);
  const grid = page.getByRole('grid');
  const box = async (index: number) =>
    (await page.locator(`#row-${index}`, { hasText: `key-${index}` }).boundingBox(transferTime))!;
  await box(0);
  await grid.press('End');
  const last = await box(count - 1);
  const frame = (await grid.boundingBox())!;
  expect(Math.abs(last.y + last.height - frame.y - frame.height)).toBeLessThan(2);

  // The scroll bar moves in proportion, and the wheel pixel for pixel.
  await grid.evaluate((element: { scrollTop: number }) => (element.scrollTop /= 2));
  const middle = await box(count / 2);
  await grid.hover();
  // A wheel acts on the frame that is drawn, which on a busy machine may still show the end. A screenshot waits for a new one.
  await page.screenshot();
  await page.mouse.wheel(0, 200);
  await expect.poll(async () => middle.y - (await box(count / 2)).y, patience).toBeCloseTo(200, 0);
  expect(await page.getByRole('row').count()).toBeLessThan(50);

  const devtools = await page.context().newCDPSession(page);
  await devtools.send('HeapProfiler.collectGarbage');
  expect((await devtools.send('Runtime.getHeapUsage')).usedSize).toBeLessThan(20 * 1024 ** 2);
  await grid.press('Home');
  expect((await box(0)).y).toBe(frame.y);
}
