/**
 * Releases the resources of streams that were dropped without being closed. Node.js ends the process if an open
 * FileHandle is garbage collected. This registry keeps a reference to the handle until `release` has closed it, so that
 * this cannot happen.
 */
const forgotten = new FinalizationRegistry<Resource>(({ release }) => {
  release?.().catch((error: unknown) => {
    process.emitWarning(error instanceof Error ? error : String(error), 'UnreadStreamWarning');
  });
});

interface Resource {
  release: (() => Promise<void>) | undefined;
}

/**
 * A stream that owns a resource (an open file, another stream) and releases it exactly once: at its end, on an error,
 * or when its reader stops early. This works even if nothing was read yet (then a generator's `finally` would not run).
 * If the stream is simply dropped, the resource is released when the stream is garbage collected.
 */
export class OwnedStream implements AsyncIterableIterator<Uint8Array> {
  /** Undefined once the stream has ended. */
  #source: AsyncIterator<Uint8Array> | undefined;
  readonly #resource: Resource;

  /** @param release must not refer to this stream, which could then never be garbage collected */
  constructor(source: AsyncIterable<Uint8Array>, release: () => Promise<void>) {
    this.#source = source[Symbol.asyncIterator]();
    this.#resource = { release };
    forgotten.register(this, this.#resource, this);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    if (this.#source === undefined) return { done: true, value: undefined };
    let result: IteratorResult<Uint8Array, unknown>;
    try {
      result = await this.#source.next();
    } catch (error) {
      await this.#end();
      throw error;
    }
    if (result.done !== true) return result;
    await this.#end();
    return { done: true, value: undefined };
  }

  async return(): Promise<IteratorResult<Uint8Array>> {
    if (this.#source !== undefined) {
      try {
        await this.#source.return?.();
      } finally {
        await this.#end();
      }
    }
    return { done: true, value: undefined };
  }

  async #end(): Promise<void> {
    const { release } = this.#resource;
    // Only a full collection frees what was in the registry, so it must not refer to the request's buffers any more.
    this.#source = this.#resource.release = undefined;
    forgotten.unregister(this);
    await release?.();
  }
}

/** Tells a stream that nobody will read the rest. */
export async function endStream(stream: AsyncIterable<Uint8Array>): Promise<void> {
  await stream[Symbol.asyncIterator]().return?.();
}
