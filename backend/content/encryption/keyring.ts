import { parse, TomlError } from 'smol-toml';
import { isTable } from '../../../base/text/declaration_problems.ts';
import { pastedInLine } from '../../../base/text/pasted_characters.ts';
import { toHex } from '../../../s3db/key_bytes.ts';
import { KeyNotFoundError, KeyringError } from './errors.ts';
import { parseVaultSettings, type VaultSettings } from './transit/settings.ts';
import { fingerprintOf, keyBytes } from './wrapping.ts';

/**
 * Master key with the ID that operators gave it, and a fingerprint that distinguishes it from other keys with this ID.
 */
export interface RingKey {
  readonly id: string;
  readonly fingerprint: Uint8Array;
  /** The key itself: 32 bytes. */
  readonly material: Uint8Array;
}

/** Master key that stays in Vault. Only Vault knows its versions, each of which has a fingerprint. */
export interface VaultEntry {
  readonly id: string;
  /** Name of the key in Vault's transit engine. */
  readonly vaultKey: string;
  readonly fingerprint?: undefined;
  readonly material?: undefined;
}

/** Key of the key file. */
export type RingEntry = RingKey | VaultEntry;

export interface KeyName extends Pick<RingKey, 'id' | 'fingerprint'> {
  /** Present if the key is a version of this key in Vault. */
  readonly vaultKey?: string | undefined;
}

interface Choices {
  readonly active: RingEntry;
  readonly kmsDefault: RingEntry | undefined;
  /** Setting `kms` of the keys that have one, by key ID: whether clients may name the key for SSE-KMS. */
  readonly kms: ReadonlyMap<string, boolean>;
  /** Setting `accounts` of the keys that have one, by key ID. */
  readonly accounts?: ReadonlyMap<string, ReadonlySet<string>>;
  readonly vault?: VaultSettings | undefined;
  readonly builtIn?: RingKey;
}

/** ID of the key in a file that contains nothing but one key. */
const loneKeyId = 'default';
const maxKeys = 1000;
const idPattern = /^[A-Za-z0-9][A-Za-z0-9._:/@+=-]{0,255}$/;
const vaultPattern = /^vault:(\w(?:[\w.-]{0,126}\w)?)$/;
const shape = 'give 32 bytes as 64 hexadecimal digits or as base64';

/**
 * Master keys, which encrypt ("wrap") the data keys of content. Each ID has one current key for new content. Its
 * previous keys only decrypt, until key rotation has re-encrypted everything.
 */
export class Keyring {
  /** Where the keys were read from, for messages. */
  readonly source: string;
  /** Master key for requests that name no key: encryption at rest and SSE-S3. */
  readonly active: RingEntry;
  /** Master key for SSE-KMS requests that name no key. If absent, clients must name one. */
  readonly kmsDefault: RingEntry | undefined;
  /** How to reach Vault, if the key file says so. */
  readonly vault: VaultSettings | undefined;
  readonly #keys: ReadonlyMap<string, readonly RingEntry[]>;
  readonly #chosen: Choices;

  private constructor(source: string, keys: ReadonlyMap<string, readonly RingEntry[]>, chosen: Choices) {
    this.source = source;
    this.#keys = keys;
    this.active = chosen.active;
    this.kmsDefault = chosen.kmsDefault;
    this.vault = chosen.vault;
    this.#chosen = chosen;
  }

  /** Returns the keyring of a store without configured keys. */
  static ofBuiltIn(builtIn: RingKey): Keyring {
    return new Keyring('this gateway, which has no key file', new Map(), {
      active: builtIn,
      kmsDefault: undefined,
      kms: new Map(),
      builtIn,
    });
  }

  /** Returns a keyring that also decrypts what was stored before keys were configured. */
  withBuiltIn(builtIn: RingKey): Keyring {
    return new Keyring(this.source, this.#keys, { ...this.#chosen, builtIn });
  }

  /**
   * Parses a key file: a single key, or TOML with `active`, `[[keys]]` (`id`, `key`, `previous`, `kms` and
   * `accounts`), `kms_default` and `[vault]`.
   * @throws KeyringError `malformed`; the message contains nothing of the text
   */
  static parse(text: string, source: string): Keyring {
    const lone = parseKey(text.trim());
    if (lone !== undefined) {
      const key = ringKey(loneKeyId, lone);
      const none = { kmsDefault: undefined, kms: new Map<string, boolean>() };
      return new Keyring(source, new Map([[loneKeyId, [key]]]), { active: key, ...none });
    }
    const table = parseTable(text, source);
    refuseUnknown(table, ['active', 'kms_default', 'keys', 'vault'], { source, where: '' });
    const keys = readKeys(table['keys'], source);
    const active = chosen(table, { name: 'active', keys, source });
    if (active === undefined) throw malformed(source, 'active must name one of the [[keys]]');
    const kms = readMarks(table['keys'], source);
    const kmsDefault = chosen(table, { name: 'kms_default', keys, source });
    if (kmsDefault !== undefined && kms.get(kmsDefault.id) === false) {
      throw malformed(source, `kms_default names '${kmsDefault.id}', which has kms = false`);
    }
    const accounts = readAccounts(table['keys'], source);
    if (accounts.has(active.id)) {
      throw malformed(
        source,
        `active names '${active.id}', which has accounts; every account uses the active key`,
      );
    }
    const vault = table['vault'] === undefined ? undefined : parseVaultSettings(table['vault'], source);
    const ring = new Keyring(source, keys, { active, kmsDefault, kms, accounts, vault });
    if (vault === undefined && ring.vaultKeys.length > 0)
      throw malformed(source, 'keys in Vault need the table [vault]');
    return ring;
  }

  /** Names of all keys in Vault, current and previous ones. */
  get vaultKeys(): readonly string[] {
    return [
      ...new Set([...this.#keys.values()].flat().flatMap((key) => (isInVault(key) ? key.vaultKey : []))),
    ];
  }

  /** Returns whether the account may store content under the key. */
  allows(id: string, accountId: string): boolean {
    return this.#chosen.accounts?.get(id)?.has(accountId) ?? true;
  }

  /** Current key of each ID. */
  get currentKeys(): readonly RingEntry[] {
    return [...this.#keys.values()].flatMap(([current]) => current ?? []);
  }

  /**
   * Returns whether clients may name the key for SSE-KMS. If the file sets `kms` for any key, clients may only name the
   * keys with `kms = true` and the default. Undefined if the file doesn't use `kms`.
   */
  isForKms(id: string): boolean | undefined {
    if (id === this.kmsDefault?.id) return true;
    const { kms } = this.#chosen;
    return kms.size === 0 ? undefined : kms.get(id) === true;
  }

  /** Returns the current key with this ID. */
  current(id: string): RingEntry | undefined {
    return this.#keys.get(id)?.[0];
  }

  /**
   * Returns the key with this ID and this fingerprint.
   * @throws KeyNotFoundError; its message tells whether the key is missing or a different key has the same ID
   */
  find(name: KeyName): RingKey {
    const keys = this.#withId(name.id);
    const found = keys.find((key) => hasFingerprint(key, name.fingerprint));
    if (found !== undefined) return found;
    const shown = `'${name.id}' (fingerprint ${toHex(name.fingerprint)})`;
    throw new KeyNotFoundError(
      keys.length === 0
        ? `the key ${shown} is not in ${this.source}`
        : `the key '${name.id}' of ${this.source} is not the one that was used, ${shown}`,
    );
  }

  /** Returns the ID of the key with this fingerprint, if the keyring has it. */
  idOf(fingerprint: Uint8Array): string | undefined {
    return [...this.#keys.values()].flat().find((key) => hasFingerprint(key, fingerprint))?.id;
  }

  /** Returns whether the keyring has the key. For one in Vault, this says only that the key file names it. */
  has(name: KeyName): boolean {
    return this.#withId(name.id).some((key) => isEntryOf(key, name));
  }

  #withId(id: string): readonly RingEntry[] {
    // The key from the cluster secret only decrypts beside configured keys, and clients can never name it.
    const { builtIn } = this.#chosen;
    return id === builtIn?.id ? [builtIn] : (this.#keys.get(id) ?? []);
  }

  /** Returns whether new content may be encrypted with the key. */
  isCurrent(name: KeyName | RingEntry): boolean {
    const current = this.current(name.id);
    return (
      current !== undefined && (name.fingerprint === undefined ? current === name : isEntryOf(current, name))
    );
  }
}

export function isInVault(entry: RingEntry): entry is VaultEntry {
  return entry.material === undefined;
}

/** Returns whether the entry stands for the key. One for Vault stands for all versions. */
export function isEntryOf(entry: RingEntry, name: KeyName): boolean {
  if (entry.id !== name.id) return false;
  return isInVault(entry) ? entry.vaultKey === name.vaultKey : hasFingerprint(entry, name.fingerprint);
}

function hasFingerprint(entry: RingEntry, fingerprint: Uint8Array): entry is RingKey {
  return !isInVault(entry) && Buffer.compare(entry.fingerprint, fingerprint) === 0;
}

function readKeys(value: unknown, source: string): ReadonlyMap<string, readonly RingEntry[]> {
  if (!Array.isArray(value) || value.length === 0) throw malformed(source, 'there must be [[keys]]');
  if (value.length > maxKeys) throw malformed(source, `there may be at most ${maxKeys} [[keys]]`);
  const keys = new Map<string, readonly RingEntry[]>();
  for (const [i, entry] of (value as readonly unknown[]).entries()) {
    const where = `keys[${i}]`;
    if (!isTable(entry)) throw malformed(source, `${where} must be a table`);
    refuseUnknown(entry, ['id', 'key', 'previous', 'kms', 'accounts'], { source, where: `${where}.` });
    const { id } = entry;
    if (typeof id !== 'string' || !idPattern.test(id)) {
      throw malformed(source, `${where}.id must be a name of letters, digits and ._:/@+=-`);
    }
    if (keys.has(id)) throw malformed(source, `${where}.id: '${id}' is given twice`);
    keys.set(id, readMaterials(entry, { id, where, source }));
  }
  return keys;
}

/** Returns the setting `kms` of all keys that have one, by key ID. */
function readMarks(value: unknown, source: string): ReadonlyMap<string, boolean> {
  const marks = new Map<string, boolean>();
  for (const [i, entry] of (value as readonly Readonly<Record<string, unknown>>[]).entries()) {
    const { id, kms } = entry;
    if (kms === undefined) continue;
    if (typeof kms !== 'boolean') throw malformed(source, `keys[${i}].kms must be true or false`);
    marks.set(String(id), kms);
  }
  return marks;
}

function readAccounts(value: unknown, source: string): ReadonlyMap<string, ReadonlySet<string>> {
  const limits = new Map<string, ReadonlySet<string>>();
  for (const [i, { id, accounts }] of (value as readonly Readonly<Record<string, unknown>>[]).entries()) {
    if (accounts === undefined) continue;
    if (!Array.isArray(accounts) || !accounts.every((account) => typeof account === 'string'))
      throw malformed(source, `keys[${i}].accounts must be a list of account IDs in quotes`);
    limits.set(String(id), new Set(accounts));
  }
  return limits;
}

function readMaterials(
  entry: Readonly<Record<string, unknown>>,
  at: { readonly id: string; readonly where: string; readonly source: string },
): readonly RingEntry[] {
  const previous = entry['previous'] ?? [];
  if (!Array.isArray(previous)) throw malformed(at.source, `${at.where}.previous must be a list of keys`);
  const all = [entry['key'], ...(previous as readonly unknown[])].map((value, i): RingEntry => {
    const vaultKey = typeof value === 'string' ? vaultPattern.exec(value)?.[1] : undefined;
    if (vaultKey !== undefined) return { id: at.id, vaultKey };
    const material = typeof value === 'string' ? parseKey(value) : undefined;
    if (material !== undefined) return ringKey(at.id, material);
    throw malformed(
      at.source,
      `${at.where}.${i === 0 ? 'key' : `previous[${i - 1}]`} is no key; ${shape}, or "vault:NAME"`,
    );
  });
  if (new Set(all.map((key) => (isInVault(key) ? key.vaultKey : toHex(key.fingerprint)))).size < all.length) {
    throw malformed(at.source, `${at.where} has the same key twice`);
  }
  return all;
}

function chosen(
  table: Readonly<Record<string, unknown>>,
  options: {
    readonly name: string;
    readonly keys: ReadonlyMap<string, readonly RingEntry[]>;
    readonly source: string;
  },
): RingEntry | undefined {
  const id = table[options.name];
  if (id === undefined) return undefined;
  const key = typeof id === 'string' ? options.keys.get(id)?.[0] : undefined;
  if (key === undefined) throw malformed(options.source, `${options.name} must name one of the [[keys]]`);
  return key;
}

function parseTable(text: string, source: string): Readonly<Record<string, unknown>> {
  try {
    return parse(text);
  } catch (error) {
    // Don't use the parser's message, because it would quote the line and so reveal a key.
    if (!(error instanceof TomlError)) throw error;
    throw malformed(
      source,
      `holds neither a key nor valid TOML (line ${error.line})${pastedInLine(text, error.line)}; ${shape}`,
    );
  }
}

/** Returns the 32 bytes of a key, or undefined if the text isn't one. */
function parseKey(text: string): Uint8Array | undefined {
  if (/^[0-9a-fA-F]{64}$/.test(text)) return new Uint8Array(Buffer.from(text, 'hex'));
  if (!/^[A-Za-z0-9+/]{43}=$/.test(text)) return undefined;
  const key = Buffer.from(text, 'base64');
  return key.length === keyBytes && key.toString('base64') === text ? new Uint8Array(key) : undefined;
}

function ringKey(id: string, material: Uint8Array): RingKey {
  return { id, material, fingerprint: fingerprintOf(material) };
}

function refuseUnknown(
  table: Readonly<Record<string, unknown>>,
  known: readonly string[],
  at: { readonly source: string; readonly where: string },
): void {
  for (const name of Object.keys(table)) {
    if (!known.includes(name)) {
      throw malformed(at.source, `${at.where}${name}: unknown key; the keys here are ${known.join(', ')}`);
    }
  }
}

function malformed(source: string, message: string): KeyringError {
  return new KeyringError('malformed', source, message);
}
