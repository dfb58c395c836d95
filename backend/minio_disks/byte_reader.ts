import { damaged } from './errors.ts';

/** Takes pieces of given lengths from a stream whose buffers aren't used again. */
export class ByteReader implements AsyncDisposable {
  readonly #source: AsyncIterator<Buffer>;
  #rest: Buffer = Buffer.alloc(0);

  constructor(source: AsyncIterable<Buffer>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** @throws UnreadableError if the stream ends before */
  async take(lengthBytes: number): Promise<Buffer> {
    const pieces: Buffer[] = [];
    let missing = lengthBytes;
    while (missing > this.#rest.length) {
      if (this.#rest.length > 0) pieces.push(this.#rest);
      missing -= this.#rest.length;
      const next = await this.#source.next();
      if (next.done === true) throw damaged('its content is cut short');
      this.#rest = next.value;
    }
    const last = this.#rest.subarray(0, missing);
    this.#rest = this.#rest.subarray(missing);
    return pieces.length === 0 ? last : Buffer.concat([...pieces, last]);
  }

  /** Returns the next bytes without taking them. They are fewer only at the end of the stream. */
  async peek(lengthBytes: number): Promise<Buffer> {
    while (this.#rest.length < lengthBytes) {
      const next = await this.#source.next();
      if (next.done === true) break;
      this.#rest = this.#rest.length === 0 ? next.value : Buffer.concat([this.#rest, next.value]);
    }
    return this.#rest.subarray(0, lengthBytes);
  }

  async *rest(): AsyncGenerator<Buffer> {
    while ((await this.peek(1)).length > 0) yield await this.take(this.#rest.length);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#source.return?.();
  }
}

/** Reads a number in groups of seven bits, the lowest first, and moves the position past it. */
export function readVarint(bytes: Buffer, position: { at: number }): number {
  for (let value = 0, scale = 1; scale < 2 ** 50; scale *= 128) {
    const byte = bytes[position.at++];
    if (byte === undefined) break;
    value += (byte & 127) * scale;
    if (byte < 128) return value;
  }
  throw damaged('a number is cut short or too large');
}
