import { ownText } from '../../../base/files/text_file.ts';
import { given } from '../../../base/given.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import { CorruptRecordError, decodeRecord, encodeRecord } from '../../../base/bytes/cbor_record.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { putRow, scanPages, tryBatch, unchanged } from '../../state/state_rows.ts';
import { KeyRetiredError } from './errors.ts';
import type { KeyName } from './keyring.ts';
import { stateKey } from '../../state/keys.ts';
import { arrayOf, bytes, listOf, oneOf, optional, text, withDefault } from '../../state/fields.ts';
import { defineRow, type ReadRow } from '../../state/row.ts';
import { isReleaseBarrier } from '../../state/release_barriers.ts';

/** Format version of the rows of master keys that may be used to encrypt. */
const usableVersion = 1;
/**
 * Format version of the rows of retired master keys. Older versions of s3d don't know it, so they refuse to encrypt
 * with the key, to rotate keys and to start.
 */
const retiredVersion = 2;
const tokenBytes = 16;
const fingerprintBytes = 8;
const maxAttempts = 16;
const rowsPerPage = 500;
const keyUse = oneOf(['rest', 'kms']);
export const keyRowPrefix: Uint8Array = stateKey('encryption/key/');
/**
 * The history: the list of master keys in the order in which they came into use. Its key must not start with
 * `keyRowPrefix`, because older versions of s3d read all rows with this prefix as master keys.
 */
const historyRow = defineRow({
  key: 'encryption/history',
  kind: 'history of encryption keys',
  version: 1,
  fields: {
    keys: withDefault(
      arrayOf(
        listOf<Omit<UsedKey, 'probe'>>({
          use: keyUse,
          id: text,
          fingerprint: bytes,
          vaultKey: optional(text),
        }),
      ),
      [],
    ),
  },
});

/** Use of a key: `rest` for encryption at rest and SSE-S3, `kms` for SSE-KMS. */
export type KeyUse = 'rest' | 'kms';

export interface UsedKey extends KeyName {
  readonly use: KeyUse;
  /** For a key in Vault: a ciphertext that only this version of it can decrypt. The history doesn't have it. */
  readonly probe?: string | undefined;
}

/** Master key together with its row in table `state`, so that a batch can require the row to be unchanged. */
export interface KeyRow extends UsedKey {
  readonly key: Uint8Array;
  /** Value of the row. Undefined if there is no row, because nothing was ever encrypted with the master key. */
  readonly value: Uint8Array | undefined;
}

interface DecodedRow extends KeyRow {
  readonly value: Uint8Array;
  readonly standing: 'usable' | 'retiring' | 'retired';
}

/** Snapshot of the register of master keys (see `KeyRegister`). */
export class KeyRecords {
  readonly #rows: ReadonlyMap<string, DecodedRow>;
  readonly #history: readonly UsedKey[];

  constructor(rows: readonly DecodedRow[], history: readonly UsedKey[]) {
    this.#rows = new Map(rows.map((row) => [nameOf(row), row]));
    this.#history = history;
  }

  /** Keys that may be needed to decrypt something. */
  get needed(): readonly DecodedRow[] {
    return [...this.#rows.values()].filter(({ standing }) => standing !== 'retired');
  }

  get history(): readonly UsedKey[] {
    return this.#history;
  }

  isRetired(key: UsedKey): boolean {
    return this.#rows.get(nameOf(key))?.standing === 'retired';
  }

  /** Returns whether a master key with this ID was ever used for encryption at rest or SSE-S3. */
  wasActive(id: string): boolean {
    return [...this.#history, ...this.#rows.values()].some((key) => key.use === 'rest' && key.id === id);
  }

  /**
   * Returns the current master key for the use of `key`. For `rest`, this is the newest one; for `kms`, the newest one
   * with the same ID.
   */
  newest(key: Pick<UsedKey, 'use' | 'id'>): UsedKey | undefined {
    return this.#history.findLast(({ use, id }) => use === key.use && (use === 'rest' || id === key.id));
  }

  /**
   * Returns the master keys that newer ones have replaced and that aren't retired yet. A key that is missing in the
   * history was registered by an older version of s3d. It may be the current key, so it isn't returned until another
   * key comes into use.
   */
  replaced(): readonly KeyRow[] {
    return this.#history
      .filter((key) => {
        const newest = this.newest(key);
        return newest !== undefined && nameOf(newest) !== nameOf(key) && !this.isRetired(key);
      })
      .map((key) => this.#rows.get(nameOf(key)) ?? { ...key, key: rowKey(key), value: undefined });
  }

  /**
   * Returns whether this is a new version of a key in Vault that another key has replaced. Vault makes versions at any
   * time, so a gateway with an old key file must not take one for the newest key of the store.
   */
  isSuperseded(key: UsedKey): boolean {
    if (key.vaultKey === undefined || this.#history.some((old) => nameOf(old) === nameOf(key))) return false;
    const isSibling = (other: UsedKey | undefined): boolean =>
      other?.use === key.use && other.id === key.id && other.vaultKey === key.vaultKey;
    return this.#history.some(isSibling) && !isSibling(this.newest(key));
  }

  /** Returns the history with the `current` keys added, or undefined if it already contains them. */
  extended(current: readonly UsedKey[]): readonly UsedKey[] | undefined {
    const known = new Set(this.#history.map(nameOf));
    const added = current.filter((key) => !known.has(nameOf(key)));
    if (added.length === 0) return undefined;
    const names = new Set([...known, ...added.map(nameOf)]);
    const others = this.needed.filter((row) => !names.has(nameOf(row)));
    // Keys outside the history have no order. The only sign that one is older is that it is being retired.
    const isRetiring = (key: UsedKey): boolean => this.#rows.get(nameOf(key))?.standing === 'retiring';
    const unordered = [
      ...others.map(({ use, id, fingerprint, vaultKey }) => ({
        use,
        id,
        fingerprint,
        ...given({ vaultKey }),
      })),
      ...added,
    ];
    return [
      ...this.#history,
      ...unordered.filter(isRetiring),
      ...unordered.filter((key) => !isRetiring(key)),
    ];
  }
}

/**
 * Register of master keys in table `state` of the metadata. It has a row for each key that content may be encrypted
 * with, and the order in which keys came into use. Every batch that references content newly encrypted with a key
 * requires the row of that key to be unchanged. So once a row was changed to `retired`, nothing needs the key and
 * nothing can be encrypted with it any more: neither by a gateway with an old keyring nor by an upload that began
 * earlier. Rows of retired keys are kept.
 */
export class KeyRegister {
  readonly #state: GlobalState;
  readonly #randomBytes: (length: number) => Uint8Array;

  constructor(options: {
    readonly state: GlobalState;
    readonly randomBytes: (length: number) => Uint8Array;
  }) {
    this.#state = options.state;
    this.#randomBytes = options.randomBytes;
  }

  async read(): Promise<KeyRecords> {
    return (await this.#readAll()).records;
  }

  /**
   * Adds the keys that are now in use to the end of the history, unless it already contains them.
   * @param check is called between the read and the write, and throws if the keys must not be added
   * @returns the updated register
   */
  async activate(
    current: readonly UsedKey[],
    check?: (records: KeyRecords) => Promise<void>,
  ): Promise<KeyRecords> {
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const { records, history } = await this.#readAll();
      const extended = records.extended(current);
      if (extended === undefined) return records;
      await check?.(records);
      await historyRow.replace(this.#state, { from: history, to: { keys: extended } });
    }
    throw new UnavailableError(
      'could not record the keys in use, because other processes keep changing them; try again',
    );
  }

  /**
   * Registers a key before something is encrypted with it.
   * @returns the row's value, so that a batch can require it to be unchanged
   * @throws KeyRetiredError
   */
  async use(name: UsedKey): Promise<Uint8Array> {
    const key = rowKey(name);
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const found = await this.#state.get('state', key);
      const standing = found === undefined ? undefined : decodeKeyRow(key, found).standing;
      if (standing === 'retired') throw new KeyRetiredError(name.id);
      if (found !== undefined && standing === 'usable') return found;
      const value = this.#encode(name, 'usable');
      if (await this.#swap({ key, value: found }, value)) return value;
    }
    throw new UnavailableError(
      `could not register the key '${name.id}', because other processes keep changing it; try again`,
    );
  }

  /**
   * Starts to retire a key. Batches that require the old row fail from now on. A gateway that still encrypts with the
   * key registers it again, which makes `retire` fail.
   * @returns the row to pass to `retire`, or undefined if another process changed the row first
   */
  async mark(row: KeyRow): Promise<KeyRow | undefined> {
    const value = this.#encode(row, 'retiring');
    return (await this.#swap(row, value)) ? { ...row, value } : undefined;
  }

  /**
   * Retires a key if its row is unchanged since `mark`.
   * @returns whether the key is retired; false if it was registered again since `mark`
   */
  retire(row: KeyRow): Promise<boolean> {
    return this.#swap(row, this.#encode(row, 'retired'));
  }

  async #readAll(): Promise<{
    readonly records: KeyRecords;
    readonly history: ReadRow<unknown> | undefined;
  }> {
    const rows: DecodedRow[] = [];
    // Read the history first. If a key is added between the two reads, it is only missing in the history, so `replaced`
    // doesn't return it.
    const history = await historyRow.find(this.#state);
    for await (const page of scanPages(this.#state, {
      table: 'state',
      prefix: keyRowPrefix,
      limit: rowsPerPage,
    })) {
      for (const { key, value } of page.items)
        if (!isReleaseBarrier(key)) rows.push(decodeKeyRow(key, value));
    }
    return { records: new KeyRecords(rows, history?.row.keys ?? []), history };
  }

  /**
   * Replaces the row's value if it is still `row.value`, or creates the row if `row.value` is undefined and the row is
   * still absent.
   */
  #swap(row: Pick<KeyRow, 'key' | 'value'>, value: Uint8Array): Promise<boolean> {
    return tryBatch(this.#state, {
      conditions: [unchanged(row.key, row.value)],
      operations: [putRow(row.key, value)],
    });
  }

  /**
   * Encodes a key row. The random token makes each value unique, so a condition on an earlier value never holds again.
   */
  #encode(name: UsedKey, standing: DecodedRow['standing']): Uint8Array {
    return encodeRecord(standing === 'retired' ? retiredVersion : usableVersion, {
      id: name.id,
      use: name.use,
      fingerprint: name.fingerprint,
      token: this.#randomBytes(tokenBytes),
      retiring: standing === 'retiring',
      ...given({ vaultKey: name.vaultKey, probe: name.probe }),
    });
  }
}

/**
 * Returns the master key that a row of table `state` registers, if stored content may need this key. Undefined for all
 * other rows. Use, ID and fingerprint are read from the row's key, so a master key counts as needed even if the row's
 * value is damaged or has a newer version.
 */
export function neededKeyOf(key: Uint8Array, value: Uint8Array): UsedKey | undefined {
  if (Buffer.compare(key.subarray(0, keyRowPrefix.length), keyRowPrefix) !== 0) return undefined;
  if (isReleaseBarrier(key)) return undefined;
  const row = readableRow(key, value);
  if (row?.standing === 'retired') return undefined;
  const name = Buffer.from(key.subarray(keyRowPrefix.length));
  const fingerprintAt = name.indexOf('/') + 1;
  const idAt = fingerprintAt + fingerprintBytes;
  return {
    use: name.toString('latin1', 0, fingerprintAt) === 'kms/' ? 'kms' : 'rest',
    id: ownText(name.subarray(idAt)),
    fingerprint: new Uint8Array(name.subarray(fingerprintAt, idAt)),
    ...given({ vaultKey: row?.vaultKey, probe: row?.probe }),
  };
}

function readableRow(key: Uint8Array, value: Uint8Array): DecodedRow | undefined {
  try {
    return decodeKeyRow(key, value);
  } catch (error) {
    if (error instanceof CorruptRecordError) return undefined;
    throw error;
  }
}

export function isSameKey(a: KeyName, b: KeyName): boolean {
  return a.id === b.id && Buffer.compare(a.fingerprint, b.fingerprint) === 0;
}

export function rowKey({ use, id, fingerprint }: UsedKey): Uint8Array {
  return Buffer.concat([keyRowPrefix, Buffer.from(`${use}/`), fingerprint, Buffer.from(id, 'utf8')]);
}

/** @throws CorruptRecordError */
function decodeKeyRow(key: Uint8Array, value: Uint8Array): DecodedRow {
  const fields = decodeRecord(value, { kind: 'encryption key', newest: retiredVersion });
  const retiring = fields.boolean('retiring');
  return {
    key,
    value,
    id: fields.text('id'),
    fingerprint: fields.bytes('fingerprint'),
    use: keyUse.read(fields.text('use'), { kind: 'encryption key', name: 'use' }),
    ...given({ vaultKey: fields.optionalText('vaultKey'), probe: fields.optionalText('probe') }),
    standing: fields.version === retiredVersion ? 'retired' : retiring ? 'retiring' : 'usable',
  };
}

function nameOf(key: UsedKey): string {
  return `${key.use} ${Buffer.from(key.fingerprint).toString('hex')} ${key.id}`;
}
