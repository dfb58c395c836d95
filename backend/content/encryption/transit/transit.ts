import { hash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import type { Logger } from '../../../../base/logger.ts';
import { KeyRefusedError, KeyServiceError } from '../errors.ts';
import { keyBytes, type WrapPurpose } from '../wrapping.ts';
import { fieldsOf, type Fields } from './connection.ts';
import { VaultSession, type EndingToken } from './session.ts';
import type { VaultSettings } from './settings.ts';
import { encodeWrapped, versionOf } from './wrapped_key.ts';

const longestRefreshMs = 10_000;
/** Time for which a failure is reused, so that clients that retry don't flood Vault and its audit log. */
const failureMs = 1000;
const fingerprintBytes = 8;
const contextLabel = Buffer.from('s3d key wrap v1\0');
const probeContext = Buffer.from('s3d probe v1').toString('base64');

/** A version of a transit key, known by a ciphertext that only this version can decrypt. */
export interface ProbedKey {
  /** Name of the key in Vault. */
  readonly vaultKey: string;
  /** Ciphertext of random bytes that protect nothing. */
  readonly probe: string;
}

/** The newest version of a transit key. */
export interface LatestKey extends ProbedKey {
  readonly fingerprint: Uint8Array;
  /** The key's `min_decryption_version`. */
  readonly oldestVersion: number;
}

interface Kept<Value> {
  readonly value: Promise<Value>;
  untilMs: number;
}

/**
 * Vault's transit engine, which holds master keys and never gives them out. Each method throws KeyServiceError if Vault
 * can't be used, and KeyRefusedError if it refuses the key. Neither says anything about the stored content.
 */
export class Transit {
  /** Interval at which new versions of keys are looked for. */
  readonly refreshMs: number;
  readonly #settings: VaultSettings;
  readonly #session: VaultSession;
  readonly #dataKeys: LRUCache<string, Kept<Uint8Array>>;
  readonly #sweeping: NodeJS.Timeout;
  readonly #latest = new Map<string, Kept<LatestKey> & { readonly known: { key?: LatestKey | undefined } }>();
  /** For each probe, the call that is under way, and the one that begins after it. */
  readonly #confirming = new Map<string, { readonly running: Promise<void>; next?: Promise<void> }>();

  constructor(settings: VaultSettings, logger: Logger) {
    this.#settings = settings;
    this.refreshMs = Math.min(settings.cacheTtlMs, longestRefreshMs);
    this.#session = new VaultSession(settings, logger);
    this.#dataKeys = new LRUCache({ maxSize: settings.cacheKeys, sizeCalculation: () => 1 });
    // Keys that nobody asks for again must leave the memory too.
    this.#sweeping = setInterval(() => this.#sweep(), settings.cacheTtlMs).unref();
  }

  get endingToken(): EndingToken | undefined {
    return this.#session.ending;
  }

  /** Returns the newest version of a key, as it was at most `refreshMs` ago. It could then encrypt and decrypt. */
  latest(vaultKey: string): Promise<LatestKey> {
    const kept = this.#latest.get(vaultKey);
    if (kept !== undefined && performance.now() < kept.untilMs) return kept.value;
    const known = kept?.known ?? {};
    const read = async (): Promise<LatestKey> => (known.key = await this.#readLatest(vaultKey, known.key));
    const entry = Object.assign(keep(read, this.refreshMs), { known });
    this.#latest.set(vaultKey, entry);
    return entry.value;
  }

  /** Makes the next call of `latest` ask Vault. */
  forgetLatest(vaultKey: string): void {
    const kept = this.#latest.get(vaultKey);
    if (kept !== undefined) kept.untilMs = 0;
  }

  /** Asks Vault whether the version is still the newest. */
  async isLatest({ vaultKey, probe }: ProbedKey): Promise<boolean> {
    return (await this.#call('keys', vaultKey))['latest_version'] === versionOf(probe);
  }

  /** Returns a new data key, and its wrapped form. Call `confirm` before the latter is stored. */
  async newDataKey(
    key: ProbedKey,
    purpose: WrapPurpose,
  ): Promise<{ readonly dataKey: Uint8Array; readonly wrapped: Uint8Array }> {
    const data = await this.#callVersion('datakey/plaintext', key, {
      context: contextOf(purpose),
      bits: 256,
    });
    return { dataKey: dataKeyIn(data), wrapped: wrappedIn(data, key) };
  }

  /** Wraps a data key. Call `confirm` before the result is stored. */
  async wrap(
    key: ProbedKey,
    of: { readonly dataKey: Uint8Array; readonly purpose: WrapPurpose },
  ): Promise<Uint8Array> {
    const data = await this.#callVersion('encrypt', key, {
      context: contextOf(of.purpose),
      plaintext: Buffer.from(of.dataKey).toString('base64'),
      // Vault would create a missing key in this call. An invalid type prevents that, so a deleted key stays deleted.
      type: 'none',
    });
    return wrappedIn(data, key);
  }

  /** Returns a data key. The lifetime of a cached one counts from the moment before Vault was asked. */
  unwrap(
    { vaultKey, ciphertext }: { readonly vaultKey: string; readonly ciphertext: string },
    purpose: WrapPurpose,
  ): Promise<Uint8Array> {
    const context = contextOf(purpose);
    const name = `${context}${vaultKey}:${ciphertext}`;
    const kept = this.#dataKeys.get(name);
    if (kept !== undefined && performance.now() < kept.untilMs) return kept.value;
    const decrypt = async (): Promise<Uint8Array> =>
      dataKeyIn(await this.#call('decrypt', vaultKey, { ciphertext, context }));
    const entry = keep(decrypt, this.#settings.cacheTtlMs);
    this.#dataKeys.set(name, entry);
    return entry.value;
  }

  /**
   * Checks that Vault still has this very key and decrypts with it, in a call that begins after this one. A name and a
   * version prove nothing: a key that was deleted and made again has the same ones.
   */
  confirm(key: ProbedKey): Promise<void> {
    const calls = this.#confirming.get(key.probe);
    if (calls !== undefined) {
      const again = (): Promise<void> => this.confirm(key);
      return (calls.next ??= calls.running.then(again, again));
    }
    const running = this.#open(key)
      .catch((error: unknown) => this.#rethrow(key, error))
      .finally(() => this.#confirming.delete(key.probe));
    this.#confirming.set(key.probe, { running });
    return running;
  }

  /** Returns whether the version that has this number now is the one that made the probe. */
  async decrypts(key: ProbedKey): Promise<boolean> {
    try {
      await this.#open(key);
      return true;
    } catch (error) {
      if (error instanceof KeyRefusedError && error.status === 400) return false;
      throw error;
    }
  }

  /** Returns an HMAC of the bytes under this version of the key. */
  async digest(key: ProbedKey, bytes: Uint8Array): Promise<Uint8Array> {
    const { hmac } = await this.#callVersion('hmac', key, { input: Buffer.from(bytes).toString('base64') });
    const digest = Buffer.from(textOf(hmac).split(':')[2] ?? '', 'base64');
    return digest.length === keyBytes ? new Uint8Array(digest) : refuseAnswer();
  }

  /** Prepares for another client to take over. Calls still work. */
  retire(): void {
    this.#session.retire();
  }

  close(): Promise<void> {
    clearInterval(this.#sweeping);
    this.#dataKeys.clear();
    return this.#session.close();
  }

  async #readLatest(vaultKey: string, known: LatestKey | undefined): Promise<LatestKey> {
    const {
      derived,
      latest_version: version,
      min_decryption_version: oldest,
    } = await this.#call('keys', vaultKey);
    if (typeof version !== 'number' || typeof oldest !== 'number') return refuseAnswer();
    // Any other key ignores the context without a word.
    if (derived !== true) throw new KeyRefusedError(vaultKey, 'it was not created with derived=true');
    if (known !== undefined && versionOf(known.probe) === version && (await this.decrypts(known)))
      return { ...known, oldestVersion: oldest };
    const made = await this.#call('datakey/plaintext', vaultKey, {
      context: probeContext,
      key_version: version,
    });
    const key = { vaultKey, probe: textOf(made['ciphertext']) };
    if (versionOf(key.probe) !== version) return refuseAnswer();
    const digest = await this.digest(key, Buffer.from('s3d key fingerprint v1'));
    // This comes last, so it also shows that the probe and the fingerprint are of one key.
    await this.#open(key);
    return { ...key, fingerprint: digest.slice(0, fingerprintBytes), oldestVersion: oldest };
  }

  async #open({ vaultKey, probe }: ProbedKey): Promise<void> {
    dataKeyIn(await this.#call('decrypt', vaultKey, { ciphertext: probe, context: probeContext }));
  }

  #callVersion(operation: string, key: ProbedKey, body: Fields): Promise<Fields> {
    return this.#call(operation, key.vaultKey, { ...body, key_version: versionOf(key.probe) }).catch(
      (error: unknown) => this.#rethrow(key, error),
    );
  }

  /** A refusal may mean that the key has changed. */
  #rethrow({ vaultKey, probe }: ProbedKey, error: unknown): never {
    const isKnown = this.#latest.get(vaultKey)?.known.key?.probe === probe;
    if (error instanceof KeyRefusedError && isKnown) this.forgetLatest(vaultKey);
    throw error;
  }

  async #call(operation: string, vaultKey: string, body?: Fields): Promise<Fields> {
    const answer = await this.#session.call(`${this.#settings.mount}/${operation}/${vaultKey}`, body);
    const { status, complaint } = answer;
    if (status === 200) return fieldsOf(answer.body['data']);
    if (![400, 403, 404].includes(status)) throw new KeyServiceError(`Vault can't be used: ${complaint}`);
    const reason = status === 404 ? `there is no such key: ${complaint}` : `${operation}: ${complaint}`;
    throw new KeyRefusedError(vaultKey, reason, status);
  }

  #sweep(): void {
    const nowMs = performance.now();
    const expired = [...this.#dataKeys.entries()].filter(([, { untilMs }]) => untilMs <= nowMs);
    for (const [name] of expired) this.#dataKeys.delete(name);
  }
}

function keep<Value>(read: () => Promise<Value>, ms: number): Kept<Value> {
  const untilMs = performance.now() + ms;
  const kept = { untilMs, value: read() };
  // Those who asked get the error.
  kept.value.catch(() => {
    kept.untilMs = performance.now() + failureMs;
  });
  return kept;
}

/** Returns the context from which Vault derives the key for one data key. Content IDs all have the same length. */
function contextOf({ contentId, context }: WrapPurpose): string {
  return hash('sha256', Buffer.concat([contextLabel, contentId, context]), 'base64');
}

function dataKeyIn({ plaintext }: Fields): Uint8Array {
  const key = Buffer.from(textOf(plaintext), 'base64');
  return key.length === keyBytes ? new Uint8Array(key) : refuseAnswer();
}

function wrappedIn({ ciphertext }: Fields, { vaultKey, probe }: ProbedKey): Uint8Array {
  const text = textOf(ciphertext);
  // Both hold 32 bytes.
  const isLikeProbe = versionOf(text) === versionOf(probe) && text.length === probe.length;
  return isLikeProbe ? encodeWrapped(vaultKey, text) : refuseAnswer();
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : refuseAnswer();
}

function refuseAnswer(): never {
  throw new KeyServiceError("Vault can't be used: its answer is not one of a transit engine");
}
