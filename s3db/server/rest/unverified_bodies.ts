import type { IncomingMessage } from 'node:http';
import { ClientCounts } from '../../../base/client_counts.ts';
import { clientNetwork } from '../../../base/client_network.ts';
import { ApiError } from './api_error.ts';

/** Memory for all bodies whose signature can't be checked before they were read. */
const maxBytes = 64 * 1024 * 1024;
const maxBytesOfClient = maxBytes / 2;

/** Limits the memory for bodies that must be read before the signature of their request can be checked. */
export class UnverifiedBodies {
  readonly #ofClients = new ClientCounts();
  #bytes = 0;

  /**
   * Runs `read` while the request may use as much memory as its body can have.
   * @throws ApiError Unavailable if others use it.
   */
  async within<T>(
    incoming: IncomingMessage,
    options: { readonly maxBytes: number },
    read: () => Promise<T>,
  ): Promise<T> {
    const bytes = Math.min(options.maxBytes, Number(incoming.headers['content-length'] ?? options.maxBytes));
    const client = clientNetwork(incoming.socket.remoteAddress);
    if (this.#bytes + bytes > maxBytes || this.#ofClients.of(client) + bytes > maxBytesOfClient) {
      throw new ApiError(
        'Unavailable',
        'too many requests without the header x-amz-content-sha256 are in progress; with it, this limit does not apply',
      );
    }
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
