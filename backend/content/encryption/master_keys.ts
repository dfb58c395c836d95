import type { Logger } from '../../../base/logger.ts';
import type { Condition } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { builtInKeyId, wrongClusterSecret } from './built_in_key.ts';
import { KeyringError, KeyRetiredError } from './errors.ts';
import {
  isSameKey,
  KeyRecords,
  KeyRegister,
  rowKey,
  type KeyRow,
  type KeyUse,
  type UsedKey,
} from './key_register.ts';
import type { Keyring, KeyName } from './keyring.ts';

interface MasterKeysOptions {
  /** Reads the keyring from the configured source. */
  readonly read: () => Promise<Keyring>;
  readonly state: GlobalState;
  readonly logger: Logger;
  readonly randomBytes: (length: number) => Uint8Array;
}

/** Keyring in use, which is checked against the store's register of keys. */
export class MasterKeys {
  readonly #options: MasterKeysOptions;
  readonly #register: KeyRegister;
  /** Cached values of register rows, by row key in hexadecimal digits. */
  readonly #known = new Map<string, Uint8Array>();
  #ring: Keyring;
  #records = new KeyRecords([], []);
  #problems: readonly string[] = [];

  private constructor(options: MasterKeysOptions, ring: Keyring) {
    this.#options = options;
    this.#register = new KeyRegister(options);
    this.#ring = ring;
  }

  /**
   * Reads the keyring without checking it. Nothing may be encrypted before `verify` has succeeded.
   * @throws KeyringError
   */
  static async open(options: MasterKeysOptions): Promise<MasterKeys> {
    return new MasterKeys(options, await options.read());
  }

  get ring(): Keyring {
    return this.#ring;
  }

  /**
   * Known problems of the keyring, one line each, that keep this gateway from encrypting or decrypting some content.
   */
  get problems(): readonly string[] {
    return this.#problems;
  }

  /**
   * Checks that the keyring has all keys that stored content needs, and records the keys that are now in use.
   * @throws KeyringError `wrong-key` or `lacks-key` when content needs a key that is missing
   */
  async verify(): Promise<void> {
    await this.#switchTo(this.#ring);
  }

  /**
   * Reads the keyring again. An invalid one changes nothing.
   * @throws KeyringError
   */
  async reload(): Promise<void> {
    const ring = await this.#options.read();
    const records = await this.#register.read();
    const retired = currentKeys(ring).find((key) => records.isRetired(key));
    if (retired !== undefined) {
      throw new KeyringError('retired-key', ring.source, retiredMessage(retired.id));
    }
    await this.#switchTo(ring);
    this.#options.logger.info({ source: ring.source, active: ring.active.id }, 'keyring reloaded');
  }

  /**
   * Returns whether clients may name the key for SSE-KMS. If the key file doesn't say, they can name all keys except
   * those that are or were used for encryption at rest. They can name these too if SSE-KMS content already uses them.
   */
  mayBeNamed(id: string): boolean {
    const marked = this.#ring.isForKms(id);
    if (marked !== undefined) return marked;
    const atRest = this.#ring.active.id === id || this.#records.wasActive(id);
    return !atRest || this.#records.needed.some((key) => key.use === 'kms' && key.id === id);
  }

  /**
   * Refuses a key that is known to be retired, before any content is received.
   * @throws KeyRetiredError
   */
  checkUsable(name: UsedKey): void {
    if (this.#records.isRetired(name)) throw new KeyRetiredError(name.id);
  }

  /**
   * Returns the condition that the key isn't being retired, for a batch that references content encrypted with it.
   * Registers the key first if it isn't registered or is about to be retired.
   * @param options.fresh whether to read the register instead of the cache, because the last condition failed
   * @throws KeyRetiredError
   */
  async inUse(name: KeyName, options: { readonly use: KeyUse; readonly fresh: boolean }): Promise<Condition> {
    const used = { ...nameOf(name), use: options.use };
    const key = rowKey(used);
    const place = Buffer.from(key).toString('hex');
    const known = options.fresh ? undefined : this.#known.get(place);
    const value = known ?? (await this.#use(used));
    this.#known.set(place, value);
    return { table: 'state', key, equals: value };
  }

  /** Returns every key that may be needed to decrypt something. */
  async needed(): Promise<readonly UsedKey[]> {
    return (await this.#readRegister()).needed;
  }

  /**
   * Returns the master keys that newer ones have replaced. Data keys that are still encrypted with them must be
   * re-encrypted. Undefined if another gateway must do that, because the keyring of this one is outdated or incomplete.
   */
  async replaced(): Promise<readonly KeyRow[] | undefined> {
    let records = await this.#readRegister();
    const current = currentKeys(this.#ring);
    if (this.#problems.length === 0 && records.extended(current) !== undefined) {
      // The metadata was restored from a backup that is older than these keys.
      records = await this.#register.activate(current);
    }
    const replaced = records.replaced();
    if (replaced.length === 0) return replaced;
    if (this.#problems.length > 0) return undefined;
    const outdated = current.find((key) => {
      const newest = records.newest(key);
      return newest !== undefined && !isSameKey(newest, key);
    });
    if (outdated === undefined) return replaced;
    this.#options.logger.warn(
      {
        key: outdated.id,
        use: outdated.use,
        newest: records.newest(outdated)?.id,
        source: this.#ring.source,
      },
      'another gateway uses a newer encryption key; this gateway leaves the rotation to it',
    );
    return undefined;
  }

  /**
   * Starts to retire a master key. Returns the row to pass to `retire`, or undefined if another process changed it
   * first.
   */
  mark(key: KeyRow): Promise<KeyRow | undefined> {
    return this.#register.mark(key);
  }

  /** Retires a master key if its row is unchanged since `mark`. Returns whether the key is retired. */
  retire(key: KeyRow): Promise<boolean> {
    return this.#register.retire(key);
  }

  async #use(name: UsedKey): Promise<Uint8Array> {
    try {
      return await this.#register.use(name);
    } catch (error) {
      if (error instanceof KeyRetiredError) await this.#readRegister();
      throw error;
    }
  }

  /** Reads the register and updates the known problems of the keyring. */
  async #readRegister(): Promise<KeyRecords> {
    const records = await this.#register.read();
    this.#updateProblems(records);
    return records;
  }

  #updateProblems(records: KeyRecords): void {
    this.#records = records;
    const problems = problemsOf(this.#ring, records);
    if (problems.join('\n') === this.#problems.join('\n')) return;
    this.#problems = problems;
    for (const problem of problems) this.#options.logger.error({}, problem);
  }

  /** Switches to a keyring if it has all keys that stored content needs. */
  async #switchTo(ring: Keyring): Promise<void> {
    const missing = missingKeys(ring, await this.#register.read())[0];
    if (missing !== undefined) throw missing;
    const records = await this.#register.activate(currentKeys(ring));
    this.#ring = ring;
    this.#updateProblems(records);
  }
}

/**
 * Returns the master keys for new content: one for encryption at rest and SSE-S3, and one for each key ID for SSE-KMS.
 */
function currentKeys(ring: Keyring): UsedKey[] {
  return [
    { ...nameOf(ring.active), use: 'rest' },
    ...ring.currentKeys.map((key) => ({ ...nameOf(key), use: 'kms' as const })),
  ];
}

function problemsOf(ring: Keyring, records: KeyRecords): string[] {
  const retired = currentKeys(ring).filter((key) => records.isRetired(key));
  return [
    ...missingKeys(ring, records).map(({ message }) => message),
    ...retired.map(({ id }) => `${ring.source}: ${retiredMessage(id)}`),
  ];
}

function missingKeys(ring: Keyring, records: KeyRecords): KeyringError[] {
  return records.needed
    .filter((key) => !ring.has(key))
    .map((key) => {
      if (key.id === builtInKeyId) return wrongClusterSecret();
      const fingerprint = Buffer.from(key.fingerprint).toString('hex');
      const otherId = ring.idOf(key.fingerprint);
      if (otherId !== undefined) {
        return new KeyringError(
          'lacks-key',
          ring.source,
          `lacks the key '${key.id}', which stored content needs; it is there as '${otherId}': call it '${key.id}'`,
        );
      }
      return ring.current(key.id) === undefined
        ? new KeyringError(
            'lacks-key',
            ring.source,
            `lacks the key '${key.id}' (fingerprint ${fingerprint}), which stored content needs; put it back`,
          )
        : new KeyringError(
            'wrong-key',
            ring.source,
            `has another key '${key.id}' than the one that stored content needs (fingerprint ${fingerprint}); ` +
              `put that one back, as its key or among its previous ones`,
          );
    });
}

function retiredMessage(id: string): string {
  return (
    `encrypts under the key '${id}', which is retired: such writes are refused; ` +
    `put the key file of today in its place and send SIGHUP`
  );
}

/** Returns only the ID and the fingerprint of a key, without the key itself. */
function nameOf({ id, fingerprint }: KeyName): KeyName {
  return { id, fingerprint };
}
