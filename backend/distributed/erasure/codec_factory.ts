import { readFile } from 'node:fs/promises';

import { checkShape } from './codec.ts';
import type { Allocate, Codec, CodeShape } from './codec.ts';
import { CrateCodec } from './crate_codec.ts';
import { KernelCodec } from './kernel_codec.ts';
import { webAssembly } from '../../../base/webassembly.ts';
import type { CompiledModule } from '../../../base/webassembly.ts';

/** Path of the SIMD kernel, a WebAssembly file next to this one. */
const kernelPath = new URL('kernel.wasm', import.meta.url);

/**
 * Creates codecs. Uses the SIMD kernel if the runtime supports it, otherwise the slower WebAssembly build of the Rust
 * crate. Both produce the same bytes. `kind` tells which one is used, so that the caller can log it.
 */
export class CodecFactory {
  readonly kind: 'kernel' | 'crate';
  readonly #module: CompiledModule | undefined;
  readonly #codecs = new Map<string, Codec>();

  readonly #allocate: Allocate;

  private constructor(module: CompiledModule | undefined, allocate: Allocate) {
    this.#module = module;
    this.#allocate = allocate;
    this.kind = module === undefined ? 'crate' : 'kernel';
  }

  /** @throws Error when the kernel was not built (`make build`) */
  static async open(
    allocate: Allocate = (sizeBytes) => Buffer.allocUnsafeSlow(sizeBytes),
  ): Promise<CodecFactory> {
    let bytes: Uint8Array<ArrayBuffer>;
    try {
      bytes = await readFile(kernelPath);
    } catch (cause) {
      throw new Error(`cannot read ${kernelPath.pathname}: build it with "make build"`, { cause });
    }
    const module = webAssembly.validate(bytes) ? await webAssembly.compile(bytes) : undefined;
    return new CodecFactory(module, allocate);
  }

  /**
   * Returns the codec for these numbers of data and parity blocks. All callers share it.
   * @throws RangeError for an impossible shape
   */
  codec(shape: CodeShape): Codec {
    checkShape(shape);
    const key = `${shape.data}+${shape.parity}`;
    let codec = this.#codecs.get(key);
    if (codec === undefined) {
      codec =
        this.#module === undefined
          ? CrateCodec.create(shape)
          : new KernelCodec(shape, { module: this.#module, allocate: this.#allocate });
      this.#codecs.set(key, codec);
    }
    return codec;
  }
}
