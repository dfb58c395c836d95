import { ClientCounts } from './client_counts.ts';
import { clientNetwork } from './client_network.ts';

/** Memory for all bodies whose signature can't be checked before they were read. */
const maxBytes = 64 * 1024 * 1024;
const maxBytesOfClient = maxBytes / 2;

interface Body {
  /** Address of the client. */
  readonly address: string | undefined;
  readonly contentLength: string | undefined;
  readonly maxBytes: number;
  /** Returns the error for a body that finds no room. */
  readonly refusal: () => Error;
}

/** Limits the memory for bodies that must be read before the signature of their request can be checked. */
export class UnverifiedBodies {
  readonly #ofClients = new ClientCounts();
  #bytes = 0;

  /**
   * Runs `read` while the request may use as much memory as its body can have.
   * @throws the body's `refusal` if others use it.
   */
  async within<T>(body: Body, read: () => Promise<T>): Promise<T> {
    const bytes = Math.min(body.maxBytes, Number(body.contentLength ?? body.maxBytes));
    const client = clientNetwork(body.address);
    if (this.#bytes + bytes > maxBytes || this.#ofClients.of(client) + bytes > maxBytesOfClient)
      throw body.refusal();
    const release = this.#ofClients.add(client, bytes);
    this.#bytes += bytes;
    try {
      return await read();
    } finally {
      this.#bytes -= bytes;
      release();
    }
  }
}
