/**
 * Counts what each client holds at the moment, such as connections or bytes. Clients that hold nothing aren't
 * remembered.
 */
export class ClientCounts {
  readonly #counts = new Map<string, number>();

  of(client: string): number {
    return this.#counts.get(client) ?? 0;
  }

  /** Adds an amount. Returns a function that must be called once, when the client gives it back. */
  add(client: string, amount = 1): () => void {
    this.#counts.set(client, this.of(client) + amount);
    return () => {
      const left = this.of(client) - amount;
      if (left === 0) this.#counts.delete(client);
      else this.#counts.set(client, left);
    };
  }
}
