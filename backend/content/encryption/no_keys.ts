import type { GlobalState } from '../../state/global_state.ts';
import { builtInKeyId, wrongClusterSecret } from './built_in_key.ts';
import { KeyringError } from './errors.ts';
import { KeyRegister } from './key_register.ts';
import type { Keyring } from './keyring.ts';

/**
 * Checks that a gateway may run without configured keys. If the other gateways encrypt content, this one must not store new
 * content as plain text.
 * @throws KeyringError `lacks-key` when the store uses keys
 */
export async function checkNoKeysNeeded(options: {
  readonly state: GlobalState;
  readonly randomBytes: (length: number) => Uint8Array;
  /** Keyring with nothing but the built-in key, if there is one. */
  readonly ring: Keyring | undefined;
}): Promise<void> {
  const records = await new KeyRegister(options).read();
  const needed = records.needed.filter((key) => options.ring?.has(key) !== true);
  if (needed.length === 0) return;
  if (needed.some(({ id }) => id === builtInKeyId)) throw wrongClusterSecret();
  const ids = [...new Set(needed.map(({ id }) => `'${id}'`))].join(', ');
  throw new KeyringError(
    'lacks-key',
    'encryption',
    `no keys are configured, and stored content needs ${ids}; give the key file of the other gateways as ` +
      `encryption.key_file (at_rest = false ends the encryption of new content). For 's3d server', set MINIO_KMS_SECRET_KEY as before`,
  );
}
