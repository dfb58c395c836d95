/** Stores that releases before 0.17.0 have sealed under what they made of a password's file. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { makeSecretFiles, openSecrets, sealFor, type Secrets } from '../../../provision/volumes/secrets.ts';
import { prepareStore } from '../../../provision/volumes/start.ts';
import { storeFileOf } from '../../../provision/volumes/store.ts';
import { readSettings, type ServerSettings } from './settings.ts';

const folder = mkdtempSync(join(tmpdir(), 's3d-root-key-'));
afterAll(() => rmSync(folder, { recursive: true }));
const file = join(folder, 'file');
const password = 'пароль'.repeat(2);
const inCp1251 = Buffer.from('efe0f0eeebfc'.repeat(2), 'hex');

function read(content: Buffer | string, env: object = { MINIO_ROOT_PASSWORD_FILE: file }): ServerSettings {
  writeFileSync(file, content);
  return readSettings({
    args: [join(folder, 'data')],
    env: { MINIO_ROOT_USER: 'ann', ...env },
    text: () => undefined,
  });
}

async function sealedEarlier(content: Buffer | string): Promise<Secrets> {
  const secrets = await sealFor(await makeSecretFiles(), {
    user: 'ann',
    password: content.toString().trim(),
  });
  return { ...secrets, seal: { ...secrets.seal, isDecoded: undefined } };
}

function open({ passwords }: ServerSettings, ...disks: Secrets[]): Promise<Secrets> {
  const files = disks.map((secrets, position) =>
    storeFileOf({ position }, { secrets, count: disks.length, isFounded: true }),
  );
  return openSecrets(files, passwords);
}

test('a store opens by an unreadable file until that is saved as UTF-8, and then never again', async () => {
  const old = await sealedEarlier(inCp1251);
  expect(read(inCp1251).passwords).toMatchObject({ isWellKnown: true, allowsWellKnown: { inPublic: false } });
  expect(await open(read(inCp1251), old)).toMatchObject({ files: old.files, isResealed: false });
  const mended = await open(read(password), old);
  expect(mended).toMatchObject({ files: old.files, root: { password }, isResealed: true });
  // After a crash, only some disks have the new seal.
  expect((await open(read(password), old, mended)).seal).toEqual(mended.seal);
  await expect(open(read(inCp1251), old, mended)).rejects.toThrow('line 1 is not UTF-8');
});

test('a file in UTF-16 seals the store again', async () => {
  const bytes = Buffer.from(`\uFEFF${password} \r\n\r\n`, 'utf16le');
  expect(await open(read(bytes), await sealedEarlier(bytes))).toMatchObject({
    root: { password },
    isResealed: true,
  });
});

test('the password in a file with CR line ends replaces that of the environment', async () => {
  const env = { MINIO_CONFIG_ENV_FILE: file, MINIO_ROOT_PASSWORD: 'of the environment' };
  const settings = read(`# keys\rMINIO_ROOT_PASSWORD=${password}\r`, env);
  expect(await open(settings, await sealedEarlier(env.MINIO_ROOT_PASSWORD))).toMatchObject({
    root: { password },
    isResealed: true,
  });
});

test.each([inCp1251, inCp1251.toString(), Buffer.from(password, 'utf16le')])(
  'no new store gets garbled password %#',
  async (content) => {
    await expect(prepareStore(read(content), { say: () => undefined })).rejects.toThrow(
      /^MINIO_ROOT_PASSWORD_FILE: .*as UTF-8$/,
    );
  },
);
