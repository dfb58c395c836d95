/** The stored entries of one subject. FORMAT.md describes the rows. */
import { bytes, integer, optional, text } from '../../backend/state/fields.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { defineRow, type ReadRow, type StateRow, type ValueOf } from '../../backend/state/row.ts';
import { isAbsenceCertain, tryBatch } from '../../backend/state/state_rows.ts';
import { ownText } from '../../base/files/text_file.ts';
import { given } from '../../base/given.ts';
import type { SecretSealer } from '../../iam/store/sealed_secret.ts';
import { essential, maxRowLocks, type Operation } from '../../s3db/database.ts';
import { digestOf, type Entry } from './entries.ts';
import type { SubjectName } from './subject.ts';

const headRows = defineRow({
  key: 'site:ledger:',
  kind: 'ledger',
  version: 1,
  fields: { root: text, mark: optional(text), scannedMs: optional(integer), revision: text },
});
const entryRows = defineRow({
  key: 'site:entry:',
  kind: 'entry of a ledger',
  version: 1,
  fields: { digest: text, sealed: bytes },
});
const maxBatch = { rows: maxRowLocks - 1, bytes: 2 * 1024 ** 2 };
const pageRows = 1000;

export interface Stored {
  readonly entry: Entry;
  /** Facts of the other site that are being applied. After a crash, they tell its changes from those of this site. */
  readonly incoming?: Entry | undefined;
  /** The whole facts of which `entry` has only parts, because they wait for versions. The other site may lose them meanwhile. */
  readonly awaited?: Entry | undefined;
  /** `Existing.createdMs` at the last scan. */
  readonly createdMs?: number | undefined;
}

interface Scanned {
  /** The subject's state, if it didn't change during the scan. */
  readonly mark?: string | undefined;
  /** When the scan began. */
  readonly scannedMs?: number | undefined;
}

/** The ledger as one round has read it. `write` keeps it current. */
export interface LedgerView {
  head: ReadRow<ValueOf<typeof headRows>> | undefined;
  readonly entries: Map<string, Stored>;
}

/** Another gateway has written the ledger since it was read. */
export class OvertakenError extends Error {
  override readonly name = 'OvertakenError';
}

export class Ledger {
  readonly #state: GlobalState;
  readonly #sealer: SecretSealer;
  readonly #subject: SubjectName;
  readonly #newStamp: () => string;
  readonly #head: typeof headRows;
  readonly #entries: StateRow<ValueOf<typeof entryRows>>;

  constructor(options: {
    readonly state: GlobalState;
    readonly sealer: SecretSealer;
    readonly subject: SubjectName;
    readonly newStamp: () => string;
  }) {
    this.#state = options.state;
    this.#sealer = options.sealer;
    this.#subject = options.subject;
    this.#newStamp = options.newStamp;
    this.#head = headRows.at(options.subject);
    this.#entries = entryRows.at(options.subject, '/');
  }

  async head(): Promise<Scanned & { readonly root: string }> {
    return (await this.#head.read(this.#state)) ?? { root: '0' };
  }

  exists(): Promise<boolean> {
    return this.#state.exists('state', this.#head.key);
  }

  /** Returns whether a row that wasn't found is really missing. */
  isComplete(signal: AbortSignal): Promise<boolean> {
    return isAbsenceCertain(this.#state, signal);
  }

  /** The head comes first, so that `write` notices every change during the read. */
  async read(): Promise<LedgerView> {
    const view: LedgerView = { head: await this.#head.find(this.#state), entries: new Map() };
    for await (const { key, row } of this.#entries.scan(this.#state)) {
      const name = this.#nameOf(key);
      view.entries.set(name, this.#open(name, row.sealed));
    }
    return view;
  }

  /** Returns a page of names with their digests. */
  async index(after: string | undefined): Promise<{ digests: [string, string][]; next?: string }> {
    const startAfter = after === undefined ? undefined : this.#entries.at(after).key;
    const { items, next } = await this.#state.scan({
      table: 'state',
      prefix: this.#entries.key,
      limit: pageRows,
      ...given({ startAfter }),
    });
    return {
      digests: items.map(({ key, value }) => [this.#nameOf(key), entryRows.decode(value).digest]),
      ...given({ next: next && this.#nameOf(next) }),
    };
  }

  async stored(name: string): Promise<Stored> {
    const row = await this.#entries.at(name).read(this.#state);
    return row === undefined ? { entry: {} } : this.#open(name, row.sealed);
  }

  /**
   * Removes all entries, and then the head.
   * @throws OvertakenError
   */
  async clear(): Promise<void> {
    const view = await this.read();
    await this.write(view, new Map([...view.entries.keys()].map((name) => [name, { entry: {} }])));
    const conditions = [this.#head.unchanged(view.head), essential];
    if (!(await tryBatch(this.#state, { conditions, operations: [this.#head.delete()] }))) refuseOvertaken();
  }

  /**
   * Stores entries in as many batches as they need, and what a scan has covered with the last one.
   * @throws OvertakenError
   */
  async write(view: LedgerView, changes: ReadonlyMap<string, Stored>, scan: Scanned = {}): Promise<void> {
    let root = BigInt(`0x${view.head?.row.root ?? '0'}`);
    let operations: Operation[] = [];
    let sizeBytes = 0;
    const flush = async ({ mark, scannedMs = view.head?.row.scannedMs }: Scanned): Promise<void> => {
      const row = { root: root.toString(16), mark, scannedMs, revision: this.#newStamp() };
      const head = this.#head.put(row);
      // A revocation must get through on a nearly full disk.
      const conditions = [this.#head.unchanged(view.head), essential];
      if (!(await tryBatch(this.#state, { conditions, operations: [...operations, head] })))
        refuseOvertaken();
      view.head = { key: head.key, bytes: head.value, row };
      [operations, sizeBytes] = [[], 0];
    };
    for (const [name, stored] of changes) {
      const sealed = this.#sealer.seal(JSON.stringify(stored), `${this.#subject}/${name}`);
      if (operations.length >= maxBatch.rows || (sizeBytes > 0 && sizeBytes + sealed.length > maxBatch.bytes))
        await flush({});
      const digest = digestIfAny(name, stored.entry);
      root ^= BigInt(`0x${digestIfAny(name, view.entries.get(name)?.entry ?? {})}`) ^ BigInt(`0x${digest}`);
      const isEmpty = digest === '0' && stored.incoming === undefined;
      const place = this.#entries.at(name);
      operations.push(isEmpty ? place.delete() : place.put({ digest, sealed }));
      sizeBytes += sealed.length;
      if (isEmpty) view.entries.delete(name);
      else view.entries.set(name, stored);
    }
    if (changes.size > 0 || scan.mark !== undefined) await flush(scan);
  }

  #nameOf(key: Uint8Array): string {
    return ownText(key.subarray(this.#entries.key.length));
  }

  #open(name: string, sealed: Uint8Array): Stored {
    return JSON.parse(this.#sealer.open(sealed, `${this.#subject}/${name}`)) as Stored;
  }
}

function refuseOvertaken(): never {
  throw new OvertakenError('another gateway is exchanging with the other site');
}

/** An entry without facts counts as none. */
export function digestIfAny(name: string, entry: Entry): string {
  return Object.keys(entry).length === 0 ? '0' : digestOf(name, entry);
}
