import { parse, TomlError } from 'smol-toml';
import { isTable } from '../../../base/text/declaration_problems.ts';
import { pastedInLine } from '../../../base/text/pasted_characters.ts';
import { toHex } from '../../../s3db/key_bytes.ts';
import { KeyNotFoundError, KeyringError } from './errors.ts';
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

export type KeyName = Pick<RingKey, 'id' | 'fingerprint'>;

/** ID of the key in a file that contains nothing but one key. */
const loneKeyId = 'default';
const maxKeys = 1000;
const idPattern = /^[A-Za-z0-9][A-Za-z0-9._:/@+=-]{0,255}$/;
const shape = 'give 32 bytes as 64 hexadecimal digits or as base64';

/**
 * Master keys, which encrypt ("wrap") the data keys of content. Each ID has one current key for new content. Its
 * previous keys only decrypt, until key rotation has re-encrypted everything.
 */
export class Keyring {
  /** Where the keys were read from, for messages. */
  readonly source: string;
  /** Master key for requests that name no key: encryption at rest and SSE-S3. */
  readonly active: RingKey;
  /** Master key for SSE-KMS requests that name no key. If absent, clients must name one. */
  readonly kmsDefault: RingKey | undefined;
  readonly #keys: ReadonlyMap<string, readonly RingKey[]>;
  /** Setting `kms` of the keys that have one, by key ID: whether clients may name the key for SSE-KMS. */
  readonly #kms: ReadonlyMap<string, boolean>;
  /** Key from the cluster secret. Beside configured keys it only decrypts, and clients can never name it. */
  readonly #builtIn: RingKey | undefined;

  private constructor(
    source: string,
    keys: ReadonlyMap<string, readonly RingKey[]>,
    chosen: {
      readonly active: RingKey;
      readonly kmsDefault: RingKey | undefined;
      readonly kms: ReadonlyMap<string, boolean>;
      readonly builtIn?: RingKey;
    },
  ) {
    this.source = source;
    this.#keys = keys;
    this.active = chosen.active;
    this.kmsDefault = chosen.kmsDefault;
    this.#kms = chosen.kms;
    this.#builtIn = chosen.builtIn;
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
    const { active, kmsDefault } = this;
    return new Keyring(this.source, this.#keys, { active, kmsDefault, kms: this.#kms, builtIn });
  }

  /**
   * Parses a key file: a single key, or TOML with `active`, `[[keys]]` (`id`, `key`, `previous` and `kms`) and
   * `kms_default`.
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
    refuseUnknown(table, ['active', 'kms_default', 'keys'], { source, where: '' });
    const keys = readKeys(table['keys'], source);
    const active = chosen(table, { name: 'active', keys, source });
    if (active === undefined) throw malformed(source, 'active must name one of the [[keys]]');
    const kms = readMarks(table['keys'], source);
    const kmsDefault = chosen(table, { name: 'kms_default', keys, source });
    if (kmsDefault !== undefined && kms.get(kmsDefault.id) === false) {
      throw malformed(source, `kms_default names '${kmsDefault.id}', which has kms = false`);
    }
    return new Keyring(source, keys, { active, kmsDefault, kms });
  }

  /** Current key of each ID. */
  get currentKeys(): readonly RingKey[] {
    return [...this.#keys.values()].flatMap(([current]) => current ?? []);
  }

  /**
   * Returns whether clients may name the key for SSE-KMS. If the file sets `kms` for any key, clients may only name the
   * keys with `kms = true` and the default. Undefined if the file doesn't use `kms`.
   */
  isForKms(id: string): boolean | undefined {
    if (id === this.kmsDefault?.id) return true;
    return this.#kms.size === 0 ? undefined : this.#kms.get(id) === true;
  }

  /** Returns the current key with this ID. */
  current(id: string): RingKey | undefined {
    return this.#keys.get(id)?.[0];
  }

  /**
   * Returns the key with this ID and this fingerprint.
   * @throws KeyNotFoundError; its message tells whether the key is missing or a different key has the same ID
   */
  find(name: KeyName): RingKey {
    const keys = this.#withId(name.id);
    const found = keys.find((key) => Buffer.compare(key.fingerprint, name.fingerprint) === 0);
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
    return [...this.#keys.values()].flat().find((key) => Buffer.compare(key.fingerprint, fingerprint) === 0)
      ?.id;
  }

  has(name: KeyName): boolean {
    return this.#withId(name.id).some((key) => Buffer.compare(key.fingerprint, name.fingerprint) === 0);
  }

  #withId(id: string): readonly RingKey[] {
    return id === this.#builtIn?.id ? [this.#builtIn] : (this.#keys.get(id) ?? []);
  }

  /** Returns whether new content may be encrypted with the key. */
  isCurrent(name: KeyName): boolean {
    const current = this.current(name.id);
    return current !== undefined && Buffer.compare(current.fingerprint, name.fingerprint) === 0;
  }
}

function readKeys(value: unknown, source: string): ReadonlyMap<string, readonly RingKey[]> {
  if (!Array.isArray(value) || value.length === 0) throw malformed(source, 'there must be [[keys]]');
  if (value.length > maxKeys) throw malformed(source, `there may be at most ${maxKeys} [[keys]]`);
  const keys = new Map<string, readonly RingKey[]>();
  for (const [i, entry] of (value as readonly unknown[]).entries()) {
    const where = `keys[${i}]`;
    if (!isTable(entry)) throw malformed(source, `${where} must be a table`);
    refuseUnknown(entry, ['id', 'key', 'previous', 'kms'], { source, where: `${where}.` });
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

function readMaterials(
  entry: Readonly<Record<string, unknown>>,
  at: { readonly id: string; readonly where: string; readonly source: string },
): readonly RingKey[] {
  const previous = entry['previous'] ?? [];
  if (!Array.isArray(previous)) throw malformed(at.source, `${at.where}.previous must be a list of keys`);
  const all = [entry['key'], ...(previous as readonly unknown[])].map((value, i) => {
    const material = typeof value === 'string' ? parseKey(value) : undefined;
    if (material !== undefined) return ringKey(at.id, material);
    throw malformed(at.source, `${at.where}.${i === 0 ? 'key' : `previous[${i - 1}]`} is no key; ${shape}`);
  });
  if (new Set(all.map((key) => toHex(key.fingerprint))).size < all.length) {
    throw malformed(at.source, `${at.where} has the same key twice`);
  }
  return all;
}

function chosen(
  table: Readonly<Record<string, unknown>>,
  options: {
    readonly name: string;
    readonly keys: ReadonlyMap<string, readonly RingKey[]>;
    readonly source: string;
  },
): RingKey | undefined {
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
