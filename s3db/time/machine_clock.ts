import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { ByteReader, ByteWriter } from '../../base/bytes/byte_codec.ts';

/** Reading of a machine's wall clock. */
export interface ClockReading {
  /** Name of the machine's clock. Processes with the same name share a clock. */
  readonly machine: string;
  /** Milliseconds since 1970. */
  readonly wallMs: number;
}

/**
 * File with an ID that Linux creates at each boot. All containers on a machine see the same ID, as they share its
 * clock.
 */
const bootIdPath = '/proc/sys/kernel/random/boot_id';

/** Returns a name for the clock of this machine. */
export function machineName(): string {
  try {
    return readFileSync(bootIdPath, 'latin1').trim();
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    return hostname();
  }
}

/**
 * Returns the latest time that the clocks of most machines have reached. `readings` has one reading per voter,
 * undefined for a voter that does not answer. Returns `one machine` if there is no other clock to compare with, and
 * undefined if too few voters answer.
 */
export function agreedTimeMs(
  readings: readonly (ClockReading | undefined)[],
): number | 'one machine' | undefined {
  const machines = new Map<string, number>();
  let unknown = 0;
  for (const reading of readings) {
    if (reading === undefined) unknown++;
    else machines.set(reading.machine, Math.min(reading.wallMs, machines.get(reading.machine) ?? Infinity));
  }
  const count = machines.size + unknown;
  if (count === 1 && unknown === 0) return 'one machine';
  const most = Math.floor(count / 2) + 1;
  return [...machines.values()].sort((a, b) => b - a)[most - 1];
}

export function encodeReading({ machine, wallMs }: ClockReading): Uint8Array {
  const out = new ByteWriter(64);
  out.u48(Math.min(Math.max(0, Math.floor(wallMs)), 2 ** 48 - 1));
  out.text(machine);
  return out.finish();
}

/**
 * Decodes a reading. Ignores further bytes, which a later version may add.
 * @throws MalformedBytesError
 */
export function decodeReading(bytes: Uint8Array): ClockReading {
  const input = new ByteReader(bytes);
  const wallMs = input.u48();
  return { machine: input.text(), wallMs };
}
