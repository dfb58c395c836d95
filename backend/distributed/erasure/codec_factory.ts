import { readProgramFile } from '../../../base/program_files.ts';
import { isal as installedIsal, type Isal } from '../../../base/runtime/isal.ts';
import { checkShape } from './codec.ts';
import type { Allocate, Codec, CodeShape } from './codec.ts';
import { CrateCodec } from './crate_codec.ts';
import { KernelCodec, type KernelModules } from './kernel_codec.ts';
import { webAssembly } from '../../../base/bytes/webassembly.ts';
import type { CompiledModule } from '../../../base/bytes/webassembly.ts';

/**
 * Creates codecs. Uses the SIMD kernel if the runtime supports it, with ISA-L if that is present, and otherwise the slower
 * WebAssembly build of the Rust crate. All produce the same bytes. `kind` tells which one is used, so that the caller can log it.
 */
export class CodecFactory {
  readonly kind: 'kernel' | 'crate';
  readonly #modules: KernelModules | undefined;
  readonly #codecs = new Map<string, Codec>();

  readonly #allocate: Allocate;
  readonly #isal: Isal | undefined;

  private constructor(modules: KernelModules | undefined, allocate: Allocate, isal: Isal | undefined) {
    this.#isal = isal;
    this.#modules = modules;
    this.#allocate = allocate;
    this.kind = modules === undefined ? 'crate' : 'kernel';
  }

  /** @throws Error when the kernel was not built (`make build`) */
  static async open(
    allocate: Allocate = (sizeBytes) => Buffer.allocUnsafeSlow(sizeBytes),
    { isal }: { readonly isal: Isal | undefined } = { isal: installedIsal },
  ): Promise<CodecFactory> {
    const [own, shared] = await Promise.all([compile('kernel.wasm'), compile('kernel_shared.wasm')]);
    return new CodecFactory(own && shared && { own, shared }, allocate, isal);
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
        this.#modules === undefined
          ? CrateCodec.create(shape)
          : new KernelCodec(shape, { modules: this.#modules, allocate: this.#allocate, isal: this.#isal });
      this.#codecs.set(key, codec);
    }
    return codec;
  }
}

/** Compiles a WebAssembly file next to this one. Returns undefined if the runtime lacks its instructions. */
async function compile(name: string): Promise<CompiledModule | undefined> {
  const path = new URL(name, import.meta.url);
  const bytes = await readProgramFile(path).catch((cause: unknown) => {
    throw new Error(`cannot read ${path.pathname}: build it with "make build"`, { cause });
  });
  return webAssembly.validate(bytes) ? webAssembly.compile(bytes) : undefined;
}
