/**
 * Finds keys that a running MinIO doesn't list. It stores the key `a` as a folder, and doesn't enter that folder while `a`
 * has a version or a delete marker. Neither the prefix `a/` nor `a/b`, a delimiter or a marker changes that, but:
 *
 * - A prefix such as `a/d/` is listed as usual. The name `d` must come from a key that is known: one that a client has
 *   used, or one that MinIO lists because it lies in another erasure set than `a`.
 * - If there is also a key `a/`, any prefix such as `a/b` is listed, unless it matches MinIO's own file `a/xl.meta`.
 *
 * The source gets no request unless a key has arrived below another one.
 */
import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { RemoteListing } from '../remotes/remote.ts';
import { scanPages } from '../state/state_rows.ts';
import { ROWS } from './rows.ts';
import {
  compareKeys,
  isImpossibleName,
  listHistories,
  maxPageKeys,
  readHistory,
  type History,
} from './source.ts';
import { hasArrived, type Transfer } from './transfer.ts';

const rowsPerPage = 250;
const readsAtOnce = 32;
/** A lead that is forgotten is only followed again. */
const maxRememberedLeads = 100_000;

const ownFile = 'xl.meta';
/** As prefixes, these match `ownFile` or are refused, so they need one more character. */
const stems = ['.', 'x', 'xl'];
const printable = Array.from({ length: 95 }, (_, at) => String.fromCharCode(0x20 + at));
/** About 270 beginnings of the names before `ownFile`. One listing with a marker has all later names. */
const beginnings = ['', ...stems]
  .flatMap((stem) => printable.map((character) => stem + character))
  .filter((name) => name < ownFile && !ownFile.startsWith(name) && !/^\.\.?$|\/$/.test(name));

/** A place that may have hidden keys. */
interface Lead {
  /** The key that hides them. */
  readonly parent: string;
  /** `parent/`, or a folder directly in it. */
  readonly folder: string;
}

export interface HiddenPage {
  /** The key that hides these keys, and maybe more. */
  readonly parent: string;
  /** They can include keys that have arrived, or that MinIO lists. */
  readonly histories: readonly History[];
}

/**
 * Follows the leads among the keys that have arrived, from behind `after` up to `upTo`, or to the end. Copy each page before
 * you ask for the next, because its keys can hide more.
 */
export async function* findHiddenKeys(
  transfer: Transfer,
  { after, upTo }: { readonly after: string; readonly upTo: string | undefined },
): AsyncGenerator<HiddenPage> {
  const { context, migration, source } = transfer;
  const search = new Search(transfer);
  const prefix = ROWS.arrived(migration, '').key;
  const startAfter = ROWS.arrived(migration, after).key;
  const request = { table: 'state', prefix, startAfter, limit: rowsPerPage } as const;
  for await (const { items } of scanPages(context.state, request)) {
    source.signal?.throwIfAborted();
    const keys = items
      .map(({ key }) => Buffer.from(key.subarray(prefix.length)).toString())
      .filter((key) => upTo === undefined || compareKeys(key, upTo) <= 0);
    // The range before this one has searched the folder in which it ended.
    yield* search.follow(keys.flatMap(leadsOf).filter(({ folder }) => !after.startsWith(folder)));
    if (keys.length < items.length) return;
  }
}

/** Returns a lead for each key that could hide this one. */
function leadsOf(key: string): Lead[] {
  const slashes = [...key.matchAll(/\//g)].map(({ index }) => index);
  return slashes.map((index, at) => ({
    parent: key.slice(0, index),
    folder: key.slice(0, (slashes[at + 1] ?? index) + 1),
  }));
}

class Search {
  readonly #transfer: Transfer;
  readonly #followed = new Set<string>();

  constructor(transfer: Transfer) {
    this.#transfer = transfer;
  }

  async *follow(leads: readonly Lead[]): AsyncGenerator<HiddenPage> {
    const parents = [...new Set(leads.map(({ parent }) => parent))];
    const isKey = await mapConcurrently(parents, readsAtOnce, (key) => hasArrived(this.#transfer, key));
    const keys = new Set(parents.filter((_, at) => isKey[at]));
    for (const [parent, below] of Map.groupBy(leads, (lead) => lead.parent)) {
      if (!keys.has(parent)) continue;
      const fresh = below.filter((lead) => this.#isNew(lead));
      // Keys that clients write here count as arrived too.
      if (fresh.length === 0 || !(await this.#isAtSource(parent))) continue;
      yield { parent, histories: [] };
      for (const { folder } of fresh) {
        if (folder !== `${parent}/`) yield* this.#list(parent, { prefix: folder });
        else if (await this.#isAtSource(folder)) yield* this.#listByBeginnings(parent);
      }
    }
  }

  async *#listByBeginnings(parent: string): AsyncGenerator<HiddenPage> {
    const folder = `${parent}/`;
    for (const name of stems.filter((stem) => stem !== '.')) {
      yield { parent, histories: [await readHistory(this.#transfer.source, folder + name)] };
      yield* this.follow([{ parent, folder: `${folder}${name}/` }]);
    }
    for (const name of beginnings) yield* this.#list(parent, { prefix: folder + name, delimiter: '/' });
    yield* this.#list(parent, { prefix: folder, delimiter: '/', keyMarker: `${folder}${ownFile} ` });
  }

  async *#list(parent: string, listing: Omit<RemoteListing, 'maxKeys'>): AsyncGenerator<HiddenPage> {
    const { source, turn } = this.#transfer;
    await turn?.();
    try {
      for await (const { histories, prefixes } of listHistories(source, {
        ...listing,
        maxKeys: maxPageKeys,
      })) {
        if (histories.length > 0) yield { parent, histories };
        yield* this.follow([
          ...prefixes.map((folder) => ({ parent, folder })),
          ...histories
            .flatMap(({ key }) => leadsOf(key))
            .filter((lead) => lead.parent.length > parent.length),
        ]);
      }
    } catch (error) {
      // No key begins with a prefix that MinIO refuses.
      if (!isImpossibleName(error)) throw error;
    }
  }

  #isNew({ parent, folder }: Lead): boolean {
    if (this.#followed.size >= maxRememberedLeads) this.#followed.clear();
    const name = `${parent.length} ${folder}`;
    if (this.#followed.has(name)) return false;
    this.#followed.add(name);
    return true;
  }

  async #isAtSource(key: string): Promise<boolean> {
    return (await readHistory(this.#transfer.source, key)).versions.length > 0;
  }
}
