import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { IAM } from '@aws-sdk/client-iam';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import type { Locator } from 'playwright-core';
import { expect, test } from 'vitest';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { testKeys, testRegion } from '../../harness/test_config.ts';
import { button } from './browser.ts';
import { inspect, onAnyBackend } from './visit.ts';

const markup = '<img src=x onerror=alert(1)>';
const builtIn = (name: string): string => `arn:aws:iam::aws:policy/${name}`;

function policy(...statements: object[]): string {
  const Statement = statements.map((one) => ({ Effect: 'Allow', ...one }));
  return JSON.stringify({ Version: '2012-10-17', Statement }, undefined, 2);
}

onAnyBackend((visit) => {
  const iam = (): IAM =>
    new IAM({
      ...{ endpoint: visit.endpoint.url, region: testRegion, credentials: testKeys, maxAttempts: 1 },
      requestHandler: { httpsAgent: new Agent({ ca: readFileSync(visit.endpoint.caFile) }) },
    });
  const dialog = (): Locator => visit.page.getByRole('dialog');
  const card = (name: string): Locator => visit.page.getByRole('region', { name, exact: true });
  const choose = (name: string): Promise<void> =>
    dialog()
      .getByLabel(new RegExp(`^${name}(built-in)?$`))
      .check();
  const submit = async (verb: string): Promise<void> => {
    await button(dialog(), verb).click();
    await dialog().waitFor({ state: 'detached' });
  };
  const destroy = async (name: string, verb = 'Delete'): Promise<void> => {
    await dialog().getByLabel('to confirm').fill(name);
    await submit(verb);
  };
  const keysOf = async (UserName: string): Promise<typeof testKeys> => {
    const { AccessKey } = await iam().createAccessKey({ UserName });
    return { accessKeyId: AccessKey!.AccessKeyId!, secretAccessKey: AccessKey!.SecretAccessKey! };
  };
  /** Calls the admin API with the session of the page. */
  const post = async (path: string, data: object, { hasToken = true } = {}): Promise<number> => {
    const token = await visit.page.evaluate<string>(`JSON.parse(localStorage['s3d.session']).csrf_token`);
    const headers = hasToken ? { 'x-csrf-token': token } : {};
    return (await visit.page.request.post(new URL(path, visit.url).href, { data, headers })).status();
  };

  test('a policy is written, tried, edited past five versions, attached and deleted', async () => {
    const { page } = visit;
    await iam().createUser({ UserName: 'reader' });
    await visit.open('people/policies');
    await page.getByRole('link', { name: 'AmazonS3FullAccess' }).waitFor();
    await inspect(visit, 'policies');
    await button(page, 'New policy').click();
    await dialog().getByLabel('Name').fill('photos');
    await dialog().getByLabel('Description').fill(markup);
    const editor = page.getByLabel('Policy (JSON)');
    const read = { Sid: markup, Action: 's3:GetObject', Resource: 'arn:aws:s3:::photos/*' };
    await editor.fill(
      policy({ ...read, Action: 's3:GetObjct' }, { Action: 's3:PutObject', Resource: 'arn:aws:s3:::photos' }),
    );
    await page.getByRole('button', { name: /^Line 12, warning: .*is for objects/ }).waitFor();
    await page.getByRole('button', { name: /^Line 7: .*did you mean 's3:GetObject'/ }).click();
    expect(await page.evaluate('getSelection().toString()')).toContain('s3:GetObjct');
    await inspect(visit, 'policy-editor');
    await editor.fill(policy(read));
    await page.getByText('No mistakes found.').waitFor();
    await page.getByText('Try it before you save it').click();
    await page.getByLabel('On what').fill('photos/cat.jpg');
    await page.keyboard.press('Enter');
    await page.getByText('Yes: allowed by the statement at line 4 of the draft.').waitFor();
    await submit('Create');
    await card('In plain words').getByText('Maydownload objectsphotos/*').waitFor();
    await button(card('Attached to'), 'Attach').click();
    await choose('reader');
    await submit('Attach');
    await card('Attached to').getByRole('link', { name: 'reader' }).waitFor();

    const PolicyArn = (await iam().listAttachedUserPolicies({ UserName: 'reader' })).AttachedPolicies![0]!
      .PolicyArn!;
    const versions = async () =>
      (await iam().listPolicyVersions({ PolicyArn })).Versions!.map((one) => one.VersionId);
    for (let count = 0; count < 4; count++)
      await iam().createPolicyVersion({ PolicyArn, PolicyDocument: policy(read) });
    await page.reload();
    await card('Versions').getByText('v5').waitFor();
    await inspect(visit, 'policy');
    await button(page, 'Edit').first().click();
    await page.getByLabel('Delete the oldest version, v2').check();
    await editor.fill('{');
    await button(dialog(), 'Save').click();
    await dialog().getByRole('alert').waitFor();
    expect(await versions()).toHaveLength(5);
    await editor.fill(policy({ ...read, Action: 's3:PutObject' }));
    await page.getByText('Try it before you save it').click();
    await page.getByLabel('Who', { exact: true }).fill('reader');
    await page.getByLabel('On what').fill('photos/cat.jpg');
    await button(page, 'Check').click();
    await page.getByText('No: no policy allows it.').waitFor();
    await submit('Save');
    expect(await versions()).toEqual(['v6', 'v5', 'v4', 'v3', 'v1']);
    await button(page, 'View or restore v1').click();
    await submit('Use this version');

    await visit.open('people/check?user=reader');
    await page.getByLabel('On what').fill('photos/cat.jpg');
    await button(page, 'Check').click();
    await page.getByText(`Yes: allowed by statement 1 ('${markup}', line 4) of ${PolicyArn}.`).waitFor();
    await inspect(visit, 'check-access');
    await page.getByRole('link', { name: 'Policies' }).click();
    await page.getByLabel('Select photos').check();
    await button(page, 'Delete 1').click();
    await page.getByText('It also removes 1 attachment, 4 other versions.').waitFor();
    await destroy('photos');
    expect((await iam().listPolicies({ Scope: 'Local' })).Policies).toEqual([]);
  });

  test('users are made and changed, and a change that fails halfway says so and can go on', async () => {
    const { page } = visit;
    const ann = { UserName: 'ann' };
    await iam().createGroup({ GroupName: 'staff' });
    await iam().createUser({ UserName: 'bob' });
    await visit.open('people');
    await button(page, 'New user').click();
    await dialog().getByLabel('Name').fill('ann');
    await page.getByLabel('with a password').check();
    for (const label of ['New password', 'Repeat it']) await page.getByLabel(label).fill('correct horse');
    for (const name of ['AmazonS3ReadOnlyAccess', 'staff']) await choose(name);
    await inspect(visit, 'new-user');
    await iam().deleteGroup({ GroupName: 'staff' });
    await button(dialog(), 'Create').click();
    await page
      .getByText(/Could not add ann to staff: .* Done: create user ann\. Not tried: attach /)
      .waitFor();
    await iam().createGroup({ GroupName: 'staff' });
    await dialog().getByLabel('Name').fill('anne');
    await button(dialog(), 'Create').click();
    await page.getByText(/These steps are done, .*: create user ann\./).waitFor();
    await dialog().getByLabel('Name').fill('ann');
    await submit('Create');
    await page.getByText('The user can sign in with a password.').waitFor();
    await card('Attached policies').getByRole('link', { name: 'AmazonS3ReadOnlyAccess' }).waitFor();

    await button(page, 'Write one').click();
    await dialog().getByLabel('Name').fill('keep');
    await page.getByLabel('Start from a template').selectOption('Never delete');
    await submit('Save');
    await button(card('Tags'), 'Edit').click();
    await button(page, 'Add tag').click();
    await page.getByLabel('Name of the tag').fill('team');
    await submit('Save');
    await button(card('Permissions boundary'), 'Choose').click();
    await choose('AmazonS3FullAccess');
    await submit('Save');
    await button(card('Grants'), 'Edit').click();
    await button(page, 'Add grant').click();
    await dialog().getByLabel('Bucket').fill(markup);
    await submit('Save');
    await card('Grants').getByText(markup).waitFor();
    expect((await iam().listUserPolicies(ann)).PolicyNames).toEqual(['keep']);
    expect((await iam().getUser(ann)).User).toMatchObject({
      Tags: [{ Key: 'team', Value: '' }],
      PermissionsBoundary: { PermissionsBoundaryArn: builtIn('AmazonS3FullAccess') },
    });
    await inspect(visit, 'user');
    await button(page, 'Disable').click();
    await submit('Disable');
    await card('About').getByText('Disabled').waitFor();
    await button(card('Password'), 'Remove').click();
    await submit('Remove');
    await expect(iam().getLoginProfile(ann)).rejects.toThrow('cannot be found');

    expect(await post('/users', { name: 'guest', account_id: '42' })).toBe(201);
    await page.getByRole('link', { name: 'All users' }).click();
    for (const name of ['ann', 'bob']) await page.getByLabel(`Select ${name}`).check();
    await inspect(visit, 'users');
    await button(page, 'Add to groups').click();
    await choose('staff');
    await submit('Add');
    expect((await iam().getGroup({ GroupName: 'staff' })).Users).toHaveLength(2);
    for (const name of ['ann', 'bob']) await page.getByLabel(`Select ${name}`).check();
    await page.getByLabel('Filter').fill('gues');
    await button(page, 'Attach policies').click();
    // The filter hides both, so the dialog must name them.
    await dialog().getByText('ann, bob').waitFor();
    await choose('IAMReadOnlyAccess');
    await submit('Attach');
    const holders = await iam().listEntitiesForPolicy({ PolicyArn: builtIn('IAMReadOnlyAccess') });
    expect(holders.PolicyUsers).toMatchObject([ann, { UserName: 'bob' }]);
    await page.getByRole('link', { name: 'guest' }).click();
    await page.getByText('This user is in another account.').waitFor();
    expect(await page.getByRole('alert').count()).toBe(0);
    await page.getByRole('link', { name: 'All users' }).click();
    for (const name of ['ann', 'guest']) await page.getByLabel(`Select ${name}`).check();
    await button(page, 'Delete 2').click();
    await page.getByText(/It also removes .*1 access key/).waitFor();
    await destroy('2 users');
    await expect(iam().getUser(ann)).rejects.toThrow('cannot be found');
  });

  test('a colleague is given a folder, and from the bucket a second one', async () => {
    const { page } = visit;
    const Bucket = 'shared';
    await visit.s3.send(new CreateBucketCommand({ Bucket }));
    await visit.open('people');
    await button(page, 'New user').click();
    await dialog().getByLabel('Name').fill('eve');
    await page.getByLabel('May use one bucket').check();
    await dialog().getByLabel('Bucket', { exact: true }).fill(Bucket);
    await page.getByLabel('Folder (prefix)').fill('a b');
    await submit('Create');
    await button(page, 'Edit write-shared-a-b').waitFor();
    await visit.open(`buckets/settings?bucket=${Bucket}`);
    await page.getByRole('link', { name: 'Who has access' }).click();
    await page.getByRole('link', { name: 'Give somebody access' }).click();
    await choose('eve');
    // Its policy would get the same name.
    await page.getByLabel('Folder (prefix)').fill('a/b');
    await inspect(visit, 'give-bucket');
    await submit('Give access');
    const s3 = awsSdk({ ...visit.endpoint, keys: await keysOf('eve') });
    const put = (Key: string) => s3.send(new PutObjectCommand({ Bucket, Key, Body: 'x' }));
    for (const key of ['a b/file', 'a/b/file']) await put(key);
    await expect(put('a/file')).rejects.toMatchObject({ name: 'AccessDenied' });
  });

  test('a group is made and emptied by keyboard alone', async () => {
    const { page } = visit;
    const reach = async (target: Locator, key = 'Enter'): Promise<void> => {
      await target.waitFor();
      for (let count = 0; (await target.and(page.locator(':focus')).count()) === 0; count++) {
        expect(count).toBeLessThan(80);
        await page.keyboard.press('Tab');
      }
      await page.keyboard.press(key);
    };
    await iam().createUser({ UserName: 'kim' });
    await visit.open('people/groups');
    await reach(button(page, 'New group'));
    await dialog().waitFor();
    await page.keyboard.type('typists');
    await reach(dialog().getByLabel('kim'), 'Space');
    await reach(button(dialog(), 'Create'));
    await card('Members').getByRole('link', { name: 'kim' }).waitFor();
    await inspect(visit, 'group');
    await reach(button(page, 'Write one'));
    await dialog().waitFor();
    await page.keyboard.type('own');
    await reach(page.getByLabel('Start from a template'), 'ArrowDown');
    await page.getByText('Replace BUCKET with a real name').waitFor();
    await reach(button(dialog(), 'Save'));
    await button(page, 'Edit own').waitFor();
    await reach(button(page, 'Remove kim'));
    await reach(button(dialog(), 'Remove'));
    await card('Members').and(page.locator(':focus')).getByText('None.').waitFor();
    await reach(button(page, 'Delete'));
    await page.getByText('It also removes 1 inline policy document.').waitFor();
    await page.keyboard.type('typists\n');
    await button(page, 'New group').waitFor();
    await expect(iam().getGroup({ GroupName: 'typists' })).rejects.toThrow('cannot be found');
  });

  test('a role and a provider are made and removed, and a person is locked out', async () => {
    const { page } = visit;
    await visit.open('people/roles');
    await page.getByText('No roles yet').waitFor();
    await button(page, 'New role').click();
    await dialog().getByLabel('Name').fill('backup');
    await page.getByLabel('Start from a template').selectOption({ index: 1 });
    await choose('AmazonS3FullAccess');
    const isAttaching = (body: string | null) => body?.includes('AttachRolePolicy') === true;
    await page.route('**/console/iam', (route) =>
      isAttaching(route.request().postData()) ? route.abort() : route.continue(),
    );
    await button(dialog(), 'Create').click();
    await page.getByText('Done: create role backup.').waitFor();
    await page.unrouteAll();
    // The role exists with the wider trust policy, so a narrower one must not seem to be saved.
    await page.getByLabel('Start from a template').selectOption('One user');
    await button(dialog(), 'Create').click();
    await page.getByText(/These steps are done, .*: create role backup\./).waitFor();
    await page.getByLabel('Start from a template').selectOption({ index: 1 });
    await submit('Create');
    await button(card('About'), 'Edit').click();
    await dialog().getByLabel('Description').fill(markup);
    await dialog().getByLabel('Longest session').selectOption('4 hours');
    await submit('Save');
    await button(card('Trust policy'), 'Edit').click();
    await page.getByLabel('Start from a template').selectOption({ index: 3 });
    await submit('Save');
    await card('Trust policy').getByText('AssumeRoleWithWebIdentity').waitFor();
    expect((await iam().getRole({ RoleName: 'backup' })).Role).toMatchObject({
      Description: markup,
      MaxSessionDuration: 14_400,
    });
    await inspect(visit, 'role');
    await iam().createInstanceProfile({ InstanceProfileName: 'host' });
    await iam().addRoleToInstanceProfile({ InstanceProfileName: 'host', RoleName: 'backup' });
    await button(page, 'Delete').click();
    await destroy('backup');
    await page.getByText('No roles yet').waitFor();

    await page.getByRole('link', { name: 'Sign-in' }).click();
    await button(card('Providers that roles can trust'), 'Add').click();
    await page.getByLabel('Issuer URL').fill('https://issuer.invalid');
    await dialog().getByLabel('Audiences').fill('s3d, <b>ci</b>');
    await submit('Add');
    await page.getByText('s3d, <b>ci</b>').waitFor();
    const person = `42:sso+${'a'.repeat(32)}`;
    await button(page, 'Lock out another').click();
    await dialog().getByLabel('User').fill(person);
    await submit('Lock out');
    await page.getByText('Locked out', { exact: true }).waitFor();
    expect(await post(`/users/${person}/admin`, { admin: true })).toBe(400);
    await inspect(visit, 'providers');
    await button(page, 'Enable').click();
    await submit('Enable');
    await card('People of providers').getByText('None.').waitFor();
    await button(page, 'Remove issuer.invalid').click();
    await destroy('issuer.invalid', 'Remove');
    expect((await iam().listOpenIDConnectProviders()).OpenIDConnectProviderList).toEqual([]);
  });

  test('an administrator is warned before giving up the right, and then has only what policies allow', async () => {
    const { page } = visit;
    await iam().createUser({ UserName: 'deputy' });
    const PolicyDocument = policy({
      Action: ['iam:*User', 'iam:*AccessKey*', 'iam:ListUser*', 'iam:ListAttached*', 'iam:Simulate*'],
      Resource: '*',
    });
    await iam().putUserPolicy({ UserName: 'deputy', PolicyName: 'some', PolicyDocument });
    const keys = await keysOf('deputy');
    await visit.open('people?name=deputy');
    await button(page, 'Make administrator').click();
    await submit('Make administrator');
    await visit.signInAs(keys);
    await visit.open('people?name=deputy');
    await button(page, 'Make ordinary user').click();
    await button(dialog(), 'Make ordinary user').click();
    await page.getByLabel('I know that this may lock me out').check();
    await submit('Make ordinary user');

    await visit.signInAs(keys);
    const draft = { kind: 'identity', document: '{}' };
    expect(await post('/account/policies/check', draft)).toBe(200);
    expect(await post('/account/policies/check', draft, { hasToken: false })).toBe(401);
    expect(await post('/users/deputy/admin', { admin: true })).toBe(401);
    await page.getByRole('link', { name: 'People' }).click();
    await page.getByRole('link', { name: 'deputy' }).click();
    await card('Password').getByText('Ask an administrator for iam:GetLoginProfile.').waitFor();
    await button(page, 'Edit some').waitFor();
    await inspect(visit, 'user-limited');
    await iam().createUser({ UserName: 'intern' });
    await visit.open('people?name=intern');
    await button(page, 'New key').click();
    await submit('Create');
    await page.getByText('shown only now').waitFor();
    await card('Access keys')
      .getByRole('button', { name: /^Disable / })
      .click();
    await submit('Disable');
    expect((await iam().listAccessKeys({ UserName: 'intern' })).AccessKeyMetadata).toMatchObject([
      { Status: 'Inactive' },
    ]);
    await page.getByRole('link', { name: 'Check access' }).last().click();
    await page.getByLabel('On what').fill('photos/cat.jpg');
    await button(page, 'Check').click();
    await page.getByText('No: no policy allows it.').waitFor();
    await page.getByRole('link', { name: 'Roles' }).click();
    await page.getByText('Ask an administrator for iam:ListRoles.').waitFor();
    await iam().attachUserPolicy({ UserName: 'deputy', PolicyArn: builtIn('IAMFullAccess') });
    await iam().attachUserPolicy({ UserName: 'intern', PolicyArn: builtIn('IAMReadOnlyAccess') });
    await visit.open('people?name=intern');
    await button(page, 'Delete').click();
    await page.getByText('It also removes 1 access key, 1 policy attachment.').waitFor();
    await destroy('intern');
    await expect(iam().getUser({ UserName: 'intern' })).rejects.toThrow('cannot be found');
    await page.context().clearCookies();
    for (const path of ['/account/policies/check', '/users/deputy/admin'])
      expect(await post(path, draft)).toBe(401);
  });
});
