import { randomInt } from 'node:crypto';
import type { RemoteHeaders } from '../remotes/remote.ts';
import { REPLICA_HEADER } from './protocol.ts';

/** It begins anywhere, so that no other process and no earlier one has used the same numbers. */
let lastNumber = randomInt(2 ** 47);

/**
 * The writes of one transfer to a paired site. That site stores the number of each in the same batch as the write. So a
 * snapshot from before a write lacks its number, whatever the write has changed.
 */
export class Receipts {
  /** The receipt numbers of the successful writes. */
  readonly numbers: number[] = [];

  async write<T>(headers: RemoteHeaders, send: (headers: RemoteHeaders) => Promise<T>): Promise<T> {
    const number = ++lastNumber;
    const answer = await send({
      ...headers,
      [REPLICA_HEADER]: `${headers[REPLICA_HEADER]}&receipt=${number}`,
    });
    this.numbers.push(number);
    return answer;
  }
}
