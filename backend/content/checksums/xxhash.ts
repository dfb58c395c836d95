import { createXXHash128, createXXHash3, createXXHash64, type IHasher } from 'hash-wasm';

export type XxHashAlgorithm = 'XXHASH64' | 'XXHASH3' | 'XXHASH128';
export type XxHashers = Readonly<Record<XxHashAlgorithm, IHasher>>;

export async function loadXxHashers(): Promise<XxHashers> {
  return {
    XXHASH64: await createXXHash64(),
    XXHASH3: await createXXHash3(),
    XXHASH128: await createXXHash128(),
  };
}

/** The xxHash of one stream. All streams share one WebAssembly instance, so each keeps its state between calls. */
export class RunningXxHash {
  readonly algorithm: XxHashAlgorithm;
  readonly #hasher: IHasher;
  #state: Uint8Array;

  constructor(algorithm: XxHashAlgorithm, hashers: XxHashers) {
    this.algorithm = algorithm;
    this.#hasher = hashers[algorithm];
    this.#state = this.#hasher.init().save();
  }

  update(data: Uint8Array): void {
    this.#state = this.#hasher.load(this.#state).update(data).save();
  }

  digest(): Uint8Array {
    return this.#hasher.load(this.#state).digest('binary');
  }
}
