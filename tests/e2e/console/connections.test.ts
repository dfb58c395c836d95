import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import {
  CreateBucketCommand,
  PutBucketNotificationConfigurationCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { OidcProvider } from '../../harness/oidc_provider.ts';
import { otherKeys, testKeys } from '../../harness/test_config.ts';
import { button, fill } from './browser.ts';
import { inspect, onAnyBackend } from './visit.ts';

const markup = '<img src=x onerror=alert(1)>';

async function save(page: Page): Promise<void> {
  await page.keyboard.press('Enter');
  await page.locator('dialog').waitFor({ state: 'detached' });
}

onAnyBackend((visit) => {
  test('a webhook that is added in the console gets events without a restart', async () => {
    const { page, s3 } = visit;
    const received: string[] = [];
    await using receiver = createServer((request, response) => {
      void text(request).then((body) => {
        received.push(`${request.headers.authorization} ${(JSON.parse(body) as { Key: string }).Key}`);
        response.end();
      });
    }).listen(0, '127.0.0.1');
    await once(receiver, 'listening');
    await visit.open('cluster/events');
    await button(page, 'Add webhook').press('Enter');
    await fill(page, { Name: 'hook', 'Authorization header': 'Bearer token', URL: 'nowhere' });
    await page.keyboard.press('Enter');
    await page.getByText('url: expected an http or https URL').waitFor();
    await fill(page, { URL: `http://127.0.0.1:${(receiver.address() as AddressInfo).port}` });
    await save(page);
    // Saving it again keeps the secret, which the page doesn't know.
    await button(page, 'Change hook').press('Enter');
    await page.getByLabel('URL').focus();
    await save(page);
    await inspect(visit, 'event-destinations');

    await s3.send(new CreateBucketCommand({ Bucket: 'watched' }));
    const rule = { QueueArn: 'arn:s3d:sqs::hook:webhook', Events: ['s3:ObjectCreated:*' as const] };
    const subscribe = new PutBucketNotificationConfigurationCommand({
      Bucket: 'watched',
      NotificationConfiguration: { QueueConfigurations: [rule] },
    });
    await s3.send(subscribe);
    await s3.send(new PutObjectCommand({ Bucket: 'watched', Key: 'a', Body: 'a' }));
    await expect.poll(() => received).toEqual(['Bearer token watched/a']);
    const queue = page.getByRole('table', { name: 'Delivery since' }).getByRole('row', { name: 'hook' });
    await queue.getByRole('cell').nth(2).getByText('1').waitFor();
    await inspect(visit, 'event-queues');

    await button(page, 'Remove hook').click();
    await page.keyboard.type('hook');
    await save(page);
    await page.getByText('No destinations yet').waitFor();
    await page.locator('main:focus').waitFor();
    await expect(s3.send(subscribe)).rejects.toMatchObject({ name: 'InvalidArgument' });
  });

  test('a broker is added with its login and certificates, which a later change keeps', async () => {
    const { page } = visit;
    const pem = '-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----';
    await visit.open('cluster/events');
    await button(page, 'Add Redis key').press('Enter');
    await page.getByLabel('Format').selectOption('namespace');
    for (const label of ['CA of the server', 'Client certificate', 'Its key'])
      await page.getByLabel(label).fill(pem);
    await inspect(visit, 'event-broker');
    await fill(page, {
      Name: 'cache',
      URL: 'rediss://127.0.0.1:1',
      Database: '3',
      Key: 'a',
      Password: 'sesame',
    });
    await save(page);
    await button(page, 'Change cache').press('Enter');
    await fill(page, { Key: 'objects' });
    await save(page);
    await button(page, 'Show cache').press('Enter');
    const shown = page.locator('dialog pre');
    await shown.getByText('objects').waitFor();
    expect(JSON.parse(await shown.innerText())).toMatchObject({
      database: 3,
      format: 'namespace',
      ca: pem,
      password: '[withheld]',
      client_key: '[withheld]',
    });
    await page.keyboard.press('Escape');
    await button(page, 'Remove cache').click();
    await page.keyboard.type('cache');
    await save(page);
  });

  test('people sign in at a provider that was added in the console, until it is removed', async () => {
    const { page, url } = visit;
    await using provider = await OidcProvider.start({
      host: 'localhost',
      people: { ann: { preferred_username: 'ann', groups: ['staff'] } },
      redirectUris: [`${url}callback`],
    });
    await visit.open('people/sign-in');
    await button(page, 'Add OIDC provider').click();
    await fill(page, {
      Name: 'company',
      'Name on the login page': markup,
      Issuer: `${provider.issuer}/wrong`,
      'Client ID': provider.clientId,
      'Client secret': provider.clientSecret,
      'Has the value': 'staff',
      'Gets the policies': 'AmazonS3ReadOnlyAccess',
    });
    await page.keyboard.press('Enter');
    await page.getByText(/Not saved.*status 404/).waitFor();
    await fill(page, { Issuer: `${provider.issuer}/.well-known/openid-configuration` });
    await inspect(visit, 'new-provider');
    await save(page);
    await button(page, 'Show company').waitFor();
    await inspect(visit, 'login-providers');

    await button(page, 'Sign out').click();
    await button(page, `Continue with ${markup}`).click();
    await fill(page, { 'User name': 'ann', Password: 'password' });
    await page.keyboard.press('Enter');
    await page.locator('.person').getByText('ann').waitFor();

    const remove = (keys: typeof testKeys) =>
      page.request.delete(new URL('/connections/oidc/company', url).href, {
        headers: { authorization: `Basic ${btoa(`${keys.accessKeyId}:${keys.secretAccessKey}`)}` },
      });
    expect((await remove(otherKeys)).ok()).toBe(false);
    expect((await remove(testKeys)).ok()).toBe(true);
    const session = await page.evaluate<string>(`JSON.parse(localStorage['s3d.session']).csrf_token`);
    await expect
      .poll(async () =>
        (await page.request.get(`${url}session`, { headers: { 'x-csrf-token': session } })).status(),
      )
      .toBe(401);
  });
});
