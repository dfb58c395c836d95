import { ownText } from '../../base/files/text_file.ts';
import { integer, optional, text } from '../state/fields.ts';
import type { GlobalState } from '../state/global_state.ts';
import { defineRow, type ValueOf } from '../state/row.ts';

/** Events that wait for their delivery. */
export const queuedEvents = defineRow<{ body: string; id?: string | undefined }>({
  key: 'notify:queue:',
  kind: 'queued event',
  version: 1,
  // Only an event that is resent has `id`. Others have their ID in their key.
  fields: { body: text, id: optional(text) },
});

/** Events that their destination has refused for good. */
export const deadLetters = defineRow({
  key: 'notify:dead:',
  kind: 'refused event',
  version: 1,
  fields: { body: text, reason: text, refusedMs: integer },
});
export type DeadLetterRow = ValueOf<typeof deadLetters>;

const PREFIX = queuedEvents.key;
/** Byte after the destination's name in row keys. */
const queueEnd: Uint8Array = Buffer.of(0);
const TIME_BYTES = 6;
const UNIQUE_BYTES = 8;

/** Returns the key prefix of queued events in table `state`, for one destination or for all. */
export function queuePrefix(destination?: string): Uint8Array {
  if (destination === undefined) return PREFIX;
  return Buffer.concat([PREFIX, Buffer.from(destination, 'utf8'), queueEnd]);
}

/** Returns the key prefix of a destination's dead letters, or with an event's ID the whole key. */
export function deadLetterPrefix(destination: string, id = ''): Uint8Array {
  return Buffer.concat([deadLetters.key, Buffer.from(destination, 'utf8'), queueEnd, Buffer.from(id, 'hex')]);
}

/** Returns the row key of a queued event. The events of a destination are sorted by time. */
export function queueKey(
  destination: string,
  event: { readonly atMs: number; readonly unique: Uint8Array },
): Uint8Array {
  const time = Buffer.alloc(TIME_BYTES);
  time.writeUIntBE(event.atMs, 0, TIME_BYTES);
  return Buffer.concat([queuePrefix(destination), time, event.unique.subarray(0, UNIQUE_BYTES)]);
}

export function timeOfQueueKey(key: Uint8Array): number {
  return Buffer.from(key).readUIntBE(key.length - TIME_BYTES - UNIQUE_BYTES, TIME_BYTES);
}

/** Returns the time of the oldest event that waits for one of the destinations, or Infinity. */
export async function oldestEventMs(state: GlobalState, destinations: readonly string[]): Promise<number> {
  const pages = await Promise.all(
    destinations.map((name) => state.scan({ table: 'state', prefix: queuePrefix(name), limit: 1 })),
  );
  return Math.min(...pages.flatMap(({ items }) => items.map(({ key }) => timeOfQueueKey(key))));
}

/** Returns the names of the destinations that have rows under the prefix of all queues, or of all dead letters. */
export async function destinationsUnder(state: GlobalState, prefix: Uint8Array): Promise<string[]> {
  const { prefixes } = await state.scan({ table: 'state', prefix, delimiter: queueEnd, limit: 1000 });
  return prefixes.map((one) => ownText(one.subarray(prefix.length, -queueEnd.length)));
}

/** Returns the event's ID for the receiver. It is the same for each delivery. */
export function eventIdOf(key: Uint8Array): string {
  return Buffer.from(key.subarray(key.length - TIME_BYTES - UNIQUE_BYTES)).toString('hex');
}
