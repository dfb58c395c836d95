import { byteString } from '../base/bytes/byte_string.ts';
import { activeSpans, joinSpans, withSpans, type Spans } from '../base/tracing.ts';
import type { ReadOptions } from './database.ts';

export interface RowName {
  readonly table: string;
  readonly key: Uint8Array;
}

type Value = Uint8Array | undefined;
type ReadMany = (rows: readonly RowName[], options: ReadOptions) => Promise<readonly Value[]>;

interface Bundle {
  readonly options: ReadOptions;
  readonly rows: Map<string, RowName & { readonly answer: PromiseWithResolvers<Value> }>;
  /** Spans of all callers. Otherwise the call would belong to the trace of the first one alone. */
  spans: Spans;
}

/** Maximum number of rows in one call. A replica answers so many at once, however large they are. */
export const maxGatheredRows = 128;

/**
 * Combines the reads of single rows that are asked for in one turn of the event loop into one call, with one deadline and
 * one read index. A row that several callers ask for is read once, and they get the same bytes. The reads stay
 * linearizable, because nobody joins a call that has begun.
 */
export class GatheredReads {
  readonly #readMany: ReadMany;
  #bundles: Bundle[] = [];

  constructor(readMany: ReadMany) {
    this.#readMany = readMany;
  }

  /** The table and the key must be valid, because an invalid one would fail the reads of others. */
  get({ table, key }: RowName, options: ReadOptions): Promise<Value> {
    const bundle = this.#bundleFor(options);
    bundle.spans = joinSpans(bundle.spans, activeSpans());
    const { rows } = bundle;
    const name = `${table}/${byteString(key)}`;
    let row = rows.get(name);
    if (row === undefined) {
      row = { table, key, answer: Promise.withResolvers() };
      rows.set(name, row);
    }
    return row.answer.promise;
  }

  #bundleFor(options: ReadOptions): Bundle {
    const last = this.#bundles.at(-1);
    if (last === undefined) setImmediate(() => this.#flush());
    else if (last.rows.size < maxGatheredRows && areEqual(last.options, options)) return last;
    const bundle = { options, rows: new Map(), spans: undefined };
    this.#bundles.push(bundle);
    return bundle;
  }

  #flush(): void {
    const bundles = this.#bundles;
    this.#bundles = [];
    for (const bundle of bundles) void withSpans(bundle.spans, () => this.#read(bundle));
  }

  async #read(bundle: Bundle): Promise<void> {
    const rows = [...bundle.rows.values()];
    try {
      const values = await this.#readMany(rows, bundle.options);
      rows.forEach(({ answer }, at) => answer.resolve(values[at]));
    } catch (error) {
      for (const { answer } of rows) answer.reject(error);
    }
  }
}

function areEqual(a: ReadOptions, b: ReadOptions): boolean {
  return a.consistency === b.consistency && a.deadlineMs === b.deadlineMs && a.signal === b.signal;
}
