/**
 * A map for the requests or calls that are under way, in the order of their start.
 *
 * A Map or Set replaces its table after every few deletions. If it has lived long, the discarded tables are in the old
 * generation, and keep their values alive until the next full collection: each request, with all its buffers. Here they
 * keep only empty boxes.
 */
export class InFlight<Value> {
  readonly #boxes = new Map<number, { value: Value | undefined }>();

  get size(): number {
    return this.#boxes.size;
  }

  get(id: number): Value | undefined {
    return this.#boxes.get(id)?.value;
  }

  set(id: number, value: Value): void {
    this.#boxes.set(id, { value });
  }

  /** Removes a value, and returns it. */
  delete(id: number): Value | undefined {
    const box = this.#boxes.get(id);
    if (box === undefined) return undefined;
    const { value } = box;
    box.value = undefined;
    this.#boxes.delete(id);
    return value;
  }

  clear(): void {
    this.#boxes.clear();
  }

  *values(): Generator<Value, void> {
    for (const { value } of this.#boxes.values()) yield value as Value;
  }
}
