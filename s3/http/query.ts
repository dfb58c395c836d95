import { decodeForm } from './percent.ts';

/** The decoded query of a request. If a name is repeated, the first value counts. */
export class Query {
  readonly #values: ReadonlyMap<string, string>;
  /** Further values of names, not yet decoded. */
  readonly #repeated: readonly (readonly [string, string])[];

  private constructor(
    values: ReadonlyMap<string, string>,
    repeated: readonly (readonly [string, string])[] = [],
  ) {
    this.#values = values;
    this.#repeated = repeated;
  }

  static readonly empty = new Query(new Map());

  /**
   * Parses a query string.
   * @param rawQuery without `?`.
   * @throws S3Error InvalidURI if the percent-encoding is invalid.
   */
  static parse(rawQuery: string): Query {
    if (rawQuery === '') return Query.empty;
    const values = new Map<string, string>();
    const repeated: [string, string][] = [];
    for (const pair of rawQuery.split('&')) {
      if (pair === '') continue;
      const at = pair.indexOf('=');
      const name = decodeForm(at < 0 ? pair : pair.slice(0, at));
      const value = at < 0 ? '' : pair.slice(at + 1);
      if (values.has(name)) repeated.push([name, value]);
      else values.set(name, decodeForm(value));
    }
    return new Query(values, repeated);
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** Returns the value, which may be empty, or undefined if the name is absent. */
  get(name: string): string | undefined {
    return this.#values.get(name);
  }

  /**
   * Returns all values of a name that may be repeated.
   * @throws S3Error InvalidURI
   */
  all(name: string): string[] {
    const first = this.#values.get(name);
    const others = this.#repeated.flatMap(([other, value]) => (other === name ? [decodeForm(value)] : []));
    return first === undefined ? [] : [first, ...others];
  }

  /** Returns a copy without a parameter. */
  without(name: string): Query {
    return new Query(new Map([...this.#values].filter(([other]) => other !== name)), this.#repeated);
  }

  get size(): number {
    return this.#values.size;
  }

  entries(): IterableIterator<[string, string]> {
    return this.#values.entries();
  }
}
