/** Checks that the rows and tokens in testdata/0.4.0.json still open. Never regenerate that fixture; add one for a new format. */
import { readFileSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { evaluateAccess } from '../auth/policy/access.ts';
import { Passwords } from './login/passwords.ts';
import { memoryDirectory } from './testing/memory_directory.ts';

const frozen = JSON.parse(readFileSync(new URL('testdata/0.4.0.json', import.meta.url), 'utf8')) as {
  nowMs: number;
  rows: Record<string, string>;
  credentials: Record<string, { accessKeyId: string; secretAccessKey: string; token?: string }>;
};
const accountId = '111111111111';
/** Each is named after the part of an identity that allows or forbids reading it. */
const buckets = ['granted', 'group', 'managed', 'tagged', 'role', 'denied', 'fenced'];
const { state, directory, credentials } = memoryDirectory({ clock: () => frozen.nowMs });

beforeAll(async () => {
  for (const [key, value] of Object.entries(frozen.rows))
    await state.set('users', Buffer.from(key), Buffer.from(value, 'base64'));
});

test.each([
  ['key', ['granted', 'group', 'managed', 'tagged']],
  ['limitedKey', ['group']],
  ['plainKey', ['granted']],
  ['lastingKey', ['group', 'managed', 'denied']],
  ['keyToken', ['group', 'managed']],
  ['plainKeyToken', ['granted']],
  ['passwordToken', ['granted', 'group', 'managed', 'tagged']],
  ['personToken', ['group', 'managed', 'denied']],
  ['roleToken', ['managed', 'tagged', 'role']],
])('%s has its secret, and reads only %j', async (name, readable) => {
  const { accessKeyId, secretAccessKey, token } = frozen.credentials[name]!;
  const credential = await credentials.find(accessKeyId, token);
  expect(credential).toMatchObject({ secretAccessKey, accountId, admin: false });
  const request = { credential, action: 's3:GetObject', resourceAccount: accountId, values: () => undefined };
  const canRead = (bucket: string): boolean =>
    evaluateAccess({ ...request, resource: `arn:aws:s3:::${bucket}/object` }).decision === 'allowed';
  expect(buckets.filter(canRead)).toEqual(readable);
});

test.each(['disabledKey', 'keyOfDisabledUser'])('%s is known, but refused', async (name) => {
  const { accessKeyId } = frozen.credentials[name]!;
  expect(await directory.keyHolder(accessKeyId)).toMatchObject({ key: { accessKeyId } });
  expect(await credentials.find(accessKeyId)).toBeUndefined();
});

test('the password, and the indexes of members and attachments, are read', async () => {
  const { loginProfile } = await directory.get({ kind: 'user', accountId, name: 'ann' });
  expect(await new Passwords().verify('password of ann', loginProfile?.hash)).toBe(true);
  const uses = [{ group: 'staff' }, { attached: `arn:aws:iam::${accountId}:policy/shared` }];
  const holders = uses.map((use) => Array.fromAsync(directory.holders(accountId, use), ({ name }) => name));
  expect(await Promise.all(holders)).toEqual([['ann'], ['reader', 'ann']]);
});
