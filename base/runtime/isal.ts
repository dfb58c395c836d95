/**
 * Intel's ISA-L, which computes erasure codes and CRCs with the processor's widest instructions. The executable brings it, and
 * other installations use the system's `libisal.so.2` if there is one. All callers work without it.
 */
import { native, type Native } from './native.ts';

export interface Isal {
  /** Continues a CRC, which is 0 at the start. */
  crc32(data: Uint8Array, previous: number): number;
  crc32c(data: Uint8Array, previous: number): number;
  /** Undefined before ISA-L 2.31. */
  readonly crc64nvme: ((data: Uint8Array, previous: bigint) => bigint) | undefined;
  /** Returns the tables for a matrix over GF(2^8), whose cells are given row by row. */
  tablesOf(matrix: { readonly rows: number; readonly cells: Uint8Array }): Uint8Array;
  /** Multiplies the matrix by the inputs, of which there is one for each column. All blocks have the same length. */
  multiply(tables: Uint8Array, inputs: readonly Uint8Array[], outputs: readonly Uint8Array[]): void;
}

/** Below this size, a call of the library costs more than it saves. */
export const minIsalBytes = 16 * 1024;

const signatures = {
  crc32_gzip_refl: { arguments: ['u32', 'pointer', 'u64'], return: 'u32' },
  crc32_iscsi: { arguments: ['pointer', 'i32', 'u32'], return: 'u32' },
  ec_init_tables: { arguments: ['i32', 'i32', 'pointer', 'pointer'], return: 'void' },
  ec_encode_data: { arguments: ['i32', 'i32', 'i32', 'pointer', 'pointer', 'pointer'], return: 'void' },
};
const newerSignatures = { crc64_rocksoft_refl: { arguments: ['u64', 'pointer', 'u64'], return: 'u64' } };
const bytesPerTable = 32;
const maxBlocks = 256;
/** Some functions take the length as a signed number of 32 bits. */
const maxCallBytes = 2 ** 30;

export const isal: Isal | undefined = load();

function load(): Isal | undefined {
  const { s3dOpenAddon } = globalThis as {
    s3dOpenAddon?: (name: string, open: (path: string) => void) => boolean;
  };
  if (native === undefined) return undefined;
  let loaded: Isal | undefined;
  const open = (path: string): void => void (loaded = openIsal(path));
  try {
    if (s3dOpenAddon?.('isal', open) !== true) open('libisal.so.2');
  } catch {
    // It isn't installed, or doesn't suit this system. `s3d version -json` tells whether it is used.
  }
  return loaded;
}

/** @throws if the library can't be loaded, or gives a wrong result */
export function openIsal(path: string): Isal {
  if (native === undefined) throw new Error('ISA-L needs node:ffi');
  const library = callsOf(native, path);
  if (!isRight(library)) throw new Error(`${path} computes wrong results on this processor`);
  return library;
}

function callsOf(calls: Native, path: string): Isal {
  const functions = calls.openLibrary(path, signatures);
  const [from, to] = [0, 1].map(() => new BigUint64Array(new ArrayBuffer(8 * maxBlocks))) as [
    BigUint64Array,
    BigUint64Array,
  ];
  return {
    crc32: (data, previous) => Number(functions.crc32_gzip_refl(previous, data, BigInt(data.length))),
    crc32c: (data, previous) => {
      let register = ~previous >>> 0;
      for (let at = 0; at < data.length; at += maxCallBytes) {
        const part = data.subarray(at, at + maxCallBytes);
        register = Number(functions.crc32_iscsi(part, part.length, register));
      }
      return ~register >>> 0;
    },
    crc64nvme: crc64Of(calls, path),
    tablesOf: ({ rows, cells }) => {
      // Small arrays lie in V8's heap, where they can move.
      const tables = Buffer.allocUnsafeSlow(bytesPerTable * cells.length + 128);
      functions.ec_init_tables(cells.length / rows, rows, Buffer.from(cells), tables);
      return tables;
    },
    multiply: (tables, inputs, outputs) => {
      const lengthBytes = outputs[0]?.length ?? 0;
      // The library checks nothing, and a block that went back to the pool too early is empty.
      const isFit = (block: Uint8Array): boolean => block.length === lengthBytes;
      const fitsTables = bytesPerTable * inputs.length * outputs.length <= tables.length;
      const fitsLimits =
        inputs.length <= maxBlocks && outputs.length <= maxBlocks && lengthBytes <= maxCallBytes;
      if (!inputs.every(isFit) || !outputs.every(isFit) || !fitsTables || !fitsLimits)
        throw new RangeError("the blocks don't fit each other or the matrix");
      for (const [at, block] of inputs.entries()) from[at] = calls.addressOf(block);
      for (const [at, block] of outputs.entries()) to[at] = calls.addressOf(block);
      functions.ec_encode_data(lengthBytes, inputs.length, outputs.length, tables, from, to);
    },
  };
}

function crc64Of(calls: Native, path: string): Isal['crc64nvme'] {
  try {
    const { crc64_rocksoft_refl: crc64 } = calls.openLibrary(path, newerSignatures);
    return (data, previous) => BigInt(crc64(previous, data, BigInt(data.length)));
  } catch {
    // This release lacks the function.
    return undefined;
  }
}

/** The input is long enough for the library's vector code. */
function isRight(library: Isal): boolean {
  const data = Buffer.alloc(4096, '123456789');
  const [ones, product] = [Buffer.alloc(data.length, 0x80), Buffer.alloc(data.length)];
  library.multiply(library.tablesOf({ rows: 1, cells: Uint8Array.of(1, 2) }), [data, ones], [product]);
  return (
    product.every((byte, at) => (byte ^ 0x1d) === data[at]) &&
    library.crc32(data, 0) === 0xc741bcf4 &&
    library.crc32c(data, 0) === 0x2ffd48d8 &&
    (library.crc64nvme === undefined || library.crc64nvme(data, 0n) === 0x5ce4705a86523c94n)
  );
}
