import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parseDeclaration } from './declaration.ts';
import { readDeclaration } from './file.ts';

const secret = 'a-long-private-secret';

/** Reads the file `main` in a folder with these files. Only `open` may be read by everybody. */
async function read(files: Readonly<Record<string, string | Buffer>>): Promise<object> {
  const folder = await mkdtemp(join(tmpdir(), 's3d-apply-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const [name, content] of Object.entries(files))
    await writeFile(join(folder, name), content, { mode: name === 'open' ? 0o644 : 0o600 });
  return readDeclaration(join(folder, 'main'), { KEY_ID: 'ann-1' });
}

test.each([
  ['UTF-8', (text: string) => text],
  ['a byte-order mark and CRLF', (text: string) => `\ufeff${text.replaceAll('\n', '\r\n')}`],
  ['UTF-16', (text: string) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le')],
])('documents and secrets are read from files in %s', async (_, save) => {
  const main = `[buckets.photos]
cors = { file = "cors.json" }
[[users.ann.keys]]
access_key_id_env = "KEY_ID"
secret_access_key_file = "secret"
expires = 2030-01-31
`;
  const files = { main: save(main), 'cors.json': save('{"CORSRules": []}\n'), secret: save(`${secret}\n`) };
  expect(await read(files)).toEqual({
    buckets: { photos: { cors: { CORSRules: [] } } },
    users: { ann: { keys: [{ access_key_id: 'ann-1', secret_access_key: secret, expires: '2030-01-31' }] } },
  });
});

const key = '[[users.ann.keys]]\naccess_key_id = "ann-1"\n';

test.each([
  [`${key}secret_access_key = ${secret}`, /^line 3, column 21: /],
  [`{"users": {"ann": ${secret}}}`, /^not valid JSON in line 1, column \d+: expected a/],
  ['{"users": {}, "users": {}}', /'users' is there twice/],
  [`${key}secret_access_key_env = "${secret}"`, /^users.ann.keys\[0\].secret_access_key_env: .* not set/],
  [`${key}secret_access_key_file = "${secret}"`, /secret_access_key_file: the file can't be read \(ENOENT\)/],
  [`${key}secret_access_key_file = "open"`, /everybody may read/],
  [`${key}secret_access_key = "${secret}"\nsecret_access_key_env = "A"`, /expected only one of/],
  [`${key}secret_access_key = "${secret}\u00a0"`, /secret_access_key: the secret has a no-break space/],
  [`${key}secret_access_key = "minioadmin"`, /everybody knows/],
  [
    `${key}secret_access_key = "${secret}"\n${key}secret_access_key = "${secret}"`,
    /keys\[1\].access_key_id: this is the same as/,
  ],
  [key, /secret_access_key: the key is missing/],
  ['[1.5]', /^1: unknown key/],
  ['[users.ann]\n[users.Ann]', /^users.Ann: this is the same as users.ann/],
  ['[users.ann]\ngroup = ["staff"]', /^users.ann.group: unknown key; did you mean 'groups'/],
  [
    '[users.ann]\npolicy = { bucket = "b", prefx = "a", access = "read" }',
    /^users.ann.policy.prefx: .*'prefix'/,
  ],
  ['[users.ann]\npolicy = "ann.json"', /^users.ann.policy: .*write \{ file = "PATH" \}/],
  ['[users.ann]\npolicy = { file = "gone.json" }', /^users.ann.policy: .*gone.json: the file can't be read/],
  ['# A failed export.', /^the file declares nothing/],
  ['[roles.ci]', /^roles.ci.trust_policy: /],
  ['[buckets.Photos]', /^buckets.Photos: expected a name of 3 to 63/],
  [
    Array.from({ length: 201 }, (_, n) => `[buckets.bucket-${n}]`).join('\n'),
    /^buckets: expected at most 200/,
  ],
])('mistake %# is refused with its place and without the secret', async (main, message) => {
  const outcome = await read({ main, open: secret })
    .then(parseDeclaration)
    .catch((error: unknown) => error);
  expect(outcome).toMatchObject({
    name: 'DeclarationError',
    message: expect.stringMatching(message) as unknown,
  });
  expect((outcome as Error).message).not.toContain(secret);
});

test('a gateway takes neither files nor variables from a caller', () => {
  const keys = [{ access_key_id: 'ann-1', secret_access_key: secret, secret_access_key_env: 'HOME' }];
  expect(() => parseDeclaration({ users: { ann: { keys, policy: { file: 'a.json' } } } })).toThrow(
    /policy: .*reads no files.*secret_access_key_env: unknown key/s,
  );
});

test.each(['2024.10', '2024.0', '1_000', '1e3', '0x10', '+1', '2024-10-01T08:00:00', '2024-10-01 08:00:00Z'])(
  'the text %s stays as it was written without quotes',
  async (written) => {
    const main = `[[buckets.100.lifecycle.Rules]] # it's "2.50
ID = """a "b" = 1.0, \\""""
Filter.Prefix = ${written}
Expiration = { Days = 1_000 }
[users.ann.policy.Statement.Condition]
StringLike = { "s3:prefix" = [7, ${written}] }
NumericLessThan = { "s3:TlsVersion" = 1.20 }`;
    const rule = { ID: 'a "b" = 1.0, "', Filter: { Prefix: written }, Expiration: { Days: 1000 } };
    const Condition = {
      StringLike: { 's3:prefix': [7, written] },
      NumericLessThan: { 's3:TlsVersion': 1.2 },
    };
    expect(await read({ main })).toEqual({
      buckets: { 100: { lifecycle: { Rules: [rule] } } },
      users: { ann: { policy: { Statement: { Condition } } } },
    });
  },
);

test('so does a text in a JSON file', async () => {
  const files = { main: 'buckets.b.lifecycle.file = "rules"', rules: '{"Prefix":2024.10,"Days":7.0}' };
  expect(await read(files)).toEqual({ buckets: { b: { lifecycle: { Prefix: '2024.10', Days: 7 } } } });
});
