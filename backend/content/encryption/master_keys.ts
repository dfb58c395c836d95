import { given } from '../../../base/given.ts';
import type { Logger } from '../../../base/logger.ts';
import { systemClock } from '../../../base/time/clock.ts';
import type { Condition } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { builtInKeyId, wrongClusterSecret } from './built_in_key.ts';
import { KeyNotFoundError, KeyRefusedError, KeyringError, KeyRetiredError } from './errors.ts';
import {
  isSameKey,
  KeyRecords,
  KeyRegister,
  rowKey,
  type KeyRow,
  type KeyUse,
  type UsedKey,
} from './key_register.ts';
import { isEntryOf, isInVault, type Keyring, type KeyName, type RingEntry, type RingKey } from './keyring.ts';
import type { Transit } from './transit/transit.ts';
import { VaultKeys, type VaultState, type VaultVersion } from './vault_keys.ts';

const closeDelayMs = 30_000;

/** Key that can wrap data keys. */
export type MasterKey = RingKey | VaultVersion;

interface MasterKeysOptions {
  /** Reads the keyring from the configured source. */
  readonly read: () => Promise<Keyring>;
  readonly state: GlobalState;
  readonly logger: Logger;
  readonly randomBytes: (length: number) => Uint8Array;
  readonly requireFormat: (version: 9) => Promise<void>;
}

/** Keyring in use, which is checked against the store's register of keys. */
export class MasterKeys {
  readonly #options: MasterKeysOptions;
  readonly #register: KeyRegister;
  /** Cached values of register rows, by row key in hexadecimal digits. */
  readonly #known = new Map<string, Uint8Array>();
  /** Clients of Vault from before a reload, each with the function that cancels its timer. */
  readonly #closing = new Map<Transit, () => void>();
  #ring: Keyring;
  #vault: VaultKeys | undefined;
  #records = new KeyRecords([], []);
  #problems: readonly string[] = [];

  private constructor(options: MasterKeysOptions, ring: Keyring) {
    this.#options = options;
    this.#register = new KeyRegister(options);
    this.#ring = ring;
    this.#vault = this.#vaultOf(ring);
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

  /** Undefined if the key file names no Vault. */
  get transit(): Transit | undefined {
    return this.#vault?.transit;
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
   * Returns the key with which an entry of the keyring encrypts now. For one in Vault, that is its newest version.
   * @throws KeyServiceError, KeyRefusedError
   */
  async current(entry: RingEntry, use: KeyUse): Promise<MasterKey> {
    if (!isInVault(entry)) return entry;
    if (this.#vault === undefined) throw new KeyNotFoundError(`the key '${entry.id}' is not in the keyring`);
    return this.#vault.current(entry, use);
  }

  /**
   * Returns the key under which a data key belongs that is now under a key with this ID and use.
   * @throws KeyNotFoundError, KeyServiceError
   */
  async successorOf({ id, use }: Pick<UsedKey, 'id' | 'use'>): Promise<MasterKey> {
    const entry = use === 'rest' ? this.#ring.active : this.#ring.current(id);
    if (entry === undefined) throw new KeyNotFoundError(`the key '${id}' is not in the keyring`);
    return this.current(entry, use);
  }

  /**
   * Asks Vault whether its keys can be used. Undefined if the key file names none. Such problems aren't among `problems`,
   * which take a gateway out of service: one revoked key would stop all gateways.
   */
  async checkVault(): Promise<VaultState | undefined> {
    const [ring, vault] = [this.#ring, this.#vault];
    if (vault === undefined || ring.vaultKeys.length === 0) return undefined;
    const current = currentEntries(ring).flatMap(({ entry, use }) =>
      isInVault(entry) ? { entry, use } : [],
    );
    return vault.check({ names: ring.vaultKeys, current, records: await this.readRegister() });
  }

  async close(): Promise<void> {
    for (const cancel of this.#closing.values()) cancel();
    await Promise.all([this.transit, ...this.#closing.keys()].map(async (transit) => transit?.close()));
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
  async inUse(
    master: MasterKey,
    options: { readonly use: KeyUse; readonly fresh: boolean },
  ): Promise<Condition> {
    const used = { ...nameOf(master), use: options.use };
    const key = rowKey(used);
    const place = Buffer.from(key).toString('hex');
    const known = options.fresh ? undefined : this.#known.get(place);
    const value = known ?? (await this.#use(used));
    this.#known.set(place, value);
    return { table: 'state', key, equals: value };
  }

  /** Returns every key that may be needed to decrypt something. */
  async needed(): Promise<readonly UsedKey[]> {
    return (await this.readRegister()).needed;
  }

  /**
   * Returns the master keys that newer ones have replaced. Data keys that are still encrypted with them must be
   * re-encrypted. Undefined if another gateway must do that, because the keyring of this one is outdated or incomplete.
   * @throws KeyServiceError
   */
  async replaced(): Promise<readonly KeyRow[] | undefined> {
    const current: UsedKey[] = [];
    const refused: CurrentEntry[] = [];
    for (const { entry, use } of currentEntries(this.#ring)) {
      try {
        current.push({ ...nameOf(await this.current(entry, use)), use });
      } catch (error) {
        // `checkVault` reports it. One revoked key must not stop the rotation of the others.
        if (!(error instanceof KeyRefusedError)) throw error;
        refused.push({ entry, use });
      }
    }
    let records = await this.readRegister();
    if (this.#problems.length === 0 && records.extended(current) !== undefined) {
      // The metadata was restored from a backup that is older than these keys.
      records = await this.#register.activate(current);
    }
    const replaced = records.replaced();
    const hasNowhereToGo = refused.some(({ entry, use }) =>
      [...replaced, ...records.needed.filter((key) => !isEntryOf(entry, key))].some(
        (key) => key.use === use && (use === 'rest' || key.id === entry.id),
      ),
    );
    if (hasNowhereToGo) return undefined;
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

  /** Reads the register and updates the known problems of the keyring. */
  async readRegister(): Promise<KeyRecords> {
    const records = await this.#register.read();
    this.#updateProblems(records);
    return records;
  }

  async #use(name: UsedKey): Promise<Uint8Array> {
    try {
      return await this.#register.use(name);
    } catch (error) {
      if (!(error instanceof KeyRetiredError)) throw error;
      if (name.vaultKey !== undefined) this.transit?.forgetLatest(name.vaultKey);
      await this.readRegister();
      throw error;
    }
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
    if (ring !== this.#ring) {
      // A reload logs in again and forgets all data keys.
      if (this.transit !== undefined) this.#closeLater(this.transit);
      this.#vault = this.#vaultOf(ring);
    }
    this.#ring = ring;
    this.#updateProblems(records);
  }

  /** Requests that are under way may still need several calls on the old connections. */
  #closeLater(transit: Transit): void {
    transit.retire();
    const close = (): void => {
      this.#closing.delete(transit);
      transit.close().catch((error: unknown) => {
        this.#options.logger.warn({ err: error }, 'could not close the connections to Vault');
      });
    };
    this.#closing.set(transit, systemClock.after(closeDelayMs, close));
  }

  #vaultOf({ vault: settings }: Keyring): VaultKeys | undefined {
    return settings && new VaultKeys({ ...this.#options, settings, register: this.#register });
  }
}

interface CurrentEntry {
  readonly entry: RingEntry;
  readonly use: KeyUse;
}

/**
 * Returns the master keys for new content: one for encryption at rest and SSE-S3, and one for each key ID for SSE-KMS.
 */
function currentEntries(ring: Keyring): CurrentEntry[] {
  return [
    { entry: ring.active, use: 'rest' },
    ...ring.currentKeys.map((entry) => ({ entry, use: 'kms' as const })),
  ];
}

/** Returns those of them that are in the key file itself. A gateway starts and reloads without asking Vault. */
function currentKeys(ring: Keyring): UsedKey[] {
  return currentEntries(ring).flatMap(({ entry, use }) =>
    isInVault(entry) ? [] : { ...nameOf(entry), use },
  );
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
      if (key.vaultKey !== undefined) {
        return new KeyringError(
          'lacks-key',
          ring.source,
          `lacks "vault:${key.vaultKey}" as the key '${key.id}', which stored content needs; put it back, as its key or among its previous ones`,
        );
      }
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

/** Returns what identifies a key, without the key itself. */
function nameOf({
  id,
  fingerprint,
  vaultKey,
  probe,
}: KeyName & Pick<UsedKey, 'probe'>): Omit<UsedKey, 'use'> {
  return { id, fingerprint, ...given({ vaultKey, probe }) };
}
