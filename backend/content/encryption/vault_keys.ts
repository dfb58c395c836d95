import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { given } from '../../../base/given.ts';
import type { Logger } from '../../../base/logger.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { toHex } from '../../../s3db/key_bytes.ts';
import { KeyRefusedError, KeyServiceError } from './errors.ts';
import type { KeyRecords, KeyRegister, KeyUse, UsedKey } from './key_register.ts';
import type { VaultEntry } from './keyring.ts';
import type { EndingToken } from './transit/session.ts';
import type { VaultSettings } from './transit/settings.ts';
import { Transit, type LatestKey, type ProbedKey } from './transit/transit.ts';
import { versionOf } from './transit/wrapped_key.ts';

const keysAtOnce = 4;

/** Version of a key in Vault, with the ID that the key file gives it. */
export interface VaultVersion extends ProbedKey {
  readonly id: string;
  readonly fingerprint: Uint8Array;
}

/** What keeps a gateway from using the keys in Vault. */
export interface VaultState {
  /** Why no key can be used. Absent if Vault answers. */
  readonly outage?: string;
  /** Present if there will be an outage unless somebody acts. */
  readonly endingToken?: EndingToken;
  /** The keys that Vault was asked about. `problem` says why some content under one can't be read or written. */
  readonly keys: readonly { readonly name: string; readonly problem?: string }[];
}

interface VaultKeysOptions {
  readonly settings: VaultSettings;
  readonly register: KeyRegister;
  readonly logger: Logger;
  readonly requireFormat: (version: 9) => Promise<void>;
}

/** Connects the keys in Vault with the register, in which each of their versions is a master key of its own. */
export class VaultKeys {
  readonly transit: Transit;
  readonly #options: VaultKeysOptions;
  /** By use and ID, the version that was last compared with the register. */
  readonly #admitted = new Map<string, { readonly version: string; readonly done: Promise<void> }>();

  constructor(options: VaultKeysOptions) {
    this.#options = options;
    this.transit = new Transit(options.settings, options.logger);
  }

  /**
   * Returns the version for new content, which is in the register's history from now on.
   * @throws KeyServiceError, KeyRefusedError; BackendError ServiceUnavailable while older processes run
   */
  async current({ id, vaultKey }: VaultEntry, use: KeyUse): Promise<VaultVersion> {
    const latest = await this.transit.latest(vaultKey);
    const key = { id, vaultKey, fingerprint: latest.fingerprint, probe: latest.probe };
    const [name, version] = [`${use} ${id}`, toHex(key.fingerprint)];
    let admitted = this.#admitted.get(name);
    if (admitted?.version !== version) {
      const done = this.#admit({ ...key, use }, latest).catch((error: unknown) => {
        this.#admitted.delete(name);
        throw error;
      });
      admitted = { version, done };
      this.#admitted.set(name, admitted);
    }
    await admitted.done;
    return key;
  }

  /**
   * Asks Vault about these keys, and about each version of them that content needs.
   * @param keys.current the keys for new content
   */
  async check(keys: {
    readonly names: readonly string[];
    readonly current: readonly { readonly entry: VaultEntry; readonly use: KeyUse }[];
    readonly records: KeyRecords;
  }): Promise<VaultState> {
    const checkOne = async (name: string): Promise<VaultState['keys'][number]> => {
      try {
        const latest = await this.transit.latest(name);
        await this.#checkSameKey(latest, keys.records);
        for (const { entry, use } of keys.current)
          if (entry.vaultKey === name) await this.current(entry, use);
        const versions = neededVersions(keys.records, name).map(({ probe }) => versionOf(probe));
        const oldest = Math.min(...versions);
        if (oldest >= latest.oldestVersion) return { name };
        throw new KeyRefusedError(
          name,
          `content needs its version ${oldest}, which min_decryption_version forbids`,
        );
      } catch (error) {
        if (error instanceof KeyRefusedError) return { name, problem: error.message };
        throw error;
      }
    };
    try {
      const checked = await mapConcurrently(keys.names, keysAtOnce, checkOne);
      return { keys: checked, ...given({ endingToken: this.transit.endingToken }) };
    } catch (error) {
      if (error instanceof KeyServiceError) return { outage: messageOf(error), keys: [] };
      throw error;
    }
  }

  async #admit(key: UsedKey, latest: LatestKey): Promise<void> {
    const { register, requireFormat } = this.#options;
    // Older processes can't read what is encrypted with it.
    await requireFormat(9);
    await this.#checkSameKey(latest, await register.read());
    await register.activate([key], async (records) => {
      if (records.isSuperseded(key)) {
        throw new KeyRefusedError(
          latest.vaultKey,
          `another key has replaced it as '${key.id}'; put the key file of today in place and send SIGHUP, or use a new key`,
        );
      }
      // Another gateway may have recorded a later version, which this one must not follow in the history.
      if (await this.transit.isLatest(latest)) return;
      this.transit.forgetLatest(latest.vaultKey);
      throw new KeyServiceError('a key in Vault has just been rotated; try again');
    });
  }

  /** Checks that stored content was encrypted with the key that has this name now. */
  async #checkSameKey(latest: LatestKey, records: KeyRecords): Promise<void> {
    for (const needed of neededVersions(records, latest.vaultKey)) {
      const version = versionOf(needed.probe);
      if (Buffer.compare(needed.fingerprint, latest.fingerprint) === 0) continue;
      // Vault doesn't decrypt with a revoked version, so nothing can be learnt about it.
      if (version < latest.oldestVersion || (await this.transit.decrypts(needed))) continue;
      throw new KeyRefusedError(
        latest.vaultKey,
        `its version ${version} is not the one that content needs. The key was made again, or this is another or an ` +
          'older Vault; restore the key',
      );
    }
  }
}

export function problemsOf(state: VaultState | undefined): string[] {
  return [state?.outage, ...(state?.keys ?? []).map(({ problem }) => problem)].flatMap((line) => line ?? []);
}

/** Returns the name and version of a master key in Vault. Undefined for any other key. */
export function placeInVault({
  vaultKey,
  probe,
}: UsedKey): { readonly key: string; readonly version: number } | undefined {
  return vaultKey === undefined || probe === undefined
    ? undefined
    : { key: vaultKey, version: versionOf(probe) };
}

function neededVersions(records: KeyRecords, name: string): VaultVersion[] {
  return records.needed.flatMap(({ id, fingerprint, vaultKey, probe }) =>
    vaultKey === name && probe !== undefined ? { id, fingerprint, vaultKey, probe } : [],
  );
}
