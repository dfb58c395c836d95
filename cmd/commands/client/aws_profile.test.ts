import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readProfile } from './aws_profile.ts';

const textWith = (secret: string): string => `[default]\r\n# Jürgen\r\naws_secret_access_key = ${secret}\r\n`;

async function secretOf(bytes: Buffer): Promise<string | undefined> {
  const home = await mkdtemp(join(tmpdir(), 's3d-profile-'));
  onTestFinished(() => rm(home, { recursive: true }));
  const file = join(home, 'credentials');
  await writeFile(file, bytes);
  return (await readProfile('default', { HOME: home, AWS_SHARED_CREDENTIALS_FILE: file })).get(
    'aws_secret_access_key',
  );
}

test('a profile is read from UTF-16, and beside a comment in Windows-1252', async () => {
  expect(await secretOf(Buffer.from(`\uFEFF${textWith('sécret')}`, 'utf16le'))).toBe('sécret');
  expect(await secretOf(Buffer.from(textWith('secret'), 'latin1'))).toBe('secret');
});

test('a secret in Windows-1252 is refused', async () => {
  await expect(secretOf(Buffer.from(textWith('sécret'), 'latin1'))).rejects.toThrow(
    'credentials: aws_secret_access_key is not UTF-8; save the file as UTF-8',
  );
});
