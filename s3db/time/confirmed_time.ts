/**
 * The row by which a person confirms the time. A database that applies it moves its own time forward to that moment. It is
 * an ordinary row, so earlier versions store it and do nothing else.
 */
import type { Operation } from '../database.ts';

export const confirmedTimeRow = { table: 'state', key: Buffer.from('clock:confirmed') } as const;
const version = 1;
const timeBytes = 6;

export function confirmTime(timeMs: number): Operation {
  const value = Buffer.alloc(1 + timeBytes, version);
  value.writeUIntBE(timeMs, 1, timeBytes);
  return { type: 'put', ...confirmedTimeRow, value };
}

/** Returns the latest time that these operations confirm, in milliseconds since 1970; 0 if they confirm none. */
export function confirmedTimeIn(operations: readonly Operation[]): number {
  const { table, key } = confirmedTimeRow;
  let timeMs = 0;
  for (const operation of operations) {
    if (operation.type === 'put' && operation.table === table && key.equals(operation.key))
      timeMs = Math.max(timeMs, decodeConfirmedTime(operation.value));
  }
  return timeMs;
}

/** Returns the time in a value of the row; 0 if it has none. */
export function decodeConfirmedTime(value: Uint8Array | undefined): number {
  const isValid = value?.length === 1 + timeBytes && value[0] === version;
  return isValid ? Buffer.from(value).readUIntBE(1, timeBytes) : 0;
}
