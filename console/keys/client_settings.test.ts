import { expect, test } from 'vitest';
import { settingsOf } from './client_settings.ts';

const connection = {
  ...{ endpoint: 'https://s3.example', region: 'r', accessKeyId: 'S3DKEY', secretAccessKey: 'a+b/c' },
  ...{ needsAuthority: false, bucket: 'b', prefix: 'p/', access: 'write' as const },
} as const;

test('each client names the CA only if it is needed', () => {
  for (const needsAuthority of [true, false]) {
    for (const { text } of settingsOf({ ...connection, needsAuthority }))
      expect(text?.includes('s3d-ca.pem')).toBe(needsAuthority);
  }
});

test('a prefix with a key of the terminal, which would end the quotes when pasted, gets no shell commands', () => {
  const working = settingsOf({ ...connection, prefix: 'a\u0003b/' }).filter(({ text }) => text !== undefined);
  expect(working.map(({ client }) => client)).toEqual(['boto3']);
});

test.each(['a//b/', '../', 'a/./'])('clients that would clean the prefix %s get no settings', (prefix) => {
  const working = settingsOf({ ...connection, prefix }).filter(({ text }) => text !== undefined);
  expect(working.map(({ client }) => client)).toEqual(['aws-cli', 'boto3']);
});
