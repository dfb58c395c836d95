import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { Job } from '../../../base/async/job.ts';
import { given } from '../../../base/given.ts';
import { createHash } from 'node:crypto';
import type { Condition, Operation } from '../../../s3db/database.ts';
import { toHex } from '../../../s3db/key_bytes.ts';
import { systemClock, type Clock } from '../../../base/time/clock.ts';
import { KeyServiceError } from '../../content/encryption/errors.ts';
import { isSameKey, rowKey, type KeyRow, type UsedKey } from '../../content/encryption/key_register.ts';
import type { MasterKeys } from '../../content/encryption/master_keys.ts';
import { placeInVault } from '../../content/encryption/vault_keys.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { awaitArchived } from '../../state/archive_hold.ts';
import { bytes, integer, optional } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';
import { isAbsenceCertain, tryBatch, type Row } from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { EngineJob } from '../engine_job.ts';
import { underCurrentKey, useOf, type CurrentKey } from '../content/protection.ts';
import { ARN_PREFIX } from '../rows/row_keys.ts';
import { decodeContent, encodeContent } from '../rows/content_row.ts';

const contentIdBytes = 32;
const rowsPerPage = 500;
const rowsPerBatch = 50;
/** Each row can take several calls to Vault. */
const rowsAtOnce = 8;
const rowsPerSecond = 5000;
const attemptsPerRow = 8;
const leaseMs = 30_000;
/**
 * Interval between two checks for replaced keys. A gateway also detects within this time that its own keyring is
 * outdated.
 */
const intervalMs = 60_000;

/** Progress of a key rotation. It is stored in the database, so any gateway can continue the work. */
export interface RotationProgress {
  readonly startedMs: number;
  /** Time at which the rotation finished. Absent while it is running. */
  readonly finishedMs?: number;
  /** Number of content rows that were read. */
  readonly scanned: number;
  /** Number of content rows whose data key was re-encrypted. */
  readonly rewrapped: number;
  /** Number of content rows whose data key could not be re-encrypted. */
  readonly failed: number;
}

interface Cursor extends RotationProgress {
  /**
   * Digest over the rows of the master keys that are being retired. If one of these rows changes, the rotation starts
   * again.
   */
  readonly marks: Uint8Array;
  /** Key of the last content row that was processed. */
  readonly after?: Uint8Array;
}

interface Begun {
  readonly cursor: Cursor;
  /** The master keys that are being retired. */
  readonly marked: readonly KeyRow[];
}

const cursorRow = defineRow<Cursor>({
  key: 'engine:rotation:progress',
  kind: 'key rotation',
  version: 1,
  fields: {
    startedMs: integer,
    finishedMs: optional(integer),
    scanned: integer,
    rewrapped: integer,
    failed: integer,
    marks: bytes,
    after: optional(bytes),
  },
});

interface KeyRotationOptions {
  /**
   * Time that other gateways have to reload their keyrings before a rotation starts in the background. `runNow` doesn't
   * wait.
   */
  readonly delayMs: number;
  /** Default: the system clock. */
  readonly clock?: Clock;
}

/**
 * Re-encrypts data keys that are still wrapped by an old master key, while the store stays in service. An old key is
 * retired when nothing is encrypted with it any more; only then may it be removed from the keyring. The work runs under
 * a lease, changes each row by compare-and-set and continues after an interruption. A gateway with an outdated keyring
 * doesn't take part, because it would take the new key for the old one.
 */
export class KeyRotation extends EngineJob {
  readonly #context: EngineContext;
  readonly #keys: MasterKeys;
  readonly #options: KeyRotationOptions;
  /** Replaced keys, and since when this process has known of them. */
  #found: { readonly names: string; readonly sinceMs: number } | undefined;

  constructor(context: EngineContext, keys: MasterKeys, options: KeyRotationOptions) {
    super(context, {
      key: 'engine:rotation:lease',
      leaseMs,
      name: 'the rotation of keys',
      job: new Job({ name: 'key-rotation', scope: 'store', unit: 'objects' }),
      turn: (run) => this.#rotate(run),
      // Without a key to replace, no gateway needs the lease.
      takesLeaseItself: true,
      dueInMs: () => this.#dueInMs(),
      pauseMs: intervalMs,
      failure: 'key rotation failed; will retry',
      clock: options.clock ?? systemClock,
    });
    this.#options = options;
    this.#context = context;
    this.#keys = keys;
  }

  /** Returns the progress of the current or the last rotation. Undefined before the first one. */
  async progress(): Promise<RotationProgress | undefined> {
    const cursor = await cursorRow.read(this.#context.state);
    if (cursor === undefined) return undefined;
    const { startedMs, finishedMs, scanned, rewrapped, failed } = cursor;
    return { startedMs, scanned, rewrapped, failed, ...given({ finishedMs }) };
  }

  async #dueInMs(): Promise<number> {
    await this.#context.protection.start.passed();
    const replaced = await this.#keys.replaced();
    return replaced === undefined ? 0 : Math.min(await this.#waitMs(replaced), intervalMs);
  }

  /**
   * Returns the time that other gateways still have to reload their keyrings before the keys are rotated. 0 once the
   * rotation has begun.
   */
  async #waitMs(replaced: readonly KeyRow[]): Promise<number> {
    const { clock = systemClock, delayMs } = this.#options;
    const names = replaced.map(({ key }) => Buffer.from(key).toString('hex')).join();
    if (this.#found?.names !== names) this.#found = { names, sinceMs: clock.monotonicMs() };
    const { sinceMs } = this.#found;
    const waitMs = replaced.length === 0 ? 0 : sinceMs + delayMs - clock.monotonicMs();
    if (waitMs <= 0) return 0;
    return isUnderWay(await cursorRow.read(this.#context.state), replaced.filter(wasUsed)) ? 0 : waitMs;
  }

  /**
   * Re-encrypts every data key that needs it.
   * @returns whether all replaced master keys are retired, as does `runNow`. False if another gateway is rotating keys or
   *   still uses a replaced one, if this keyring is outdated, or if a wrapped key is damaged.
   */
  async #rotate(run: LeasedRun): Promise<boolean> {
    await this.#context.protection.start.passed();
    const replaced = await this.#keys.replaced();
    if (replaced === undefined) return false;
    let left = 0;
    // A key that was never used has no content to search for.
    for (const key of replaced) if (!wasUsed(key) && !(await this.#retire(key))) left++;
    const used = replaced.filter(wasUsed);
    if (used.length === 0) return left === 0;
    if (!(await run.keep())) return false;
    const begun = await this.#begin(used);
    if (begun === undefined) return false;
    const cursor = await this.#scan(begun, run);
    if (cursor === undefined || cursor.failed > 0) return false;
    // Content that a damaged file hides may still need the key.
    if (!(await isAbsenceCertain(this.#context.state, run.signal))) return false;
    if (!(await this.#isArchived(run))) return false;
    for (const key of begun.marked) if (!(await this.#retire(key))) left++;
    this.#context.logger.info({ scanned: cursor.scanned, rewrapped: cursor.rewrapped }, 'keys were rotated');
    return left === 0;
  }

  /** A recovery needs the old keys until the archive on the disks has all data keys under the new ones. */
  async #isArchived({ signal }: LeasedRun): Promise<boolean> {
    const { state, logger } = this.#context;
    const { beforeMs } = await awaitArchived(state, { newestMs: Infinity, signal });
    if (beforeMs === Infinity) return true;
    logger.warn(
      {},
      "the old keys are needed until the archive on the disks has caught up: see 's3d admin health'",
    );
    return false;
  }

  async #retire(key: KeyRow): Promise<boolean> {
    const retired = await this.#keys.retire(key);
    const fields = { key: key.id, use: key.use, ...given({ vault: placeInVault(key) }) };
    if (!retired) {
      this.#context.logger.warn(
        fields,
        'another gateway still encrypts with this old key: reload its keyring',
      );
      return false;
    }
    const needed = await this.#keys.needed();
    if (needed.some((other) => isSameKey(other, key)))
      this.#context.logger.info(
        fields,
        'this key is no longer needed for this use, but still for its other one',
      );
    // Whoever reads the last message may delete the key, and in Vault that takes all its versions.
    else if (key.vaultKey !== undefined && this.#isStillUsed(key.vaultKey, needed))
      this.#context.logger.info(fields, "this version is retired; keep Vault's key, which is still in use");
    else this.#context.logger.info(fields, 'nothing is under this key any more');
    return true;
  }

  #isStillUsed(vaultKey: string, needed: readonly UsedKey[]): boolean {
    const { ring } = this.#keys;
    const forNewContent = ring.currentKeys.filter(
      ({ id }) => id === ring.active.id || this.#keys.mayBeNamed(id),
    );
    return [...needed, ...forNewContent].some((key) => 'vaultKey' in key && key.vaultKey === vaultKey);
  }

  /**
   * Continues the unfinished rotation if it is for exactly these master keys. Otherwise marks them as being retired and
   * starts a new rotation. Resolves with undefined if another gateway changed one of their rows first.
   */
  async #begin(replaced: readonly KeyRow[]): Promise<Begun | undefined> {
    const before = await cursorRow.read(this.#context.state);
    if (isUnderWay(before, replaced)) return { cursor: before, marked: replaced };
    const marked: KeyRow[] = [];
    for (const key of replaced) {
      const mark = await this.#keys.mark(key);
      if (mark === undefined) return undefined;
      marked.push(mark);
    }
    const startedMs = Math.floor(this.#context.clock());
    const cursor = { startedMs, scanned: 0, rewrapped: 0, failed: 0, marks: digestOf(marked) };
    await cursorRow.write(this.#context.state, cursor);
    this.#context.logger.info({ keys: marked.map(({ id, use }) => `${id} (${use})`) }, 'rotating keys');
    return { cursor, marked };
  }

  /**
   * Re-encrypts the data keys of all content. Resolves with undefined if it was stopped or another gateway took over.
   */
  async #scan(begun: Begun, run: LeasedRun): Promise<Cursor | undefined> {
    const { state } = this.#context;
    const { signal, keep } = run;
    let { cursor } = begun;
    let { after } = cursor;
    do {
      if (signal.aborted || !(await keep())) return undefined;
      const page = await state.scan({
        table: 'objects',
        prefix: new Uint8Array(0),
        limit: rowsPerPage,
        ...given({ startAfter: after }),
      });
      const contents = page.items.filter(({ key }) => isContentRow(key));
      const counts = await this.#rewrapAll(contents, { ...run, marked: begun.marked });
      if (counts === undefined) return undefined;
      const { rewrapped, failed } = counts;
      after = page.next === undefined ? undefined : pastVersions(page.next);
      cursor = {
        ...cursor,
        scanned: cursor.scanned + contents.length,
        rewrapped: cursor.rewrapped + rewrapped,
        failed: cursor.failed + failed,
      };
      await cursorRow.write(state, {
        ...cursor,
        ...(after === undefined ? { finishedMs: Math.floor(this.#context.clock()) } : { after }),
      });
      this.job.did(contents.length);
      // Content IDs are evenly distributed, so the first bytes of the key tell the position.
      this.job.reached(after && Buffer.concat([after], 4).readUInt32BE(0) / 2 ** 32);
      if (after !== undefined && contents.length > 0) {
        await this.#context.sleep((contents.length / rowsPerSecond) * 1000, signal);
      }
    } while (after !== undefined);
    return cursor;
  }

  /** Resolves with undefined if it was stopped or another gateway took over. */
  async #rewrapAll(
    rows: readonly Row[],
    { marked, signal, keep }: LeasedRun & Pick<Begun, 'marked'>,
  ): Promise<{ readonly rewrapped: number; readonly failed: number } | undefined> {
    let rewrapped = 0;
    let failed = 0;
    for (let at = 0; at < rows.length; at += rowsPerBatch) {
      const changes: RowChange[] = [];
      // With a slow Vault, a page can take longer than the lease.
      if (at > 0 && this.#keys.transit !== undefined && (signal.aborted || !(await keep()))) return undefined;
      const batch = rows.slice(at, at + rowsPerBatch);
      for (const change of await mapConcurrently(batch, rowsAtOnce, (row) => this.#tryRewrap(row, marked))) {
        if (change === 'failed') failed++;
        else if (change !== undefined) changes.push(change);
      }
      if (changes.length === 0) continue;
      if (await this.#commit(changes)) {
        rewrapped += changes.length;
        continue;
      }
      // One of the rows was moved, deleted or re-encrypted in the meantime, so try them one by one.
      for (const { contentId } of changes) {
        const outcome = await this.#rewrapOne(contentId, marked);
        if (outcome === 'failed') failed++;
        else if (outcome === 'rewrapped') rewrapped++;
      }
    }
    return { rewrapped, failed };
  }

  async #rewrapOne(
    contentId: Uint8Array,
    marked: Begun['marked'],
  ): Promise<'rewrapped' | 'needless' | 'failed'> {
    for (let attempt = 0; attempt < attemptsPerRow; attempt++) {
      const value = await this.#context.state.get('objects', contentId);
      const change = value && (await this.#tryRewrap({ key: contentId, value }, marked));
      if (change === undefined) return 'needless';
      if (change === 'failed') return change;
      if (await this.#commit([change])) return 'rewrapped';
    }
    return 'failed';
  }

  /**
   * Returns the content row with its data key re-encrypted, or undefined if this isn't needed.
   * @throws KeyServiceError, which says nothing about the row: the rotation continues at the same page later
   */
  async #tryRewrap(
    { key: contentId, value }: Row,
    marked: Begun['marked'],
  ): Promise<RowChange | 'failed' | undefined> {
    try {
      const row = decodeContent(value);
      const { sealed } = row;
      const under = sealed?.key?.under;
      if (sealed?.key === undefined || under === undefined) return undefined;
      // Content under a revoked key in Vault must not hold up the rotation of other keys.
      const isMarked = marked.some((key) => key.use === useOf(under) && isSameKey(key, under));
      if (!isMarked && this.#keys.transit !== undefined) return undefined;
      const current = await underCurrentKey(this.#context, contentId, sealed.key);
      // After a reload, the marked key may be the current one again, and is then still needed.
      if (current === undefined || current.key === sealed.key) return isMarked ? 'failed' : undefined;
      const after = encodeContent({ ...row, sealed: { ...sealed, key: current.key } });
      return { contentId, before: value, current, after };
    } catch (error) {
      if (error instanceof KeyServiceError) throw error;
      const id = Buffer.from(contentId).toString('hex');
      this.job.failed(error);
      this.#context.logger.error(
        { err: error, contentId: id },
        'could not re-encrypt the data key of content',
      );
      return 'failed';
    }
  }

  async #commit(changes: readonly RowChange[]): Promise<boolean> {
    const conditions: Condition[] = changes.map(({ contentId, before }) => ({
      table: 'objects',
      key: contentId,
      equals: before,
    }));
    const uses = new Map(
      changes.map(({ current }) => [toHex(rowKey({ ...current.master, use: current.use })), current]),
    );
    for (const { master, use } of uses.values()) {
      conditions.push(await this.#keys.inUse(master, { use, fresh: changes.length === 1 }));
    }
    const operations: Operation[] = changes.map(({ contentId, after }) => ({
      type: 'put',
      table: 'objects',
      key: contentId,
      value: after,
    }));
    if (!(await tryBatch(this.#context.state, { conditions, operations }))) return false;
    for (const { contentId } of changes) this.#context.contents.forget(contentId);
    return true;
  }
}

interface RowChange {
  readonly contentId: Uint8Array;
  readonly before: Uint8Array;
  readonly after: Uint8Array;
  readonly current: CurrentKey;
}

function isContentRow(key: Uint8Array): boolean {
  return key.length === contentIdBytes && !isOfVersion(key);
}

/**
 * Returns the key after which the scan continues. Skips the rows of current versions, which form one range among the
 * content rows.
 */
function pastVersions(next: Uint8Array): Uint8Array {
  return isOfVersion(next) ? Buffer.concat([Buffer.from(ARN_PREFIX), Buffer.of(0xff)]) : next;
}

function isOfVersion(key: Uint8Array): boolean {
  return Buffer.from(key.subarray(0, ARN_PREFIX.length)).toString('latin1') === ARN_PREFIX;
}

function wasUsed(key: KeyRow): boolean {
  return key.value !== undefined;
}

/**
 * Returns whether the cursor belongs to an unfinished rotation of exactly these keys, whose register rows haven't
 * changed since.
 */
function isUnderWay(cursor: Cursor | undefined, replaced: readonly KeyRow[]): cursor is Cursor {
  return (
    cursor !== undefined &&
    cursor.finishedMs === undefined &&
    Buffer.compare(cursor.marks, digestOf(replaced)) === 0
  );
}

function digestOf(keys: readonly KeyRow[]): Uint8Array {
  const hash = createHash('sha256');
  for (const { value } of keys) if (value !== undefined) hash.update(value);
  return new Uint8Array(hash.digest());
}
