/**
 * Items in order of preference, which are computed only as far as somebody reads them. Most callers need a few of a
 * thousand nodes. It can be read many times, and always has the same items.
 */
export class Order<Item extends object> implements Iterable<Item> {
  readonly #known: Item[] = [];
  readonly #rest: Iterator<Item>;

  constructor(items: Iterable<Item>) {
    this.#rest = items[Symbol.iterator]();
  }

  /** Returns the item at an index from 0, or undefined beyond the end. */
  at(index: number): Item | undefined {
    while (this.#known.length <= index) {
      const next = this.#rest.next();
      if (next.done === true) break;
      this.#known.push(next.value);
    }
    return this.#known[index];
  }

  /** Returns the first items. There may be fewer than `count`. */
  first(count: number): Item[] {
    this.at(count - 1);
    return this.#known.slice(0, count);
  }

  find(fits: (item: Item) => boolean): Item | undefined {
    return this.filter(fits).at(0);
  }

  /** Returns the items that fit. `fits` is called when an item is first needed, and only once for each. */
  filter(fits: (item: Item) => boolean): Order<Item> {
    return new Order(this[Symbol.iterator]().filter(fits));
  }

  map<Other extends object>(convert: (item: Item) => Other): Order<Other> {
    return new Order(this[Symbol.iterator]().map(convert));
  }

  *[Symbol.iterator](): Generator<Item, undefined> {
    for (let index = 0, item = this.at(0); item !== undefined; item = this.at((index += 1))) yield item;
  }
}
