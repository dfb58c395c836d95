import { readProgramFile } from '../../../base/program_files.ts';
import { isal, minIsalBytes } from '../../../base/runtime/isal.ts';
import { webAssembly } from '../../../base/bytes/webassembly.ts';

/** Exports of the modules that are built from `assembly/crc64nvme.ts`. */
interface Crc64Exports {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly prepare: () => void;
  readonly update: (state: bigint, length: number) => bigint;
}

const WINDOW_OFFSET = 65_536;
const WINDOW_BYTES = 65_536;
const ALL_ONES = 0xffff_ffff_ffff_ffffn;

/**
 * CRC-64/NVME (reflected polynomial 0x9A6C9329AC4BC9B5, initial value and final XOR all ones), as in S3's
 * `x-amz-checksum-crc64nvme`. One instance serves any number of streams, because the caller keeps the checksum of each
 * stream.
 */
export class Crc64Nvme {
  readonly #update: Crc64Exports['update'];
  readonly #window: Uint8Array;

  private constructor(exports: Crc64Exports) {
    exports.prepare();
    this.#update = exports.update;
    this.#window = new Uint8Array(exports.memory.buffer, WINDOW_OFFSET, WINDOW_BYTES);
  }

  /**
   * Reads and compiles the WebAssembly file next to this one that suits the processor. `simd: false` takes the slower
   * one, which runs on every processor.
   */
  static async load({ simd = true }: { readonly simd?: boolean } = {}): Promise<Crc64Nvme> {
    const read = (name: string) => readProgramFile(new URL(name, import.meta.url));
    let bytes = await read(simd ? './crc64nvme_simd.wasm' : './crc64nvme.wasm');
    if (!webAssembly.validate(bytes)) bytes = await read('./crc64nvme.wasm');
    const { exports } = new webAssembly.Instance(await webAssembly.compile(bytes), {});
    return new Crc64Nvme(exports as unknown as Crc64Exports);
  }

  /** Continues a checksum with `data`. `previous` is the checksum of the data before it, or 0n at the start. */
  update(previous: bigint, data: Uint8Array): bigint {
    if (isal?.crc64nvme !== undefined && data.length >= minIsalBytes) return isal.crc64nvme(data, previous);
    let register = previous ^ ALL_ONES;
    for (let at = 0; at < data.length; at += WINDOW_BYTES) {
      const piece = data.subarray(at, at + WINDOW_BYTES);
      this.#window.set(piece);
      register = BigInt.asUintN(64, this.#update(register, piece.length));
    }
    return register ^ ALL_ONES;
  }
}
