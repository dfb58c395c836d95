import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import * as aws from '@aws-sdk/client-s3';
import type { Locator } from 'playwright-core';
import { afterAll, expect, test } from 'vitest';
import { testKeys } from '../../harness/test_config.ts';
import { button } from './browser.ts';
import { inspect, onAnyBackend } from './visit.ts';

const markup = '<img src=x onerror=alert(1)>&amp;';
const document = (...Statement: object[]): string => JSON.stringify({ Version: '2012-10-17', Statement });
const allow = (Action: string, path: string) => ({
  Effect: 'Allow',
  Action,
  Resource: `arn:aws:s3:::${path}`,
});
const basic = (keys: typeof testKeys) => ({
  authorization: `Basic ${btoa(`${keys.accessKeyId}:${keys.secretAccessKey}`)}`,
});
const hook = createServer((_, response) => response.end()).listen(0, '127.0.0.1');
await once(hook, 'listening');
afterAll(() => hook[Symbol.asyncDispose]());
const config = `
[website]
domain = "web.example.com"
[[notifications]]
name = "hook"
type = "webhook"
url = "http://127.0.0.1:${(hook.address() as AddressInfo).port}/secret-path"
`;

onAnyBackend((visit) => {
  const field = (label: string, parent: Locator = visit.page.locator('main')) =>
    parent.getByLabel(label, { exact: true });
  const card = (name: string) => visit.page.getByRole('region', { name, exact: true });
  const open = (bucket: string, section = '') =>
    visit.open(`buckets/settings?bucket=${bucket}&section=${section}`);
  const saved = (parent: Locator = visit.page.locator('main')) =>
    parent.getByText('Saved.', { exact: true }).waitFor();
  const route = (path: string): string => new URL(path, visit.url).href;

  async function save(parent: Locator = visit.page.locator('main')): Promise<void> {
    await button(parent, 'Save').click();
    await saved(parent);
  }

  async function section(title: string): Promise<void> {
    await visit.page.getByRole('link', { name: 'All settings' }).click();
    await visit.page.getByRole('heading', { name: title, exact: true }).click();
  }

  async function tabTo(target: Locator): Promise<void> {
    await target.waitFor();
    for (let presses = 0; presses < 40; presses++) {
      if ((await target.and(visit.page.locator(':focus')).count()) === 1) return;
      await visit.page.keyboard.press('Tab');
    }
    throw new Error('The Tab key does not reach the element.');
  }

  async function addUser(name: string, ...statements: object[]): Promise<typeof testKeys> {
    const data = { name, account_id: '111111111111', document: document(...statements) };
    const answer = await visit.page.request.post(route('/users'), { headers: basic(testKeys), data });
    const key = (await answer.json()) as Record<'access_key_id' | 'secret_access_key', string>;
    return { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  }

  test('forms keep a block of SSE-C and the minimum size of transitions', async () => {
    const { page, s3 } = visit;
    const Bucket = 'declared';
    const minimum = { TransitionDefaultMinimumObjectSize: 'varies_by_storage_class' } as const;
    const Rules = [{ ID: 'a', Status: 'Enabled' as const, Filter: {}, Expiration: { Days: 9 } }];
    await s3.send(new aws.CreateBucketCommand({ Bucket }));
    await s3.send(
      new aws.PutBucketLifecycleConfigurationCommand({
        Bucket,
        ...minimum,
        LifecycleConfiguration: { Rules },
      }),
    );
    await open(Bucket, 'lifecycle');
    await field('Name').fill('b');
    await save();
    expect(await s3.send(new aws.GetBucketLifecycleConfigurationCommand({ Bucket }))).toMatchObject({
      ...minimum,
      Rules: [{ ID: 'b' }],
    });

    const stored = async () => JSON.stringify(await s3.send(new aws.GetBucketEncryptionCommand({ Bucket })));
    await section('Encryption');
    await field('Encrypt new objects').selectOption('AES256');
    await page.getByLabel('(SSE-C)').check();
    await save();
    await field('Encrypt new objects').selectOption('');
    await save();
    expect(await stored()).toContain('SSE-C');
    expect(await stored()).not.toContain('AES256');
    await page.getByLabel('(SSE-C)').uncheck();
    await save();
    expect(await stored()).not.toContain('SSE-C');
  });

  test('versioning, a lifecycle rule and object lock are set by keyboard', async () => {
    const { page, s3 } = visit;
    const { keyboard } = page;
    const Bucket = 'notes';
    await s3.send(new aws.CreateBucketCommand({ Bucket }));
    await open(Bucket);
    await tabTo(page.getByRole('link', { name: /^Versioning/ }));
    await keyboard.press('Enter');
    await tabTo(field('State'));
    await keyboard.press('ArrowDown');
    await tabTo(button(page, 'Save'));
    await keyboard.press('Enter');
    await saved();
    expect(await s3.send(new aws.GetBucketVersioningCommand({ Bucket }))).toMatchObject({
      Status: 'Enabled',
    });

    await tabTo(page.getByRole('link', { name: 'lifecycle rule' }));
    await keyboard.press('Enter');
    await tabTo(button(page, 'Add rule'));
    await keyboard.press('Enter');
    await tabTo(field('Delete old versions after (days)'));
    await keyboard.type('30');
    await tabTo(field('But keep the newest'));
    await keyboard.type('2');
    await keyboard.press('Enter');
    await saved();
    expect((await s3.send(new aws.GetBucketLifecycleConfigurationCommand({ Bucket }))).Rules).toMatchObject([
      { ID: 'rule-1', NoncurrentVersionExpiration: { NoncurrentDays: 30, NewerNoncurrentVersions: 2 } },
    ]);

    await open(Bucket, 'lock');
    await tabTo(page.getByLabel('Use object lock'));
    await keyboard.press('Space');
    await tabTo(page.getByLabel('Protect each new version'));
    await keyboard.press('End');
    await page.getByText('Nobody can delete a new version for 30 days').waitFor();
    await tabTo(button(page, 'Save'));
    await keyboard.press('Enter');
    await tabTo(page.getByLabel('to confirm'));
    await keyboard.type(Bucket);
    await keyboard.press('Enter');
    await saved();
    await inspect(visit, 'settings-lock');
    expect(await s3.send(new aws.GetObjectLockConfigurationCommand({ Bucket }))).toMatchObject({
      ObjectLockConfiguration: { Rule: { DefaultRetention: { Mode: 'COMPLIANCE', Days: 30 } } },
    });
  });

  test('a rule says what it would delete, asks for the name, and keeps what the form did not touch', async () => {
    const { page, s3 } = visit;
    const Bucket = 'scratch';
    await s3.send(new aws.CreateBucketCommand({ Bucket }));
    for (const Key of [`tmp/${markup}`, 'tmp/b', 'keep'])
      await s3.send(new aws.PutObjectCommand({ Bucket, Key, Body: '12345' }));
    const And = { Prefix: ` ${markup}\t`, Tags: [{ Key: markup, Value: '' }], ObjectSizeGreaterThan: 1025 };
    const old = { ID: markup, Status: 'Disabled', Filter: { And }, Expiration: { Days: 9 } } as const;
    await s3.send(
      new aws.PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules: [old] } }),
    );
    const rules = async () =>
      (await s3.send(new aws.GetBucketLifecycleConfigurationCommand({ Bucket }))).Rules;
    const before = await rules();
    await open(Bucket, 'lifecycle');
    await button(page, 'Add rule').click();
    const rule = page.getByRole('group', { name: 'rule 2' });
    await button(page, 'Save').click();
    await page.getByRole('dialog', { name: "These rules can't be saved" }).waitFor();
    await page.keyboard.press('Escape');
    const days = field('Delete old versions after (days)', rule);
    await days.fill('0');
    expect(await days.and(page.locator(':invalid')).count()).toBe(1);
    await days.fill('');
    await rule.getByLabel('(prefix)').fill('wrong/');
    await field('Current objects', rule).selectOption('Delete from a date on');
    await field('Date (UTC)', rule).fill('2020-01-01');
    await button(rule, 'What would it do today?').click();
    await rule.getByText('Nothing would be deleted today.').waitFor();
    const xml = page.getByLabel('The same as XML');
    const text = (await xml.inputValue()).replace('wrong/', 'tmp/');
    await xml.fill(`${text}<`);
    await page.getByText("The form can't show this XML").waitFor();
    await xml.fill(text);
    expect(await rule.getByLabel('(prefix)').inputValue()).toBe('tmp/');
    await button(rule, 'What would it do today?').click();
    await rule.getByText('2 object versions (10 B) would be deleted for good').waitFor();
    await rule.getByText(`tmp/${markup}`).scrollIntoViewIfNeeded();
    await inspect(visit, 'settings-lifecycle');

    // The first step is the real one, but claims that there are more. The second never ends.
    const preview = '**/lifecycle-preview';
    await page.route(preview, async (call) => {
      if ('marker' in (call.request().postDataJSON() as object)) return;
      const response = await page.request.post(call.request().url(), {
        headers: basic(testKeys),
        data: call.request().postDataJSON() as object,
      });
      await call.fulfill({ json: { ...((await response.json()) as object), next_marker: 'more' } });
    });
    const dialog = page.getByRole('dialog');
    await button(page, 'Save').click();
    await dialog.getByText('At least 2 object versions (10 B)').waitFor();
    await button(dialog, 'Stop counting').click();
    await dialog.getByText('The count is not complete').waitFor();
    await inspect(visit, 'settings-review');
    await page.keyboard.press('Escape');
    await page.unroute(preview);
    expect(await rules()).toEqual(before);

    await button(page, 'Save').click();
    await dialog.getByLabel('to confirm').fill(Bucket);
    await button(dialog, 'Save and delete').click();
    await saved();
    expect(await rules()).toMatchObject([
      before?.[0],
      { Filter: { Prefix: 'tmp/' }, Expiration: { Date: new Date('2020-01-01') } },
    ]);
    await button(page, 'Remove setting').click();
    await button(dialog, 'Remove').click();
    await expect
      .poll(() => rules().catch((error: unknown) => (error as Error).name))
      .toBe('NoSuchLifecycleConfiguration');
  });

  test('public rules keep the other statements, and a change by somebody else is not overwritten', async () => {
    const { page, s3 } = visit;
    const Bucket = 'shared';
    const deny = { ...allow('s3:GetObject', `shared/${markup}`), Effect: 'Deny', Principal: '*' };
    const statements = async () =>
      (
        JSON.parse((await s3.send(new aws.GetBucketPolicyCommand({ Bucket }))).Policy!) as {
          Statement: object[];
        }
      ).Statement;
    await s3.send(new aws.CreateBucketCommand({ Bucket }));
    for (const Key of ['a*/x', 'ab/x', 'a*-old'])
      await s3.send(new aws.PutObjectCommand({ Bucket, Key, Body: 'x' }));
    await open(Bucket, 'public');
    const rules = card('Access without a key');
    await button(rules, 'Add public rule').click();
    await s3.send(new aws.PutBucketPolicyCommand({ Bucket, Policy: document(deny) }));
    await button(rules, 'Save').click();
    await rules.getByText('somebody changed this setting').waitFor();
    expect(await statements()).toEqual([deny]);
    await button(rules, 'Use theirs').click();
    await button(rules, 'Add public rule').click();
    await field('Folder (prefix)').fill('');
    await button(rules, 'Save').click();
    await page.getByRole('dialog').getByText('Read objects: the whole bucket').waitFor();
    await inspect(visit, 'settings-make-public');
    await page.keyboard.press('Escape');
    await page.getByRole('link', { name: 'Objects' }).click();
    await page.getByRole('dialog', { name: 'Leave without saving?' }).waitFor();
    await page.keyboard.press('Escape');
    expect(await statements()).toEqual([deny]);
    await field('Folder (prefix)').fill('a*');
    await rules.getByText('no wildcard').waitFor();
    await save(rules);
    await inspect(visit, 'settings-public');
    expect(await statements()).toMatchObject([deny, { Effect: 'Allow' }]);
    const read = async (key: string) =>
      (await page.request.get(`${visit.endpoint.url}/shared/${key}`)).status();
    expect([await read('a*/x'), await read('ab/x'), await read('a*-old')]).toEqual([200, 403, 403]);

    await page.getByLabel('Keep strangers out').check();
    await page.getByRole('link', { name: 'Objects' }).click();
    await button(page, 'Discard and leave').click();
    const marked = page.getByRole('row').filter({ hasText: 'Public' });
    await expect.poll(() => marked.locator('bdi').allTextContents()).toEqual(['a*/']);
    await inspect(visit, 'objects-public');
    await marked.click();
    await page.getByRole('row').getByText('x', { exact: true }).click();
    await button(page, 'Share').click();
    const address = await page.getByRole('region', { name: 'Public address' }).innerText();
    expect((await page.request.get(address)).status()).toBe(200);
    await inspect(visit, 'share-public');

    await open(Bucket, 'public');
    await page.getByLabel('Keep strangers out').check();
    await save(card('Block Public Access'));
    expect(await read('a*/x')).toBe(403);
    await field('Ownership').selectOption('ObjectWriter');
    await save(card('Object ownership'));
    await button(page, 'Add grant').click();
    await field('To', page.getByRole('group', { name: 'grant 2' })).selectOption('A group');
    await save(card('Access control list'));
    expect((await s3.send(new aws.GetBucketAclCommand({ Bucket }))).Grants).toMatchObject([
      { Grantee: { Type: 'Group' }, Permission: 'READ' },
      { Permission: 'FULL_CONTROL' },
    ]);

    await section('Bucket policy');
    await page.getByLabel('Policy (JSON)').fill(document(deny));
    await save();
    await inspect(visit, 'settings-policy');
    expect(await statements()).toEqual([deny]);
    await addUser('reader', allow('s3:GetObject', 'shared/*'));
    await section('Who has access');
    await page.getByRole('row', { name: /^reader No Yes No No ./ }).waitFor();
    await inspect(visit, 'settings-access');
  });

  test('each other setting is saved as its form shows it', async () => {
    const { page, s3 } = visit;
    const Bucket = 'site';
    for (const name of [Bucket, 'logs']) await s3.send(new aws.CreateBucketCommand({ Bucket: name }));
    const Policy = document({ ...allow('s3:GetObject', 'logs/*'), Principal: '*' });
    await s3.send(new aws.PutBucketPolicyCommand({ Bucket: 'logs', Policy }));
    await open(Bucket, 'cors');
    await button(page, 'Add rule').click();
    await page.getByRole('textbox', { name: 'site', exact: true }).fill(`https://${markup}`);
    await page.getByLabel('Upload (PUT)').check();
    await save();
    await inspect(visit, 'settings-cors');
    expect((await s3.send(new aws.GetBucketCorsCommand({ Bucket }))).CORSRules).toMatchObject([
      { AllowedOrigins: [`https://${markup}`], AllowedMethods: ['GET', 'HEAD', 'PUT'] },
    ]);

    await section('Website');
    await field('State').selectOption('pages');
    await page.getByText('https://site.web.example.com:').waitFor();
    await page.getByText('Redirects', { exact: true }).click();
    await button(page, 'Add redirect').click();
    await field('If the name begins with').fill(markup);
    await save();
    await inspect(visit, 'settings-website');
    expect(await s3.send(new aws.GetBucketWebsiteCommand({ Bucket }))).toMatchObject({
      IndexDocument: { Suffix: 'index.html' },
      RoutingRules: [{ Condition: { KeyPrefixEquals: markup }, Redirect: { ReplaceKeyPrefixWith: '' } }],
    });

    await section('Events');
    await button(page, 'Add rule').click();
    await field('Only names that end with').fill('.jpg');
    await save();
    await inspect(visit, 'settings-events');
    expect(
      (await s3.send(new aws.GetBucketNotificationConfigurationCommand({ Bucket }))).QueueConfigurations,
    ).toMatchObject([
      { QueueArn: 'arn:s3d:sqs::hook:webhook', Filter: { Key: { FilterRules: [{ Value: '.jpg' }] } } },
    ]);

    await section('Access log');
    await field('State').selectOption('On');
    await field('Bucket for the log').fill('logs');
    await page.getByText('That bucket is public').waitFor();
    await button(page, 'Save').click();
    await page.getByText('You must let logging.s3.amazonaws.com').waitFor();
    await button(page, 'Let the log service write there').click();
    await page.getByText('Allowed.').waitFor();
    await save();
    await inspect(visit, 'settings-logging');

    await section('Encryption');
    await field('Encrypt new objects').selectOption('aws:kms');
    await field('Key ID').fill('mine');
    await save();
    await section('Tags');
    await button(page, 'Add tag').click();
    await field('Name of the tag').fill('team');
    await field('Value of the tag').fill('café');
    await save();
    await section('Quota');
    await field('Largest size').pressSequentially('1.5 GiB');
    expect(await field('Count the parts of unfinished uploads').isChecked()).toBe(true);
    await save();
    await inspect(visit, 'settings-quota');

    await page.getByRole('link', { name: 'All settings' }).click();
    for (const line of [
      'At most 1.50 GiB',
      'team=café',
      '(SSE-KMS) mine',
      'Written to logs/logs/site/',
      markup,
    ])
      await page.getByText(line).waitFor();
    await inspect(visit, 'settings-overview');
  });

  test('a limited user gets only what their rights cover', async () => {
    const { page, s3 } = visit;
    const Bucket = 'team';
    await s3.send(new aws.CreateBucketCommand({ Bucket }));
    await s3.send(new aws.PutObjectCommand({ Bucket, Key: 'mine/a', Body: 'x' }));
    const listing = {
      ...allow('s3:ListBucketVersions', Bucket),
      Condition: { StringLike: { 's3:prefix': 'mine/*' } },
    };
    const keys = await addUser(
      'limited',
      listing,
      allow('s3:GetBucketTagging', Bucket),
      allow('s3:*LifecycleConfiguration', Bucket),
    );
    await visit.signInAs(keys);
    await open(Bucket);
    await page.getByRole('link', { name: 'Tags None' }).waitFor();
    await page.getByText(/You may not see these settings: Versioning, Object lock/).waitFor();
    await open(Bucket, 'versioning');
    await page.getByText('Ask an administrator for s3:GetBucketVersioning').waitFor();
    await section('Tags');
    await button(page, 'Add tag').click();
    await field('Name of the tag').fill('a');
    await button(page, 'Save').click();
    await page.getByText('This needs s3:PutBucketTagging').waitFor();
    await button(page, 'Discard changes').click();
    await section('Lifecycle rules');
    await button(page, 'Add rule').click();
    await field('Current objects').selectOption('Delete by age');
    await button(page, 'Save').click();
    await page.getByText("Can't count: this needs the right s3:ListBucketVersions").waitFor();
    await page.getByLabel('to confirm').waitFor();

    const expiration = '<Expiration><Date>2020-01-01</Date></Expiration>';
    const preview = (filter: string, action = expiration, headers: Record<string, string> = basic(keys)) => {
      const rule = `<Rule><Status>Enabled</Status><Filter>${filter}</Filter>${action}</Rule>`;
      const data = { configuration: `<LifecycleConfiguration>${rule}</LifecycleConfiguration>` };
      return page.request.post(route('/account/buckets/team/lifecycle-preview'), { headers, data });
    };
    const mine = '<Prefix>mine/</Prefix>';
    const get = (path: string, headers = {}) =>
      page.request.get(route(`/account/buckets/team/${path}`), { headers });
    const withoutProof = () =>
      Promise.all([preview(mine, expiration, {}), get('event-targets'), get('website-host')]);
    const statuses = (answers: readonly { status(): number }[]) => answers.map((answer) => answer.status());
    // The browser has the session's cookie, but these requests lack the CSRF token.
    expect(statuses(await withoutProof())).toEqual([401, 401, 401]);
    await page.context().clearCookies();
    expect(statuses(await withoutProof())).toEqual([401, 401, 401]);
    expect(await (await preview(mine)).json()).toMatchObject({ deleted: { examples: ['mine/a'] } });
    const denied = await Promise.all([
      preview('<Prefix>min</Prefix>'),
      preview(`<And>${mine}<Tag><Key>k</Key><Value>v</Value></Tag></And>`),
      preview(
        mine,
        '<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>',
      ),
      get('event-targets', basic(keys)),
      get('website-host', basic(keys)),
    ]);
    expect(statuses(denied)).toEqual([403, 403, 403, 403, 403]);
    expect(await (await get('event-targets', basic(testKeys))).json()).toEqual({
      targets: [{ name: 'hook', type: 'webhook', arn: 'arn:s3d:sqs::hook:webhook' }],
    });
  });
}, config);
