import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { KeyNotFoundError, KeyringError } from './errors.ts';
import { readKeyring } from './key_source.ts';
import { Keyring } from './keyring.ts';
import { fingerprintOf } from './wrapping.ts';

const one = Buffer.alloc(32, 1);
const two = Buffer.alloc(32, 2);
const three = Buffer.alloc(32, 3);

describe('a key file that names Vault', () => {
  const keys = 'active = "a"\n[[keys]]\nid = "a"\nkey = "vault:a"\n';
  const table = '[vault]\naddress = "https://vault.example.com"\ntoken_file = "/token"\n';

  it.each([
    ['need the table [vault]', keys],
    ['keys[0].key is no key', keys.replace('vault:a', 'vault:../sys') + table],
    ['every account uses the active key', `${keys}accounts = ["1"]\n${table}`],
    ['accounts must be a list', `${keys}accounts = [1]\n${table}`],
    ['must begin with https://', keys + table.replace('https', 'http')],
    ['vault.address must be a URL', keys + table.replace('//', '//user:sesame@')],
    ['vault.token_file must be an absolute path', keys + table.replace('/token', 'sesame')],
    ['vault.token is unknown', `${keys}${table}token = "sesame"`],
    ['vault.token_file is unknown', `${keys}${table}auth = "approle"`],
    ['vault.mount must be a path', `${keys}${table}mount = "../sys"`],
    ['vault.cache_ttl must be', `${keys}${table}cache_ttl = "2h"`],
    ['vault.cache_keys must be', `${keys}${table}cache_keys = 0`],
  ])('is refused: %s', (message, text) => {
    expect(() => Keyring.parse(text, 'keys')).toThrow(message);
    expect(() => Keyring.parse(text, 'keys')).not.toThrow('sesame');
  });
});

describe('the text of a key file', () => {
  it.each([one.toString('hex'), one.toString('base64'), `\n${one.toString('base64')}\n`])(
    'may be a key alone: %j',
    (text) => {
      const ring = Keyring.parse(text, 'k');
      expect(ring.active).toMatchObject({ id: 'default', material: new Uint8Array(one) });
      expect(ring.kmsDefault).toBeUndefined();
    },
  );

  it('may name keys, with what they were before', () => {
    const ring = Keyring.parse(
      `active = "b"\nkms_default = "a"\n[[keys]]\nid = "a"\nkey = "${one.toString('hex')}"\n` +
        `[[keys]]\nid = "b"\nkey = "${two.toString('base64')}"\nprevious = ["${three.toString('base64')}"]\n`,
      'k',
    );
    expect(ring.active).toMatchObject({ id: 'b', material: new Uint8Array(two) });
    expect(ring.kmsDefault?.id).toBe('a');
    const before = { id: 'b', fingerprint: fingerprintOf(three) };
    expect(ring.find(before).material).toEqual(new Uint8Array(three));
    expect(ring.isCurrent(before)).toBe(false);
    expect(ring.isCurrent(ring.active)).toBe(true);
    expect(ring.current('c')).toBeUndefined();
  });

  it('may mark the keys that clients may name', () => {
    const keys = (kms: string): string =>
      `active = "a"\nkms_default = "d"\n[[keys]]\nid = "a"\nkey = "${one.toString('hex')}"\n` +
      `[[keys]]\nid = "b"\nkey = "${two.toString('hex')}"\n${kms}\n[[keys]]\nid = "d"\nkey = "${three.toString('hex')}"\n`;
    const marked = Keyring.parse(keys('kms = true'), 'k');
    expect(['a', 'b', 'd'].map((id) => marked.isForKms(id))).toEqual([false, true, true]);
    const unmarked = Keyring.parse(keys(''), 'k');
    expect(['a', 'b', 'd'].map((id) => unmarked.isForKms(id))).toEqual([undefined, undefined, true]);
    expect(Keyring.parse(one.toString('hex'), 'k').isForKms('default')).toBeUndefined();
  });

  it('tells a key that is missing from another key of its name', () => {
    const ring = Keyring.parse(one.toString('hex'), 'k');
    const gone = { id: '2025', fingerprint: fingerprintOf(two) };
    const other = { id: 'default', fingerprint: fingerprintOf(two) };
    expect(() => ring.find(gone)).toThrow(KeyNotFoundError);
    expect(() => ring.find(gone)).toThrow("the key '2025' (fingerprint");
    expect(() => ring.find(other)).toThrow("the key 'default' of k is not the one that was used");
  });

  const key = `key = "${one.toString('hex')}"`;
  it.each([
    ['', 'there must be [[keys]]'],
    ['c2hvcnQ=', 'holds neither a key nor valid TOML'],
    [one.toString('hex').slice(1), 'holds neither a key nor valid TOML'],
    ['active = "a"', 'there must be [[keys]]'],
    [`active = "b"\n[[keys]]\nid = "a"\n${key}`, 'active must name one of the [[keys]]'],
    [`[[keys]]\nid = "a"\n${key}`, 'active must name one of the [[keys]]'],
    [`active = "a"\nkms_default = "b"\n[[keys]]\nid = "a"\n${key}`, 'kms_default must name one of the'],
    [`active = "a"\n[[keys]]\nid = "a"\nkey = "secret!"`, 'keys[0].key is no key'],
    [`active = "a"\n[[keys]]\nid = "a"`, 'keys[0].key is no key'],
    [`active = "a"\n[[keys]]\nid = "a b"\n${key}`, 'keys[0].id must be a name'],
    [`active = "a"\n[[keys]]\nid = "a"\n${key}\n[[keys]]\nid = "a"\n${key}`, "'a' is given twice"],
    [`active = "a"\n[[keys]]\nid = "a"\n${key}\nprevious = ["x"]`, 'keys[0].previous[0] is no key'],
    [
      `active = "a"\n[[keys]]\nid = "a"\n${key}\nprevious = ["${one.toString('hex')}"]`,
      'keys[0] has the same key twice',
    ],
    [`active = "a"\n[[keys]]\nid = "a"\n${key}\nkms = "yes"`, 'keys[0].kms must be true or false'],
    [
      `active = "a"\nkms_default = "a"\n[[keys]]\nid = "a"\n${key}\nkms = false`,
      "kms_default names 'a', which has kms = false",
    ],
    [`activ = "a"\n[[keys]]\nid = "a"\n${key}`, 'activ: unknown key; the keys here are active'],
  ])('is refused where it is wrong: %j', (text, message) => {
    const read = (): Keyring => Keyring.parse(text, 'the file');
    expect(read).toThrow(KeyringError);
    expect(read).toThrow(`the file: `);
    expect(read).toThrow(message);
  });

  it('is never repeated by an error', () => {
    const secret = one.toString('hex').slice(0, 60);
    for (const text of [
      secret,
      `active = ${secret}`,
      `active = "a"\n[[keys]]\nid = "a"\nkey = "${secret}"`,
    ]) {
      let message = '';
      try {
        Keyring.parse(text, 'k');
      } catch (error) {
        message = inspect(error);
      }
      expect(message).not.toBe('');
      expect(message).not.toContain(secret.slice(0, 8));
    }
  });
});

it('names a pasted character that makes a key file invalid', () => {
  expect(() => Keyring.parse('active =\u00a0"a"', 'keys')).toThrow('line 1 has a no-break space');
});

describe('where keys come from', () => {
  let directory: string;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 's3d-keys-'));
  });
  afterEach(async () => {
    await rm(directory, { recursive: true });
  });

  it('a file that only its owner can read', async () => {
    const file = join(directory, 'key');
    await writeFile(file, `${one.toString('base64')}\n`, { mode: 0o600 });
    expect((await readKeyring({ file })).active.material).toEqual(new Uint8Array(one));
    for (const mode of [0o604, 0o602, 0o601, 0o640, 0o644, 0o666]) {
      await chmod(file, mode);
      const refused = await readKeyring({ file }).catch((error: unknown) => error);
      expect(refused).toMatchObject({ name: 'KeyringError', problem: 'exposed' });
      expect(String(refused)).toContain(`chmod 600 ${file}`);
    }
  });

  it.each([
    ['a Secret of Kubernetes', 0o440, 1],
    ["root's file in /etc/s3d", 0o640, 1],
    ['a read-only file of the same user', 0o440, 0],
  ])('a file that its group can read: %s', async (_name, mode, otherUser) => {
    const file = join(directory, 'key');
    await writeFile(file, one.toString('base64'));
    const user = vi.spyOn(process, 'geteuid').mockReturnValue(process.geteuid!() + otherUser);
    onTestFinished(() => user.mockRestore());
    await chmod(file, mode);
    expect((await readKeyring({ file })).active.material).toEqual(new Uint8Array(one));
    for (const more of [0o020, 0o004]) {
      await chmod(file, mode | more);
      await expect(readKeyring({ file })).rejects.toThrow(otherUser ? '&& chmod 640' : 'chmod 600');
    }
  });

  it.each([
    ['\uFEFFKEY\r\n', 'utf16le'],
    ['\uFEFFactive = "a"\n[[keys]]\nid = "a"\nkey = "KEY"\n', 'utf16le'],
    ['# Schlüssel\nactive = "a"\n[[keys]]\nid = "a"\nkey = "KEY"\n', 'latin1'],
  ] as const)('a file or a command with %j in %s', async (text, encoding) => {
    const file = join(directory, 'key');
    await writeFile(file, text.replace('KEY', one.toString('base64')), { encoding, mode: 0o600 });
    for (const source of [{ file }, { command: ['cat', file] as const }])
      expect((await readKeyring(source)).active.material).toEqual(new Uint8Array(one));
  });

  it('says what is wrong with a file that it cannot use', async () => {
    await expect(readKeyring({ file: join(directory, 'none') })).rejects.toMatchObject({
      problem: 'missing',
    });
    await expect(readKeyring({ file: directory })).rejects.toMatchObject({ name: 'KeyringError' });
  });

  it('a program that prints them', async () => {
    const ring = await readKeyring({ command: ['printf', '%s\\n', two.toString('hex')] });
    expect(ring.active.material).toEqual(new Uint8Array(two));
    expect(ring.source).toBe("key_command 'printf'");
  });

  it('says what became of a program that failed', async () => {
    const failed = readKeyring({ command: ['sh', '-c', 'echo no vault >&2; exit 3'] });
    await expect(failed).rejects.toThrow("key_command 'sh': failed with exit code 3: no vault");
    await expect(readKeyring({ command: [join(directory, 'none')] })).rejects.toThrow(
      "can't be run (ENOENT)",
    );
    await expect(readKeyring({ command: ['true'] })).rejects.toMatchObject({ problem: 'malformed' });
  });
});
