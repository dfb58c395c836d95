/** Finds the steps that give each key the state that it had at one moment. */
import { given } from '../../../base/given.ts';
import type { Tags } from '../../backend.ts';
import type { GlobalState, Table } from '../../state/global_state.ts';
import type { Row } from '../../state/state_rows.ts';
import { afterAllOf, compareVersions, keyOfOrdered, orderedPrefix, versionsOfKey } from '../rows/row_keys.ts';
import {
  entriesOf,
  entriesUnder,
  keptVersion,
  keyOfEntry,
  undoEntries,
  type UndoEntry,
  type UndoOrder,
} from '../rows/undo_rows.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import { sinceOf } from '../versions/keeping.ts';
import { NULL_VERSION } from '../versions/versioning.ts';
import { isCover } from '../versions/withdrawn.ts';

const rowsPerPage = 1000;
/** If more delete markers hide a version, it is copied above them instead. */
const maxMarkers = 100;

/** A version as it was at the moment. */
export interface Past {
  readonly row: VersionRow;
  /** Row key of the entry that keeps it. Absent if it was still in the bucket when the step was planned. */
  readonly entryKey?: Uint8Array;
}

export type Step = { readonly key: string } & (
  | /** Brings back a version or delete marker, or its tags. */ {
      readonly kind: 'version' | 'tags';
      readonly past: Past;
    }
  | /** Removes a delete marker that was added since. */ {
      readonly kind: 'unhide';
      readonly versionId: string;
    }
  | /** Makes the key show this object. */ { readonly kind: 'show'; readonly past: Past }
  | /** Deletes an object that an undo has brought back since. */ { readonly kind: 'hide' }
);

/** Follows the steps of each key. */
export interface EndOfKey {
  readonly kind: 'end';
  readonly key: string;
  /** When the newest object was written that came after the moment, and has been deleted or overwritten too. */
  readonly youngerMs: number | undefined;
}

export interface PlanOptions {
  readonly order: UndoOrder;
  /** The key after which to begin. */
  readonly after: string | undefined;
  /** Whether the bucket's versions are read too. Without them, only keys with entries are looked at. */
  readonly readsVersions: boolean;
  /** Whether the target gets all versions, and not only the current ones. */
  readonly restoresVersions: boolean;
  /** Whether delete markers may be removed. Replication wouldn't always pass that on. */
  readonly removesMarkers: boolean;
}

/** Yields the steps in the order of their keys. It holds a page of rows and the changed tags of one key. */
export async function* planUndo(state: GlobalState, options: PlanOptions): AsyncGenerator<Step | EndOfKey> {
  const { order, after, readsVersions } = options;
  const { bucket, bucketId, prefix, isExact } = order;
  const entries = new Cursor(state, {
    table: 'state',
    prefix: (isExact ? entriesOf : entriesUnder)(bucketId, prefix).key,
    startAfter: after === undefined ? undefined : entriesOf(bucketId, after).at(Uint8Array.of(0xfe)).key,
    keyOf: keyOfEntry,
  });
  const versions = readsVersions
    ? new Cursor(state, {
        table: 'versions',
        prefix: (isExact ? versionsOfKey : orderedPrefix)(bucket, prefix),
        startAfter: after === undefined ? undefined : afterAllOf(bucket, after),
        keyOf: (rowKey) => keyOfOrdered(bucket, rowKey),
        // A version that is deleted meanwhile must be found as the one or as the other.
        onPage: () => entries.readAgain(),
      })
    : undefined;
  for (;;) {
    const keys = [await versions?.nextKey(), await entries.nextKey()].filter((key) => key !== undefined);
    const [key] = keys.sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
    if (key === undefined) return;
    const plan = new KeyPlan(key, options);
    for await (const { value } of versions?.rowsOf(key) ?? []) plan.addVersion(decodeVersion(value));
    for await (const row of entries.rowsOf(key)) yield* plan.addEntry(row.key, undoEntries.decode(row.value));
    entries.skipTo(entriesOf(bucketId, key).at(Uint8Array.of(0xfe)).key);
    yield* plan.finish();
  }
}

class KeyPlan {
  readonly #key: string;
  readonly #options: PlanOptions;
  /** The newest version or delete marker of the moment. */
  #top: Past | undefined;
  /** The versions and markers that were put above those of the moment, up to a limit. */
  readonly #newer: VersionRow[] = [];
  /** The versions whose tags have changed since, as they were before the first change. */
  readonly #retagged = new Map<string, VersionRow>();
  /** The newest version or delete marker that the key has now. */
  #head: VersionRow | undefined;
  #wasAbsent = false;
  #youngerMs: number | undefined;

  constructor(key: string, options: PlanOptions) {
    this.#key = key;
    this.#options = options;
  }

  /** Takes the versions that the key has now, the newest first. */
  addVersion(row: VersionRow): void {
    const { order } = this.#options;
    if (this.#top !== undefined || !isOwn(row) || Buffer.compare(row.bucketId, order.bucketId) !== 0) return;
    this.#head ??= row;
    if (sinceOf(row) <= order.toMs) this.#top = { row };
    else if (this.#newer.length <= maxMarkers) {
      if (this.#newer.length > 0) this.#noteYounger(row, sinceOf(row));
      this.#newer.push(row);
    }
  }

  /** Takes the key's entries, the oldest first. */
  *addEntry(entryKey: Uint8Array, entry: UndoEntry): Generator<Step> {
    const { order, restoresVersions } = this.#options;
    const { kind, version, sinceMs, endedMs } = entry;
    if (endedMs <= order.toMs) return;
    if (kind === 'absent') this.#wasAbsent = true;
    if (version === undefined || !isOwn(version)) return;
    const name = nameOf(version);
    if (keptVersion(entry) === undefined) {
      if (sinceMs <= order.toMs && !this.#retagged.has(name)) this.#retagged.set(name, version);
    } else if (sinceMs > order.toMs) this.#noteYounger(version, sinceMs);
    else {
      const past = { row: this.#withFormerTags(version), entryKey };
      if (this.#top === undefined || compareVersions(version, this.#top.row) >= 0) this.#top = past;
      if (restoresVersions && !this.#wouldHide(version)) yield { kind: 'version', key: this.#key, past };
    }
  }

  *finish(): Generator<Step | EndOfKey> {
    const { order, removesMarkers } = this.#options;
    const key = this.#key;
    const isInPlace = Buffer.compare(order.bucketId, order.targetId) === 0;
    const top =
      this.#top && (this.#top.entryKey ? this.#top : { row: this.#withFormerTags(this.#top.row, isInPlace) });
    if (isInPlace) for (const row of this.#retagged.values()) yield { kind: 'tags', key, past: { row } };
    if (top === undefined || top.row.deleteMarker === true) {
      if (this.#wasAbsent && isInPlace && order.takesBack) yield { kind: 'hide', key };
    } else {
      const above = this.#newer.filter((row) => compareVersions(row, top.row) > 0);
      const isOnlyHidden =
        this.#newer.length <= maxMarkers && above.every((row) => row.deleteMarker === true);
      if (isInPlace && removesMarkers && isOnlyHidden)
        for (const { versionId } of above) yield { kind: 'unhide', key, versionId };
      if (!isInPlace || top.entryKey !== undefined || above.length > 0)
        yield { kind: 'show', key, past: top };
    }
    yield { kind: 'end', key, youngerMs: this.#youngerMs };
  }

  /** Returns whether this is a delete marker whose return would take away the object that the key shows now. */
  #wouldHide(version: VersionRow): boolean {
    const head = this.#head;
    if (version.deleteMarker !== true || head === undefined || head.deleteMarker === true) return false;
    if (version.versionId === NULL_VERSION && head.versionId === NULL_VERSION) return true;
    return compareVersions(version, head) > 0 && !this.#options.order.takesBack;
  }

  /** @param needsStep whether the version stays in the bucket, so that its tags need a step of their own */
  #withFormerTags(version: VersionRow, needsStep = false): VersionRow {
    const former = this.#retagged.get(nameOf(version));
    if (former === undefined) return version;
    if (!needsStep) this.#retagged.delete(nameOf(version));
    const tags: Tags = former.tags ?? new Map();
    return { ...version, tags };
  }

  #noteYounger(row: VersionRow, sinceMs: number): void {
    if (row.deleteMarker !== true) this.#youngerMs = Math.max(this.#youngerMs ?? 0, sinceMs);
  }
}

/** Returns false for what a paired site has deleted. That is undone there. */
function isOwn(row: VersionRow): boolean {
  return row.withdrawn === undefined && !isCover(row);
}

/** Returns a text that tells one stay of a version at its key from all others. */
export function nameOf(row: VersionRow): string {
  return `${row.mtimeMs} ${sinceOf(row)} ${row.versionId}`;
}

interface CursorOptions {
  readonly table: Table;
  readonly prefix: Uint8Array;
  readonly startAfter: Uint8Array | undefined;
  /** Returns the object's key from a row key. */
  readonly keyOf: (rowKey: Uint8Array) => string;
  readonly onPage?: () => void;
}

/** Reads rows in the order of their objects' keys. */
class Cursor {
  readonly #state: GlobalState;
  readonly #options: CursorOptions;
  /** Row key of the last row that was taken. */
  #position: Uint8Array | undefined;
  /** The rest of the page, the last row first. */
  #rows: (Row & { readonly objectKey: string })[] = [];
  #isLastPage = false;

  constructor(state: GlobalState, options: CursorOptions) {
    this.#state = state;
    this.#options = options;
    this.#position = options.startAfter;
  }

  async nextKey(): Promise<string | undefined> {
    if (this.#rows.length === 0 && !this.#isLastPage) {
      const { table, prefix, keyOf, onPage } = this.#options;
      const request = { table, prefix, limit: rowsPerPage, ...given({ startAfter: this.#position }) };
      const { items, truncated } = await this.#state.scan(request);
      this.#rows = items.map((row) => ({ ...row, objectKey: keyOf(row.key) })).reverse();
      this.#isLastPage = !truncated;
      onPage?.();
    }
    return this.#rows.at(-1)?.objectKey;
  }

  async *rowsOf(objectKey: string): AsyncGenerator<Row> {
    while ((await this.nextKey()) === objectKey) {
      const [row] = this.#rows.splice(-1);
      if (row === undefined) return;
      this.#position = row.key;
      yield row;
    }
  }

  /** Makes the next page begin after this row key, which must be before all rows that are left. */
  skipTo(rowKey: Uint8Array): void {
    this.#position = rowKey;
  }

  /** Forgets the rows that were read ahead. */
  readAgain(): void {
    this.#rows = [];
    this.#isLastPage = false;
  }
}
