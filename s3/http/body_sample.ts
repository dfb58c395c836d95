import { isUtf8 } from 'node:buffer';
import { ownText } from '../../base/files/text_file.ts';

/** Copy of the first bytes of a body, for the log. */
export class BodySample {
  readonly #bytes: Buffer;
  #seenBytes = 0;

  constructor(limitBytes: number) {
    this.#bytes = Buffer.alloc(limitBytes);
  }

  add(chunk: Uint8Array): void {
    const room = this.#bytes.length - this.#seenBytes;
    if (room > 0) this.#bytes.set(chunk.subarray(0, room), this.#seenBytes);
    this.#seenBytes += chunk.length;
  }

  /** Passes a stream on and samples it. It is no generator, because ending one that wasn't started doesn't end its source. */
  watch(stream: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    return {
      [Symbol.asyncIterator]: () => {
        const source = stream[Symbol.asyncIterator]();
        return {
          next: async () => {
            const result = await source.next();
            if (result.done !== true) this.add(result.value);
            return result;
          },
          return: async () => (await source.return?.()) ?? { done: true, value: undefined },
        };
      },
    };
  }

  /** Returns the sample as text or Base64. Undefined if the body was empty. */
  describe(): object | undefined {
    if (this.#seenBytes === 0) return undefined;
    const bytes = this.#bytes.subarray(0, this.#seenBytes);
    const truncated = this.#seenBytes > bytes.length;
    // The limit may cut a character of up to four bytes.
    const text = (truncated ? [0, 1, 2, 3] : [0])
      .map((cut) => bytes.subarray(0, Math.max(1, bytes.length - cut)))
      .find((start) => isUtf8(start));
    return text === undefined
      ? { base64: bytes.toString('base64'), truncated }
      : { text: ownText(text), truncated };
  }
}
