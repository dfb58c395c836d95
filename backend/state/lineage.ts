import type { Logger } from '../../base/logger.ts';
import { decode, encode } from 'cborg';
import { haltedAsOutdated, isHaltOfRestore, reasonOfOutdated } from '../../s3db/backup/restore.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { essential, type Operation } from '../../s3db/database.ts';
import type { LineageMark, MarkChange } from '../../shards/shard_client.ts';
import { auditApprovedKey, auditReportRow } from './audit_report.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { GlobalState } from './global_state.ts';
import { describeSecondHistory, leftBehindRow, type LeftBehind } from './left_behind.ts';
import { deleteRow, isAbsenceCertain, putRow, tryBatch, unchanged } from './state_rows.ts';
import { stateKey } from './keys.ts';

/** Key of the lineage row in table `state`. LINEAGE.md explains lineages and describes the row. */
export const lineageKey: Uint8Array = stateKey('cluster:lineage');
/**
 * Key of the row in table `state` that stops all deletion of stored content, because content that the metadata doesn't
 * reference may still be needed. Its value is a text for operators. A restore writes it too; `s3d admin audit resume`
 * removes it.
 */
export const auditHaltedKey: Uint8Array = stateKey('cluster:audit:halted');
/** Value of that row after an operator has accepted outdated metadata. Like each restore's, it begins with `restored`. */
export const acceptedHalt = 'restored by accepting an older state';

/**
 * Store of content, with a mark of the metadata that describes this content. It is a shard node, or the content
 * directory of the filesystem backend.
 */
export interface MarkedStore {
  readonly id: number;
  /** Name for messages, such as `node 3`. */
  readonly name: string;
  /** Whether a newer mark on it makes the metadata count as outdated, which stops requests too. Default: false. */
  readonly isWitness?: boolean;
  /**
   * Returns the lineage mark, or undefined if there is none. With `change`, first replaces the mark by `change.to` if
   * it equals `change.from`.
   */
  mark(change?: MarkChange): Promise<LineageMark | undefined>;
  isEmpty(): Promise<boolean>;
}

/**
 * Relation of a store to the metadata. `known`: this metadata gave the store its mark. `unmarked`: the store has
 * content but no mark, because an older version of s3d wrote it, or an outdated mark, because it was restored from an
 * older copy. `unsure`: the mark can't be read or written now.
 */
export type Standing = 'known' | 'unmarked' | 'unsure';

interface LineageOptions {
  readonly state: GlobalState;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly randomBytes: (count: number) => Uint8Array;
  readonly logger: Pick<Logger, 'info' | 'error'>;
}

interface LineageRow {
  readonly lineage: string;
  /** Older lineages that this one replaces by an operator's decision. */
  readonly former: readonly string[];
  /**
   * By store ID: the points (increasing numbers) that the mark of the store may contain, the current one and the next
   * one.
   */
  readonly points: ReadonlyMap<number, readonly bigint[]>;
  /** The stores that a recovery has lacked. They have a row of their own. */
  readonly leftBehind?: LeftBehind | undefined;
}

interface FoundRow {
  readonly row: LineageRow;
  /** Stored value of the row; undefined if the row does not exist yet. */
  readonly bytes: Uint8Array | undefined;
}

interface Look {
  readonly store: MarkedStore;
  readonly mark: LineageMark | undefined;
  readonly isEmpty: boolean;
}

const version = 1;
const maxAttempts = 8;
const maxFormer = 64;
const randomPointBits = 22n;
const servedNewer = 'served newer metadata';

/**
 * Checks that the metadata is the one under which the stored content was written, before anything is deleted. The
 * metadata has a lineage (a random ID) and gives each store a mark: the lineage and a point, an increasing number. The
 * mark is written first to the metadata and then, durably, to the store. If the metadata doesn't know a store's mark,
 * the metadata is new, an older copy, or belongs to another cluster. Content that it doesn't reference may still be
 * needed, so the row `auditHaltedKey` is written, which stops all deletion.
 */
export class Lineage {
  readonly #options: LineageOptions;
  /** Stores whose mark could not be read the last time. The log reports this only once. */
  readonly #unreadable = new Set<number>();

  constructor(options: LineageOptions) {
    this.#options = options;
  }

  /**
   * Compares the stores' marks with the metadata. Empty stores and those whose IDs are in `admit` get a mark. With
   * `raise`, known stores get a new one. Resolves with the standing of each store by its ID, or with undefined if
   * deletion is halted, which this comparison may have caused.
   */
  async compare(
    stores: readonly MarkedStore[],
    options: { readonly raise?: boolean; readonly admit?: ReadonlySet<number> } = {},
  ): Promise<ReadonlyMap<number, Standing> | undefined> {
    const { state } = this.#options;
    for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
      if (await state.exists('state', auditHaltedKey)) return undefined;
      const found = await this.#read();
      const standings = new Map<number, Standing>(stores.map(({ id }) => [id, 'unsure']));
      const looks = await this.#readMarks(stores);
      const strangers = looks.filter((look) => relationOf(found.row, look) === 'stranger');
      if (strangers.length > 0) {
        if (await this.#halt(found, strangers, undefined)) return undefined;
        continue;
      }
      const marked = looks.filter(
        (look) =>
          look.isEmpty ||
          relationOf(found.row, look) === 'known' ||
          options.admit?.has(look.store.id) === true,
      );
      for (const { store } of looks) standings.set(store.id, 'unmarked');
      const next = this.#nextRow(found.row, marked, options.raise === true);
      if (next !== found.row && !(await this.#write(found, next))) continue;
      await Promise.all(
        marked.map(async (look) => standings.set(look.store.id, await this.#send(next, look))),
      );
      return standings;
    }
    throw new UnavailableError('the lineage row is being changed by others; the next run tries again');
  }

  /**
   * Records that the metadata is outdated if a store has served a later state of it. Unlike `compare`, this gives no
   * marks, and also works while deletion is halted for another reason.
   * @returns the IDs of the stores that have answered
   */
  async examine(stores: readonly MarkedStore[]): Promise<number[]> {
    const { state } = this.#options;
    for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
      const halt = await state.get('state', auditHaltedKey);
      const found = await this.#read();
      const looks = await this.#readMarks(stores);
      const newer = looks.filter((look) => isNewer(found.row, { look, halt }));
      if (newer.length === 0 || (await this.#halt(found, newer, halt)))
        return looks.map(({ store }) => store.id);
    }
    throw new UnavailableError('the lineage row is being changed by others; the next run tries again');
  }

  /**
   * Returns whether the metadata is intact, still knows the store's mark, and deletion isn't halted. Call it after looking
   * up content in the metadata and before deleting it, to detect metadata that was replaced in between.
   */
  async confirms(store: MarkedStore): Promise<boolean> {
    if (!(await isAbsenceCertain(this.#options.state))) return false;
    for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
      if (await this.#options.state.exists('state', auditHaltedKey)) return false;
      const { row, bytes } = await this.#read();
      if (bytes === undefined) return false;
      const relation = relationOf(row, { store, mark: await store.mark() });
      // The store may have got a new mark since the row was read: read the row again.
      if (relation !== 'stranger') return relation === 'known';
    }
    return false;
  }

  /**
   * Allows deletion again, because an operator has decided to continue with this metadata. Starts a new lineage that
   * accepts the stores of the current one and those in `stores`, whatever their marks are. Does nothing if deletion
   * isn't halted.
   */
  async resume(stores: readonly MarkedStore[]): Promise<void> {
    const { state, randomBytes } = this.#options;
    for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
      if (!(await state.exists('state', auditHaltedKey))) return;
      const found = await this.#read();
      const looks = await this.#readMarks(stores);
      const taken = looks.flatMap(({ mark }) => (mark === undefined ? [] : [mark.lineage]));
      const former = [...new Set([...found.row.former, found.row.lineage, ...taken])].slice(-maxFormer);
      const next = { lineage: hexOf(randomBytes(16)), former, points: new Map() };
      // Delete the report, so that the next audit starts at once, and the approval, which was given for the old
      // findings.
      const more = [auditHaltedKey, auditReportRow.key, auditApprovedKey].map(deleteRow);
      if (await this.#write(found, next, more)) return;
    }
    throw new UnavailableError('the lineage row is being changed by others; try again');
  }

  /** Returns a text that changes with each `resume`. Earlier findings may be true only of other metadata. */
  lastDecision(): Promise<string> {
    return lastDecision(this.#options.state);
  }

  async #read(): Promise<FoundRow> {
    const { state } = this.#options;
    const leftBehind = await leftBehindRow.read(state);
    const bytes = await state.get('state', lineageKey);
    if (bytes !== undefined) return { row: { ...decodeRow(bytes), leftBehind }, bytes };
    const row = { lineage: hexOf(this.#options.randomBytes(16)), former: [], points: new Map() };
    return { row, bytes };
  }

  /** Reads the marks of all stores. Leaves out stores that don't answer. */
  async #readMarks(stores: readonly MarkedStore[]): Promise<Look[]> {
    const looks = await Promise.all(
      stores.map(async (store) => {
        try {
          const mark = await store.mark();
          const look = { store, mark, isEmpty: mark === undefined && (await store.isEmpty()) };
          this.#unreadable.delete(store.id);
          return [look];
        } catch (error) {
          if (!this.#unreadable.has(store.id)) {
            this.#options.logger.info(
              { err: error, store: store.name },
              'cannot read the lineage mark, for example because the node runs an older version; nothing is deleted there until it can be read',
            );
          }
          this.#unreadable.add(store.id);
          return [];
        }
      }),
    );
    return looks.flat();
  }

  /** Returns the lineage row with new points for the stores that need one. Returns the same row if none does. */
  #nextRow(row: LineageRow, looks: readonly Look[], raise: boolean): LineageRow {
    const points = new Map(row.points);
    const fresh = this.#mintPoint(row);
    let changed = false;
    for (const { store, mark } of looks) {
      const point = mark?.lineage === row.lineage ? mark.point : undefined;
      const pending = row.points.get(store.id)?.at(-1);
      // A point that has not reached the store is sent again, so a store never has more than two possible points.
      if (pending !== undefined && (point === undefined || point < pending)) continue;
      if (point !== undefined && !raise) continue;
      points.set(store.id, point === undefined ? [fresh] : [point, fresh]);
      changed = true;
    }
    return changed ? { ...row, points } : row;
  }

  async #send(row: LineageRow, { store, mark }: Look): Promise<Standing> {
    const point = row.points.get(store.id)?.at(-1);
    if (point === undefined) return 'unsure';
    if (mark?.lineage === row.lineage && mark.point === point) return 'known';
    try {
      const now = await store.mark({ from: mark, to: { lineage: row.lineage, point } });
      return now?.lineage === row.lineage && now.point >= point ? 'known' : 'unsure';
    } catch (error) {
      this.#options.logger.info(
        { err: error, store: store.name },
        'cannot write the lineage mark; nothing is deleted there for now',
      );
      return 'unsure';
    }
  }

  /**
   * Halts deletion, because stores have marks that the metadata doesn't know. Resolves with false, without halting, if
   * the lineage row has changed since it was read, because it may contain these marks now, or if `halt` has.
   */
  async #halt(found: FoundRow, strangers: readonly Look[], halt: Uint8Array | undefined): Promise<boolean> {
    const reason = strangers.map((look) => describe(found.row, look)).join('; ');
    const isOutdated = strangers.some((look) => isNewer(found.row, { look, halt }));
    const isWritten = await tryBatch(this.#options.state, {
      conditions: [essential, unchanged(lineageKey, found.bytes), unchanged(auditHaltedKey, halt)],
      operations: [
        putRow(lineageKey, encodeRow(found.row)),
        isOutdated ? haltedAsOutdated(reason) : putRow(auditHaltedKey, Buffer.from(reason)),
      ],
    });
    if (!isWritten) return false;
    this.#options.logger.error(
      { reason },
      "the metadata does not match the stores (it is new, outdated or from another cluster): nothing is deleted until the missing metadata is restored or an operator runs 's3d admin audit resume'",
    );
    return true;
  }

  #write(found: FoundRow, row: LineageRow, more: readonly Operation[] = []): Promise<boolean> {
    return tryBatch(this.#options.state, {
      conditions: [essential, unchanged(lineageKey, found.bytes)],
      operations: [putRow(lineageKey, encodeRow(row)), ...more],
    });
  }

  /**
   * Returns a new point for a mark: milliseconds since 1970, then 22 random bits, as in epoch numbers. It is higher
   * than every point in the row.
   */
  #mintPoint(row: LineageRow): bigint {
    const bits = BigInt(Buffer.from(this.#options.randomBytes(3)).readUIntBE(0, 3)) >> 2n;
    const point = (BigInt(this.#options.clock.nowMs()) << randomPointBits) | bits;
    let last = 0n;
    for (const points of row.points.values()) for (const one of points) if (one > last) last = one;
    return point > last ? point : last + 1n + bits;
  }
}

/**
 * Returns whether one of the marks is of a lineage that the metadata has never had, as with a database that was started
 * empty. An older copy of the right metadata knows the lineage. The marks must be read before this is called.
 */
export async function hasForeignLineage(state: GlobalState, marks: readonly LineageMark[]): Promise<boolean> {
  const bytes = await state.get('state', lineageKey);
  const row = bytes && decodeRow(bytes);
  return marks.some(({ lineage }) => lineage !== row?.lineage && row?.former.includes(lineage) !== true);
}

/** Returns a test of whether a store may have served this metadata. Only one that is known to be new fails it. */
export async function mayHaveMarks(state: GlobalState): Promise<(id: number) => boolean> {
  const bytes = await state.get('state', lineageKey);
  const row = bytes && decodeRow(bytes);
  return (id) => row !== undefined && (row.former.length > 0 || row.points.has(id));
}

/** Like `Lineage.lastDecision`. The text is empty before the first `resume`. */
export async function lastDecision(state: GlobalState): Promise<string> {
  const bytes = await state.get('state', lineageKey);
  return (bytes && decodeRow(bytes).former.at(-1)) ?? '';
}

/** Returns the lineages whose marks a stored row accepts, and the time of its newest point; 0 if it has none. */
export function summarizeLineage(value: Uint8Array): { lineages: string[]; markedMs: number } {
  const { lineage, former, points } = decodeRow(value);
  const markedMs = Math.max(0, ...[...points.values()].flat().map(pointTimeMs));
  return { lineages: [...former, lineage], markedMs };
}

/** Returns when the point of a mark was made, in milliseconds since 1970. */
export function pointTimeMs(point: bigint): number {
  return Number(point >> randomPointBits);
}

/**
 * Compares a store's mark with the metadata. `known`: this metadata gave the mark. `unmarked`: there is no mark, or it
 * is older than those in the row because the store was restored from an older copy. `stranger`: other metadata gave it.
 */
function relationOf(
  row: LineageRow,
  { store, mark }: Pick<Look, 'store' | 'mark'>,
): 'known' | 'unmarked' | 'stranger' {
  if (mark === undefined) return 'unmarked';
  if (hasGoneOn(row, { store, mark })) return 'stranger';
  if (mark.lineage !== row.lineage) return row.former.includes(mark.lineage) ? 'known' : 'stranger';
  const points = row.points.get(store.id) ?? [];
  if (points.includes(mark.point)) return 'known';
  const [first] = points;
  return first !== undefined && mark.point < first ? 'unmarked' : 'stranger';
}

/** Returns whether a store that a recovery has lacked got a mark from other metadata after that recovery. */
function hasGoneOn(
  { leftBehind, lineage, points }: LineageRow,
  { store, mark }: Pick<Look, 'store' | 'mark'>,
): boolean {
  if (mark === undefined || leftBehind?.nodes.includes(store.id) !== true) return false;
  const isOwn = mark.lineage === lineage && points.get(store.id)?.includes(mark.point) === true;
  return !isOwn && pointTimeMs(mark.point) > leftBehind.atMs;
}

/**
 * Returns whether a mark proves that the metadata is an older copy which nobody has chosen. Metadata that was started
 * empty and a mark that can't be read only halt deletion.
 * @param options.halt the value of the row `auditHaltedKey`
 */
function isNewer(
  row: LineageRow,
  { look, halt }: { readonly look: Look; readonly halt: Uint8Array | undefined },
): boolean {
  const { store, mark } = look;
  if (store.isWitness !== true || mark === undefined || relationOf(row, look) !== 'stranger') return false;
  if (hasGoneOn(row, look)) return halt === undefined || reasonOfOutdated(halt) === undefined;
  if (halt === undefined) {
    // A lineage that began after the store had served this metadata continues it.
    return mark.lineage === row.lineage || mark.point > (row.points.get(store.id)?.at(-1) ?? mark.point);
  }
  // Earlier versions went on serving after such a halt, so the store may have long depended on this metadata.
  const isDecided =
    isHaltOfRestore(halt) || reasonOfOutdated(halt) !== undefined || Buffer.from(halt).includes(servedNewer);
  return mark.lineage === row.lineage && !isDecided;
}

function describe(row: LineageRow, { store, mark }: Look): string {
  if (mark !== undefined && row.leftBehind !== undefined && hasGoneOn(row, { store, mark }))
    return describeSecondHistory(row.leftBehind, { name: store.name, untilMs: pointTimeMs(mark.point) });
  if (mark?.lineage !== row.lineage) return `${store.name} served other metadata than this`;
  const time = new Date(pointTimeMs(mark.point)).toISOString();
  return `${store.name} ${servedNewer} than this, up to ${time}`;
}

function encodeRow(row: LineageRow): Uint8Array {
  const points = [...row.points].map(([id, some]) => [id, ...some]);
  return encode([version, row.lineage, row.former, points]);
}

/** @throws Error when the bytes are not a lineage row that this version can read */
function decodeRow(value: Uint8Array): LineageRow {
  const fields: unknown = decode(value);
  if (!Array.isArray(fields) || fields[0] !== version) {
    throw new Error('the lineage row has an unknown version');
  }
  const [, lineage, former, stores] = fields as readonly unknown[];
  if (typeof lineage !== 'string' || !Array.isArray(former) || !Array.isArray(stores)) {
    throw new Error('the lineage row is damaged');
  }
  const points = stores.map((entry: unknown): [number, bigint[]] => {
    const [id, ...some] = Array.isArray(entry) ? (entry as readonly (number | bigint)[]) : [];
    if (typeof id !== 'number') throw new Error('the lineage row is damaged');
    return [id, some.map(BigInt)];
  });
  return { lineage, former: former.map(String), points: new Map(points) };
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
