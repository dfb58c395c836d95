import { createCipheriv, createHash } from 'node:crypto';
import type { ShardKey } from '../../shards/shard_storage.ts';

/** One version of a shard. Its bytes are derived from name and version, so that a reader can identify them. */
export interface Version {
  readonly name: number;
  readonly version: number;
  readonly sizeBytes: number;
}

/** A possible state of a shard; `undefined` means absent. */
export type State = Version | undefined;

const zeros = Buffer.alloc(64 * 1024);

export function keyOf(name: number): ShardKey {
  return { contentId: createHash('sha256').update(String(name)).digest(), index: name % 256 };
}

/** Yields the bytes of a version in chunks. */
export function* contentOf({ name, version, sizeBytes }: Version): Generator<Buffer> {
  const key = createHash('sha256').update(`${name}/${version}`).digest().subarray(0, 16);
  const stream = createCipheriv('aes-128-ctr', key, Buffer.alloc(16));
  for (let left = sizeBytes; left > 0; left -= zeros.length)
    yield stream.update(zeros.subarray(0, Math.min(left, zeros.length)));
}

/**
 * Records the possible states of each shard: the last acknowledged one, and those that were begun since and never
 * answered. Only one caller at a time may change a shard.
 */
export class ShardLedger {
  readonly #states = new Map<number, State[]>();
  readonly #busy = new Set<number>();
  #nextVersion = 1;

  get names(): number[] {
    return [...this.#states.keys()];
  }

  /**
   * Reserves a shard for one caller.
   * @returns a function that ends the reservation, or undefined if another caller has the shard
   */
  claim(name: number): (() => void) | undefined {
    if (this.#busy.has(name)) return undefined;
    this.#busy.add(name);
    return () => this.#busy.delete(name);
  }

  possible(name: number): readonly State[] {
    return this.#states.get(name) ?? [undefined];
  }

  /** Adds a possible state: a new version of the given size, or absent if the size is undefined. */
  begin(name: number, sizeBytes: number | undefined): State {
    const state = sizeBytes === undefined ? undefined : { name, version: this.#nextVersion++, sizeBytes };
    this.#states.set(name, [...this.possible(name), state]);
    return state;
  }

  /** Makes this the only possible state, because it was acknowledged, or read while nothing could change it. */
  settle(name: number, state: State): void {
    this.#states.set(name, [state]);
  }
}

/**
 * Returns the possible state that matches the bytes.
 * @throws Error if there is none
 */
export function recognise(
  name: number,
  seen: { readonly bytes: Buffer | undefined; readonly possible: readonly State[] },
): State {
  const { bytes, possible } = seen;
  for (const state of possible) {
    if (bytes === undefined ? state === undefined : state !== undefined && holds(bytes, state)) return state;
  }
  const states = possible
    .map((state) => (state === undefined ? 'absent' : JSON.stringify(state)))
    .join(' or ');
  const found =
    bytes === undefined
      ? 'is absent'
      : `has ${bytes.length} bytes that begin with ${bytes.subarray(0, 16).toString('hex')}`;
  throw new Error(`shard ${name} ${found}; it should be ${states}`);
}

function holds(bytes: Buffer, version: Version): boolean {
  if (bytes.length !== version.sizeBytes) return false;
  let at = 0;
  for (const piece of contentOf(version)) {
    if (!bytes.subarray(at, at + piece.length).equals(piece)) return false;
    at += piece.length;
  }
  return true;
}
