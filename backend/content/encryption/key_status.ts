import { KeyNotFoundError, KeyServiceError } from './errors.ts';
import { isSameKey, type UsedKey } from './key_register.ts';
import type { MasterKeys } from './master_keys.ts';
import { problemsOf } from './vault_keys.ts';

/** Whether a key is the one that encrypts new content. It is `unknown` if Vault doesn't name its newest version. */
type Standing = 'current' | 'old' | 'unknown';

/** The master keys of a store, as one gateway sees them. */
export interface KeyStatus {
  /** ID of the master key for new content. */
  readonly active: string;
  /** The keys that content may need, and the replaced ones that a gateway could still encrypt with. */
  readonly keys: readonly (UsedKey & { readonly standing: Standing })[];
  readonly problems: readonly string[];
}

/** Reads the register, and asks Vault anew: somebody who has just rotated a key must not hear that all is done. */
export async function readKeyStatus(keys: MasterKeys): Promise<KeyStatus> {
  for (const name of keys.ring.vaultKeys) keys.transit?.forgetLatest(name);
  const vault = await keys.checkVault();
  const records = await keys.readRegister();
  const replaced = records.replaced();
  const standingOf = async (key: UsedKey): Promise<Standing> => {
    if (replaced.some((old) => old.use === key.use && isSameKey(old, key))) return 'old';
    try {
      return isSameKey(await keys.successorOf(key), key) ? 'current' : 'old';
    } catch (error) {
      if (error instanceof KeyNotFoundError || error instanceof KeyServiceError) return 'unknown';
      throw error;
    }
  };
  const listed: KeyStatus['keys'][number][] = [];
  // Each ID has both uses in the history. One that it never had would only confuse.
  const unused = replaced.filter(
    ({ value, use, id }) => value === undefined && (use === 'rest' || keys.mayBeNamed(id)),
  );
  for (const key of [...records.needed, ...unused]) listed.push({ ...key, standing: await standingOf(key) });
  return { active: keys.ring.active.id, keys: listed, problems: [...keys.problems, ...problemsOf(vault)] };
}
