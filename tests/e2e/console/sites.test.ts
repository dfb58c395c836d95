import { cp, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as aws from '@aws-sdk/client-s3';
import type { Locator } from 'playwright-core';
import { expect, test } from 'vitest';
import type { SitePair } from '../../../admin/sites/api.ts';
import { Site } from '../../harness/replication/site.ts';
import { testKeys } from '../../harness/test_config.ts';
import { button, drop, fill, openBrowser, screenshot, signIn } from './browser.ts';
import { inspect } from './visit.ts';

const Bucket = 'photos';
const filesystem = { nodes: 0, databases: 0 };

test('two sites are paired, fail over and back, and are unpaired, with force only as a second step', async () => {
  await using east = await Site.open(filesystem);
  await using west = await Site.open(filesystem);
  const { page, problems } = await openBrowser(east.config.directory);
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.use(page.context());
  // After a failure, this shows where the test stood.
  cleanUp.defer(() => screenshot(page, 'site-last'));
  page.setDefaultTimeout(Number(process.env['S3D_TEST_PATIENCE_MS'] ?? 60_000));
  const url = `https://127.0.0.1:${east.config.port + 1000}/console/`;
  const dialog = page.getByRole('dialog');
  const card = (name: string): Locator => page.getByRole('region', { name, exact: true });
  const sees = (text: string | RegExp, where = page.locator('body')) =>
    where.getByText(text).first().waitFor();
  const look = (name: string) => inspect({ page, backend: 'filesystem' }, `site-${name}`);
  const open = (route: string) => page.goto(`${url}#/${route}`);
  const confirm = async (verb: string): Promise<void> => {
    await button(dialog, verb).click();
    await dialog.waitFor({ state: 'detached' });
  };
  const typePairing = async (secret: string): Promise<void> => {
    await dialog
      .getByLabel("Certificate of the other site's CA")
      .fill(await readFile(west.endpoint.caFile, 'utf8'));
    await fill(dialog, {
      'Name of this site': 'east',
      'S3 address of this site': east.endpoint.url,
      'Access key ID': testKeys.accessKeyId,
      'Secret access key': secret,
    });
  };
  await east.s3.send(new aws.CreateBucketCommand({ Bucket }));
  await east.s3.send(new aws.PutObjectCommand({ Bucket, Key: 'a', Body: 'of east' }));
  await open('remotes/site');
  await signIn(page, testKeys);

  await button(page, 'Pair with another s3d').click();
  await sees('Every bucket of both sites gets versioning', dialog);
  await sees('The sites trust each other fully', dialog);
  await look('pairing');
  await typePairing('mistyped');
  await dialog.getByText('Comparisons, bandwidth and TLS').click();
  await fill(dialog, {
    'Name of the other site': 'west',
    'S3 address of the other site': west.endpoint.url,
    'Compare each bucket every': '12h',
    'Limit per second': '50 MB',
  });
  await button(dialog, 'Pair').click();
  await dialog.getByRole('alert').waitFor();
  await typePairing(testKeys.secretAccessKey);
  await confirm('Pair');
  await sees('Both sites take writes.');
  for (const name of ['This site', 'west']) await sees('Nothing waits', card(name));
  await west.s3.send(new aws.HeadObjectCommand({ Bucket, Key: 'a' }));
  await look('paired');

  // Trouble takes long to make, so it is put into a real answer.
  await page.route('**/site', async (route) => {
    const { pair } = (await (await route.fetch()).json()) as { pair: SitePair };
    const here = { ...pair.here, compared: { equal: 3, different: 1, unknown: 2 } };
    const conflicts = [{ at: pair.paired_at, what: 'user <b>ada</b>' }];
    const there = { ...pair.there, conflicts, problems: ["bucket logs isn't empty"] };
    await route.fulfill({ json: { pair: { ...pair, here, there } } });
  });
  await sees('user <b>ada</b>');
  await sees("at west: bucket logs isn't empty");
  await sees('3 of 6 buckets equal, 2 not known', card('This site'));
  expect(await page.locator('main .good').count()).toBe(0);
  await look('trouble');
  await button(page, 'Fail over').click();
  await sees("at west: bucket logs isn't empty", dialog);
  await dialog.getByLabel('Go on without this').check();
  await look('accept');
  await page.keyboard.press('Escape');
  await page.unrouteAll({ behavior: 'wait' });

  // Pairing again keeps what the person doesn't change.
  await button(page, 'Pair again').click();
  await typePairing(testKeys.secretAccessKey);
  await dialog.getByLabel('Replicate deletions').check();
  await fill(dialog, { 'Expire old versions after': '7d' });
  await confirm('Pair again');
  await sees('are deleted at both sites');
  await sees('go after 7 days');
  await sees('every 12h, with the bytes of 1% of the versions');

  // No other page offers to change what the pair owns.
  await open('remotes');
  await sees('This is the paired site', card('west'));
  expect(await card('west').innerText()).toMatch(/47\.7 MiB\/s/);
  expect(await card('west').getByRole('button').count()).toBe(0);
  await look('remote');
  for (const [section, text] of [
    ['versioning', "can't be suspended"],
    ['replication', 'The pair owns its rules'],
  ] as const) {
    await open(`buckets/settings?bucket=${Bucket}&section=${section}`);
    await sees(text);
    expect(await button(page, 'Save').count()).toBe(0);
  }
  await look('bucket');
  await open(`buckets/settings?bucket=${Bucket}&section=versioning`);
  await button(page, 'Keep old versions').click();
  await sees('Old versions now stay');
  await open('buckets');
  await button(page, 'New bucket').click();
  await sees('Every bucket of a paired store has it.', dialog);
  await page.keyboard.press('Escape');

  // An upload at a fenced site says why it waits, and goes on after the failback.
  await west.admin('site', 'status', '-wait');
  await west.admin('site', 'failover');
  const file = join(east.config.directory, 'late.txt');
  await writeFile(file, 'late');
  await open(`buckets?bucket=${Bucket}`);
  await sees(/^a$/);
  await drop(page, [file]);
  await sees('This site takes no writes', card('Uploads'));
  await open('remotes/site');
  await sees('This site is fenced. west takes writes.');
  await look('fenced');
  await button(page, 'Fail back').click();
  await confirm('Fail back');
  await sees('Both sites take writes.');
  await sees('1 of 1 file uploaded');
  await button(page, 'Dismiss').click();

  // Nothing about a site that is down looks fine, and only force takes over from it.
  await west.kill();
  for (const name of ['This site', 'west']) await sees(/^Unknown$/, card(name));
  expect(await page.locator('main .good').count()).toBe(0);
  expect(await card('west').innerText()).toMatch(/Problems\s+unknown/);
  await look('down');
  await button(page, 'Fail over').click();
  await sees('The site west will be fenced', dialog);
  expect(await button(dialog, 'Use force…').count()).toBe(0);
  await button(dialog, 'Fail over').click();
  await button(dialog, 'Use force…').waitFor();
  await look('refused');
  await button(dialog, 'Use force…').click();
  await sees(/This site lacks (.*whatever west has accepted|an unknown number)/, dialog);
  await sees('lost for good', dialog);
  await look('force');
  await dialog.getByRole('textbox').fill('west');
  await confirm('Fail over by force');
  await sees("west hasn't confirmed its fence, and may still take writes.");
  await west.start();
  await sees('This site takes writes. west is fenced. This site has taken over');
  await expect(west.s3.send(new aws.PutObjectCommand({ Bucket, Key: 'b', Body: 'b' }))).rejects.toThrow(
    'takes no writes',
  );

  // A store that was moved to other disks asks whether it is the real site.
  await east.stop();
  const { basePath } = east.config;
  await rename(basePath, `${basePath}.old`);
  await cp(`${basePath}.old`, basePath, { recursive: true });
  await east.start();
  await sees('It sends nothing to west until it is confirmed.');
  await button(page, 'Confirm as the real site').click();
  await look('copy');
  await dialog.getByRole('textbox').fill('west');
  await confirm('Confirm');

  await east.admin('site', 'status', '-wait');
  await button(page, 'Unpair').click();
  await confirm('Unpair');
  await sees("This store isn't paired");
  await look('unpaired');
  await open(`buckets/settings?bucket=${Bucket}&section=versioning`);
  await button(page, 'Save').waitFor();
  expect(problems).toEqual([]);
});
