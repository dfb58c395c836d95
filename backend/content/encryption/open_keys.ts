import type { Logger } from '../../../base/logger.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { builtInKey } from './built_in_key.ts';
import { Keyring } from './keyring.ts';
import { MasterKeys } from './master_keys.ts';
import { checkNoKeysNeeded } from './no_keys.ts';

export interface KeySources {
  /** Reads the keyring. Called again for each reload. Absent: no keys are configured. */
  readonly readKeyring?: () => Promise<Keyring>;
  /** Secret from which the built-in key is derived. Without a keyring, that key serves clients that ask for encryption. */
  readonly clusterSecret?: Uint8Array;
}

/**
 * Opens the master keys, if there are any. Nothing may be written before `verify` has succeeded.
 * @throws KeyringError
 */
export async function openKeys(
  { readKeyring, clusterSecret }: KeySources,
  ports: {
    readonly state: GlobalState;
    readonly logger: Logger;
    readonly randomBytes: (length: number) => Uint8Array;
    readonly requireFormat: (version: 9) => Promise<void>;
  },
): Promise<{ readonly keys: MasterKeys | undefined; readonly verify: () => Promise<void> }> {
  const builtIn = clusterSecret === undefined ? undefined : builtInKey(clusterSecret);
  if (readKeyring !== undefined) {
    const read = builtIn === undefined ? readKeyring : async () => (await readKeyring()).withBuiltIn(builtIn);
    const keys = await MasterKeys.open({ ...ports, read });
    return { keys, verify: () => keys.verify() };
  }
  // The built-in key is never recorded as the newest one. A gateway that lacks its key file would retire the real key.
  const ring = builtIn === undefined ? undefined : Keyring.ofBuiltIn(builtIn);
  const keys = ring === undefined ? undefined : await MasterKeys.open({ ...ports, read: async () => ring });
  return { keys, verify: () => checkNoKeysNeeded({ ...ports, ring }) };
}
