import { rememberLast } from '../base/remember_last.ts';
import type { Bucket } from './requests/buckets.ts';

/** The bucket setting `unversioned`, which is stored as JSON: keys that get no new versions although versioning is enabled. */
export interface UnversionedKeys {
  /** In these, `*` stands for any bytes, and `?` for one. */
  readonly prefixes: readonly string[];
  /** Whether keys that end with a slash are among them. */
  readonly folders: boolean;
}

const parse = rememberLast((text: string) => JSON.parse(text) as UnversionedKeys);
const [anyBytes, anyByte] = Buffer.from('*?');

/** Returns the exclusions that are in effect. Locks and paired sites need every version, however the settings came together. */
export function unversionedKeysOf({ settings }: Pick<Bucket, 'settings'>): UnversionedKeys | undefined {
  const text = settings.get('unversioned');
  if (text === undefined || settings.has('object-lock') || settings.has('site')) return undefined;
  const keys = parse(text);
  // A migration can suspend versioning and leave this setting. With that state, only `folders` is valid.
  return settings.get('versioning') === 'Enabled' ? keys : { ...keys, prefixes: [] };
}

export function isUnversioned(keys: UnversionedKeys | undefined, key: string): boolean {
  if (keys === undefined) return false;
  if (keys.folders && key.endsWith('/')) return true;
  const bytes = Buffer.from(key);
  return keys.prefixes.some((prefix) => beginsWith(bytes, Buffer.from(prefix)));
}

/** Goes back only to the last `*`. A regular expression could take exponential time. */
function beginsWith(key: Uint8Array, pattern: Uint8Array): boolean {
  let [at, keyAt, afterStar, keyAtStar] = [0, 0, 0, 0];
  while (at < pattern.length) {
    if (pattern[at] === anyBytes) {
      afterStar = ++at;
      keyAtStar = keyAt;
    } else if (keyAt === key.length) return false;
    else if (pattern[at] === anyByte || pattern[at] === key[keyAt]) {
      at++;
      keyAt++;
    } else if (afterStar === 0) return false;
    else {
      at = afterStar;
      keyAt = ++keyAtStar;
    }
  }
  return true;
}
