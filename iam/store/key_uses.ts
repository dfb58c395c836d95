import type { GlobalState } from '../../backend/state/global_state.ts';
import { decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import type { Logger } from '../../base/logger.ts';
import { makeRoom } from '../../base/make_room.ts';
import type { KeyUse } from './directory.ts';
import { keyRowKeys, rowKeys } from './entity_rows.ts';

const version = 1;
const table = 'users';
/** Shortest time between two writes for one key. */
const intervalMs = 5 * 60_000;
const maxRemembered = 10_000;
const maxWrites = 8;

interface KeyUsesOptions {
  readonly state: GlobalState;
  readonly clock: () => number;
  readonly logger: Pick<Logger, 'debug'>;
}

/** Records when keys were last used, in the background. */
export class KeyUses {
  readonly #options: KeyUsesOptions;
  readonly #notedMs = new Map<string, number>();
  #writes = 0;

  constructor(options: KeyUsesOptions) {
    this.#options = options;
  }

  async read(accessKeyId: string): Promise<KeyUse | undefined> {
    return decode(await this.#options.state.get(table, Buffer.from(rowKeys.keyUse(accessKeyId))));
  }

  /** Notes a use. While too many writes are in progress it is left out, and the key's next use is noted instead. */
  note(accessKeyId: string, service: string): void {
    // Only health checks and scrapes get here without having woken the disks.
    if (this.#options.state.sleep?.isAsleep === true) return;
    const atMs = Math.floor(this.#options.clock());
    if (isRecent(this.#notedMs.get(accessKeyId), atMs) || this.#writes >= maxWrites) return;
    this.#notedMs.delete(accessKeyId);
    makeRoom(this.#notedMs, maxRemembered);
    this.#notedMs.set(accessKeyId, atMs);
    this.#writes += 1;
    void this.#write(accessKeyId, { atMs, service })
      // The time is only a hint for operators, and is written again after the interval.
      .catch((err: unknown) =>
        this.#options.logger.debug({ err, accessKeyId }, "key's last use wasn't recorded"),
      )
      .finally(() => (this.#writes -= 1));
  }

  async #write(accessKeyId: string, use: KeyUse): Promise<void> {
    const { state } = this.#options;
    const row = { table, key: Buffer.from(rowKeys.keyUse(accessKeyId)) };
    const before = await state.get(table, row.key);
    // Another gateway or thread has recorded it.
    if (isRecent(decode(before)?.atMs, use.atMs)) return;
    for (const key of keyRowKeys(accessKeyId).map((text) => Buffer.from(text))) {
      if (!(await state.exists(table, key))) continue;
      return state.batch({
        // The first condition keeps the row from coming back after its key was removed.
        conditions: [
          { table, key, exists: true },
          before ? { ...row, equals: before } : { ...row, exists: false },
        ],
        operations: [{ type: 'put', ...row, value: encodeRecord(version, { ...use }) }],
      });
    }
  }
}

function isRecent(thenMs: number | undefined, nowMs: number): boolean {
  return thenMs !== undefined && Math.abs(nowMs - thenMs) < intervalMs;
}

function decode(bytes: Uint8Array | undefined): KeyUse | undefined {
  const record = bytes && decodeRecord(bytes, { kind: 'key use', newest: version });
  return record && { atMs: record.integer('atMs'), service: record.text('service') };
}
