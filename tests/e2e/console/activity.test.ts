import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import type { Answer } from '../../../admin/api.ts';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { otherKeys, testKeys } from '../../harness/test_config.ts';
import { button, openConsole, patience, screenshot } from './browser.ts';
import { inspect, onEachBackend } from './visit.ts';

const hostile = '<img src=x onerror=alert(1)>';
const Bucket = 'watched';

async function csrfHeader(page: Page): Promise<Record<string, string>> {
  const tokens = JSON.parse(await page.evaluate('localStorage["s3d.session"]')) as { csrf_token: string };
  return { 'x-csrf-token': tokens.csrf_token };
}

/** Calls the admin API with the page's session. */
async function get<Path extends '/config' | '/jobs' | '/gateways' | '/gateways/jobs' | '/history/traffic'>(
  page: Page,
  path: Path,
) {
  const response = await page.request.get(new URL(path, page.url()).href, {
    headers: await csrfHeader(page),
  });
  return (await response.json()) as Answer<`GET ${Path}`>;
}

const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const live = (page: Page) => page.getByRole('status').getByText('Live', { exact: true }).waitFor();

onEachBackend((visit) => {
  const put = (Key: string) => visit.s3.send(new PutObjectCommand({ Bucket, Key, Body: 'x'.repeat(2048) }));

  test('an upload shows in the charts at once, and their values can be read by keyboard', async () => {
    const { page, s3 } = visit;
    await s3.send(new CreateBucketCommand({ Bucket }));
    await put('first');
    await visit.open('activity');
    await region(page, 'Data')
      .getByText(/^2\.\d\d KiB in/)
      .waitFor();
    await expect
      .poll(
        () =>
          put('more').then(() =>
            region(page, 'Received now')
              .getByText(/peak [1-9]/)
              .count(),
          ),
        { ...patience, interval: 500 },
      )
      .toBe(1);
    await inspect(visit, 'traffic');

    const startMs = Math.floor(Date.now() / 300_000) * 300_000;
    await page.route('**/history/traffic?hours=24', async (route) => {
      const real = await get(page, '/history/traffic');
      const intervals = Array.from({ length: 288 }, (_, at) => ({
        ...{ ...real.total, start: new Date(startMs - (287 - at) * 300_000).toISOString() },
        ...{ seconds: 300, gateways: 1, requests: 5 * at },
      }));
      await route.fulfill({ json: { ...real, intervals: intervals.toSpliced(2, 40) } });
    });
    await page.getByLabel('Time range').selectOption('Last day');
    await region(page, 'Requests').getByText('287/min').waitFor();
    const slider = region(page, 'Requests').getByRole('slider');
    for (const key of ['Home', 'ArrowRight', 'ArrowRight']) await slider.press(key);
    await region(page, 'Requests').getByText('42/min').waitFor();
    expect(await slider.getAttribute('aria-valuetext')).toContain('Requests 42/min');
    await slider.hover({ position: { x: (await slider.boundingBox())!.width - 0.5, y: 50 } });
    await region(page, 'Requests')
      .getByText(/^28\d\/min/)
      .waitFor();
    await inspect(visit, 'traffic-day');
    await visit.open('cluster');
    await region(page, 'Space over time').getByText('A forecast appears').waitFor();
  });

  test('requests are watched, filtered and paused by keyboard, and their names stay text', async () => {
    const { page, s3 } = visit;
    await visit.open(`activity/requests?bucket=${Bucket}`);
    await page.getByText('Waiting for requests').waitFor();
    await put(hostile);
    const details = button(page, `Details of PutObject ${Bucket}/${hostile}`);
    await details.waitFor();
    await inspect(visit, 'requests');
    await details.press('Enter');
    await page.getByRole('dialog').getByText(testKeys.accessKeyId).waitFor();
    await inspect(visit, 'request');
    await page.keyboard.press('Escape');
    await page.locator('.live-list button:focus').waitFor();

    const status = page.getByLabel('Status', { exact: true });
    await status.fill('bad');
    await status.press('Enter');
    await page.getByRole('alert').getByText('expected a status such as 404').waitFor();
    await status.fill('errors');
    await status.press('Enter');
    await live(page);
    await put('fine');
    await expect(s3.send(new GetObjectCommand({ Bucket, Key: 'missing' }))).rejects.toThrow();
    await page.getByText(`${Bucket}/missing`).waitFor();
    expect(await page.getByText(`${Bucket}/fine`).count()).toBe(0);
    const closed = page.waitForEvent('requestfailed', (request) => request.url().includes('/trace'));
    await button(page, 'Pause').press('Enter');
    await closed;
    await page.keyboard.press('Enter');
    await live(page);
    await page.getByRole('link', { name: 'Requests' }).click();
    await expect.poll(() => status.inputValue()).toBe('');

    await visit.open('activity/requests?by=key');
    await expect
      .poll(() => put(hostile).then(() => page.getByText(hostile).count()), { ...patience, interval: 500 })
      .toBeGreaterThan(0);
    await inspect(visit, 'busiest');
  });

  test('jobs are paused, resumed and run, and the audit log shows it', async () => {
    const { page } = visit;
    await visit.open('cluster/jobs');
    const gc = page.getByRole('listitem', { name: 'Garbage collection' });
    const isPaused = async () => (await get(page, '/jobs')).jobs.find(({ name }) => name === 'gc')?.paused;
    await button(gc, 'Pause').press('Enter');
    await gc.getByText('deleted content keeps its space').waitFor();
    expect(await isPaused()).toBe(true);
    expect(await button(page.getByRole('listitem', { name: 'Bucket sizes' }), 'Pause').count()).toBe(0);
    // Each job has a sentence about its purpose.
    expect(await page.locator('.entries h2 + p:empty').count()).toBe(0);
    await inspect(visit, 'jobs');
    await button(gc, 'Resume').press('Enter');
    await button(gc, 'Run now').press('Enter');
    await gc.getByText('Asked to look for work').waitFor();
    expect(await isPaused()).toBe(false);

    await visit.open('activity/logs?part=all');
    await page.getByLabel('Search the log').fill('ONERROR');
    await region(page, 'Log').getByText('request', { exact: true }).first().click();
    await region(page, 'Log').getByText(hostile, { exact: true }).waitFor();
    await page.getByLabel('Kind of lines').selectOption('Audit log only');
    await page.getByText('No such lines').waitFor();
    await page.getByLabel('Search the log').fill('');
    await page.getByText('/jobs/gc/pause').click();
    await inspect(visit, 'logs');
  });

  test('settings are refused at their field, saved, exported, reset and imported', async () => {
    const { page } = visit;
    await visit.open('cluster/settings');
    const field = page.getByLabel('Size of the cache');
    const form = page.getByRole('form', { name: 'Change cache.size' });
    const stored = async () => (await get(page, '/config')).settings['cache.size'];
    await field.fill(hostile);
    await field.press('Enter');
    await form.getByRole('alert').waitFor();
    expect(await page.getByLabel('Speed of repair').count()).toBe(visit.backend === 'filesystem' ? 0 : 1);
    await inspect(visit, 'settings-refused');
    await field.fill('64MiB');
    await field.press('Enter');
    await form.getByText('Changed').waitFor();
    expect(await stored()).toEqual({ value: '64MiB', source: 'runtime' });

    const file = join(visit.work, 'settings.json');
    const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Export').click()]);
    await download.saveAs(file);
    expect(JSON.parse(await readFile(file, 'utf8'))).toMatchObject({
      'cache.size': '64MiB',
      'gc.delay': null,
    });
    await button(form, 'Reset').press('Enter');
    await button(form, 'Reset').waitFor({ state: 'detached' });
    expect(await stored()).toEqual({ value: '0', source: 'file' });

    await page.locator('input[type=file]').setInputFiles(file);
    await page.getByText('0 → 64MiB').waitFor();
    await inspect(visit, 'settings-import');
    await button(page, 'Apply').press('Enter');
    await form.getByText('Changed').waitFor();
    expect(await field.inputValue()).toBe('64MiB');
    await writeFile(file, '[1]');
    await page.locator('input[type=file]').setInputFiles(file);
    await page.getByText('This is not a file of settings').waitFor();
  });

  test("the routes need an administrator's session, and a stream ends with it", async () => {
    const { page, url } = visit;
    const paths = [
      '/history/traffic',
      '/history/capacity',
      '/gateways',
      '/gateways/jobs',
      '/config/keys',
      '/diagnostics/top?gateway=all&interval_ms=100',
    ];
    const statuses = async (headers: Record<string, string>, ...others: string[]) => {
      const asked = (others.length > 0 ? others : paths).map((path) =>
        page.request.get(new URL(path, url).href, { headers }),
      );
      return [...new Set((await Promise.all(asked)).map((response) => response.status()))];
    };
    const headers = await csrfHeader(page);
    expect(await statuses(headers)).toEqual([200]);
    expect(await statuses({})).toEqual([401]);
    expect(await statuses(headers, '/diagnostics/trace?gateway=unknown')).toEqual([400]);
    const authorization = `Basic ${btoa(`${testKeys.accessKeyId}:${testKeys.secretAccessKey}`)}`;
    expect(await statuses({ authorization }, '/diagnostics/trace?gateway=all')).toEqual([400]);

    await visit.open('activity/logs');
    await live(page);
    await page.request.delete(`${url}session`, { headers });
    await page.getByLabel('Access key ID').waitFor();
    expect(await statuses(headers)).toEqual([401]);
    await visit.signInAs(otherKeys);
    expect(await page.getByRole('link', { name: 'Activity' }).count()).toBe(0);
    expect(await statuses(await csrfHeader(page))).toEqual([401]);
  });
});

test('one page shows the requests, logs and jobs of several gateways, also after one is killed', async () => {
  const fixture = await openConsole();
  onTestFinished(() => fixture.close());
  const { page, url, cluster } = fixture;
  const nameOf = (id: number): string => `127.0.0.1:${cluster.gatewayPort(id)}`;
  const put = (id: number, kib: number) =>
    awsSdk(cluster.endpoint(id)).send(
      new PutObjectCommand({ Bucket, Key: `by-${id}`, Body: Buffer.alloc(kib * 1024) }),
    );
  await fixture.s3.send(new CreateBucketCommand({ Bucket }));
  await expect
    .poll(async () => (await get(page, '/gateways')).gateways.length, { ...patience, interval: 500 })
    .toBe(5);
  await Promise.all([put(1, 100), put(2, 200)]);
  await page.goto(`${url}#/activity`);
  await region(page, 'Data')
    .getByText(/^30[01] KiB in/)
    .waitFor();

  await page.goto(`${url}#/activity/logs?part=all&text=by-2`);
  await region(page, 'Log').getByText(nameOf(2)).waitFor();
  await page.goto(`${url}#/activity/requests`);
  await expect
    .poll(() => put(3, 0).then(() => page.getByText(`${Bucket}/by-3`).count()), {
      ...patience,
      interval: 500,
    })
    .toBeGreaterThan(0);
  await cluster.nodes.get(2)!.kill('SIGKILL');
  await page.getByText(`The gateway ${nameOf(2)} is missing here`).waitFor();
  await page.getByLabel('Show').selectOption('Busiest buckets');
  await page.getByText(`These gateways didn't answer: ${nameOf(2)}`).waitFor();

  await page.goto(`${url}#/activity`);
  await region(page, 'Data')
    .getByText(/^30[0-4] KiB in/)
    .waitFor();
  await screenshot(page, 'traffic-of-cluster');
  await page.getByLabel('Gateway', { exact: true }).selectOption(nameOf(2));
  await region(page, 'Data')
    .getByText(/^200 KiB in/)
    .waitFor();
  await page.goto(`${url}#/cluster/jobs`);
  const scrub = page.getByRole('listitem', { name: 'Scrubbing' });
  await scrub.getByText('on 5 nodes').click();
  await scrub.getByText(`Node 3, on ${nameOf(3)}`).waitFor();
  await screenshot(page, 'jobs-of-cluster');
  expect(fixture.problems).toEqual([]);
});
