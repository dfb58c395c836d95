import { expect, test } from 'vitest';
import { builtInKeyId } from '../../backend/content/encryption/built_in_key.ts';
import { encryption } from './encryption.ts';

test.each([
  ['a key of the file', 'keys.toml', [{ id: builtInKeyId }, { id: 'default' }], true],
  ['no key yet', 'keys.toml', [], false],
  ['the key from the cluster secret', 'keys.toml', [{ id: builtInKeyId }], false],
  ['a key in Vault', 'keys.toml', [{ id: 'default', vaultKey: 's3d' }], false],
  ['a key of key_command', '', [{ id: 'default' }], false],
])('whether health asks for a copy of the key file if content needs %s', async (...row) => {
  const [, file, needed, asks] = row;
  const gateway = {
    worker: {},
    context: { config: { encryption: { key_file: file } } },
    engine: { protection: { keys: { needed: async () => needed } } },
  };
  const notes = await encryption.suggestions!(gateway as never)();
  expect(notes.map(({ problem }) => problem)).toEqual(
    asks ? [expect.stringContaining('without the keys in keys.toml')] : [],
  );
});
