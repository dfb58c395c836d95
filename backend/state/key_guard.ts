import type { Batch } from '../../s3db/database.ts';
import { InvalidRequestError } from '../../s3db/errors.ts';
import { startsWith } from '../../s3db/key_bytes.ts';
import { stateKeys } from './keys.ts';

/** The declared keys up to their first part that varies, by their first byte, so that a write compares only a few. */
const declared = Map.groupBy(
  stateKeys
    .flatMap(({ keys }) => Object.keys(keys))
    .map((pattern) => ({ start: Buffer.from(pattern.split('{')[0] ?? ''), isWhole: !pattern.includes('{') })),
  ({ start }) => start[0],
);

/**
 * Refuses a batch that writes a row of table `state` whose key is not in keys.ts. Any row may be deleted, such as one
 * that a later version has left. Restores and users of s3db don't pass here, so they can write every key.
 * Neither does a backend of the library that has its user's observers or workers.
 * @throws InvalidRequestError
 */
export function refuseUndeclared({ operations }: Batch): void {
  for (const { type, table, key } of operations) {
    if (type !== 'put' || table !== 'state' || isDeclared(key)) continue;
    const shown = JSON.stringify(Buffer.from(key.subarray(0, 40)).toString());
    throw new InvalidRequestError(`the key ${shown} of table state is not declared in backend/state/keys.ts`);
  }
}

function isDeclared(key: Uint8Array): boolean {
  const candidates = declared.get(key[0]) ?? [];
  return candidates.some(({ start, isWhole }) => (isWhole ? start.equals(key) : startsWith(key, start)));
}
