import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { minIsalBytes, type Isal } from '../../../base/runtime/isal.ts';
import { makeRoom } from '../../../base/make_room.ts';
import assert from 'node:assert/strict';

import type { Allocate, Codec, CodeShape, Pieces, ReconstructRequest } from './codec.ts';
import { multiply } from './galois.ts';
import { encodingMatrix, inverse, pickRows, product } from './matrix.ts';
import type { Matrix } from './matrix.ts';
import { PiecesCursor, piecesLength, slicePieces } from './pieces.ts';
import { webAssembly } from '../../../base/bytes/webassembly.ts';
import type { CompiledModule } from '../../../base/bytes/webassembly.ts';

/** Amount of data that the kernel processes at once, so that it fits into the second-level cache of a core. */
const workingSetBytes = 512 * 1024;
/** Number of bytes of each row that the kernel processes per step. */
const stepBytes = 32;
/**
 * Extra distance between the rows in memory. Without it, rows whose distance is a multiple of a big power of two would
 * compete for the same cache lines.
 */
const skewBytes = 96;
const bytesPerTable = 32;
/** Maximum number of cached reconstruction tables. Each has at most K * M * 32 bytes. */
const maxCachedPatterns = 64;

type Dot = (
  tables: number,
  input: number,
  output: number,
  inputs: number,
  outputs: number,
  stride: number,
  length: number,
) => void;

/** The multiplication tables of a matrix, for the WebAssembly kernel and for ISA-L. */
interface Tables {
  readonly nibbles: Uint8Array;
  readonly ofIsal: Uint8Array | undefined;
}

/** The kernel, compiled for a memory of its own and for the shared memory of the pool. */
export interface KernelModules {
  readonly own: CompiledModule;
  readonly shared: CompiledModule;
}

/**
 * Codec based on the WebAssembly SIMD kernel. A stripe in the pool's shared memory is encoded in place. Other blocks are
 * copied in slices into a memory of fixed size, and the results are copied out. If ISA-L is present, it does all but short
 * blocks and padding, wherever they lie.
 */
export class KernelCodec implements Codec {
  readonly data: number;
  readonly parity: number;
  readonly #matrix: Matrix;
  readonly #encodeTables: Tables;
  readonly #patterns = new Map<string, Tables>();
  readonly #memory: Uint8Array;
  readonly #dot: Dot;
  /** The kernel over the shared memory, and the tables for encoding in a buffer of the pool. */
  readonly #inPlace: { readonly dot: Dot; readonly tables: Uint8Array } | undefined;
  readonly #inputAt: number;
  readonly #outputAt: number;
  readonly #sliceBytes: number;
  readonly #strideBytes: number;
  /** Multiplication tables that are in the kernel's memory now. */
  #loaded: Uint8Array | undefined;

  readonly #allocate: Allocate;
  readonly #isal: Isal | undefined;

  constructor(
    shape: CodeShape,
    runtime: {
      readonly modules: KernelModules;
      readonly allocate: Allocate;
      readonly isal: Isal | undefined;
    },
  ) {
    const { modules } = runtime;
    this.#allocate = runtime.allocate;
    this.#isal = runtime.isal;
    this.data = shape.data;
    this.parity = shape.parity;
    const total = shape.data + shape.parity;
    this.#matrix = encodingMatrix(shape.data, shape.parity);
    const parityRows = Array.from({ length: shape.parity }, (_, row) => shape.data + row);
    this.#encodeTables = this.#tablesOf(pickRows(this.#matrix, parityRows));
    this.#sliceBytes = Math.floor(workingSetBytes / total / stepBytes) * stepBytes;
    this.#strideBytes = this.#sliceBytes + skewBytes;
    this.#inputAt = Math.ceil((shape.data * Math.max(shape.parity, 1) * bytesPerTable) / 64) * 64;
    this.#outputAt = this.#inputAt + shape.data * this.#strideBytes;
    const pages = Math.ceil((this.#outputAt + Math.max(shape.parity, 1) * this.#strideBytes) / 65_536);
    const memory = new webAssembly.Memory({ initial: pages, maximum: pages });
    this.#memory = new Uint8Array(memory.buffer);
    const instance = new webAssembly.Instance(modules.own, { env: { memory } });
    this.#dot = instance.exports['dot'] as Dot;
    const tables = bufferPool.takeShared(this.#encodeTables.nibbles.length);
    if (tables === undefined) return;
    const { exports } = new webAssembly.Instance(modules.shared, {
      env: { memory: bufferPool.sharedMemory },
    });
    tables.set(this.#encodeTables.nibbles);
    this.#inPlace = { dot: exports['dot'] as Dot, tables };
  }

  encode(data: readonly Pieces[], lengthBytes: number): Uint8Array[] {
    assert.equal(data.length, this.data, 'the number of data blocks');
    if (this.parity === 0) return [];
    const result = this.#allocate(this.parity * lengthBytes);
    const doneBytes = this.#isal === undefined ? this.#encodeInPlace(data, result) : 0;
    return this.#run(data, {
      tables: this.#encodeTables,
      outputs: this.parity,
      lengthBytes,
      result,
      doneBytes,
    });
  }

  /**
   * Encodes blocks that follow each other in shared memory, in whole steps up to the end of the shortest one. Returns
   * the number of bytes of each block that are done.
   */
  #encodeInPlace(data: readonly Pieces[], result: Uint8Array): number {
    const first = data[0]?.[0];
    if (this.#inPlace === undefined || first === undefined) return 0;
    const { dot, tables } = this.#inPlace;
    const [tablesAt, inputAt, outputAt] = [tables, first, result].map((bytes) => bufferPool.offsetOf(bytes));
    if (tablesAt === undefined || inputAt === undefined || outputAt === undefined) return 0;
    const stride = result.length / this.parity;
    let end = stride;
    for (const [i, [piece]] of data.entries()) {
      if (piece === undefined || bufferPool.offsetOf(piece) !== inputAt + i * stride) return 0;
      end = Math.min(end, piece.length);
    }
    end -= end % stepBytes;
    for (let done = 0; done < end; done += this.#sliceBytes) {
      const count = Math.min(this.#sliceBytes, end - done);
      dot(tablesAt, inputAt + done, outputAt + done, this.data, this.parity, stride, count);
    }
    return end;
  }

  reconstruct(present: readonly (Pieces | undefined)[], request: ReconstructRequest): Uint8Array[] {
    const { wanted, lengthBytes } = request;
    assert(present.length <= this.data + this.parity, 'more blocks than the code has');
    const inputs: Pieces[] = [];
    const indexes: number[] = [];
    for (const [index, block] of present.entries()) {
      if (block === undefined || inputs.length === this.data) continue;
      inputs.push(block);
      indexes.push(index);
    }
    if (inputs.length < this.data) {
      throw new RangeError(`${inputs.length} blocks are present, ${this.data} are needed`);
    }
    const results: Uint8Array[] = [];
    // Compute as many blocks at a time as there is room for. Usually one round is enough, because only missing blocks
    // are wanted.
    const room = Math.max(this.parity, 1);
    for (let from = 0; from < wanted.length; from += room) {
      const some = wanted.slice(from, from + room);
      const tables = this.#reconstructTables(indexes, some);
      const result = this.#allocate(some.length * lengthBytes);
      results.push(...this.#run(inputs, { tables, outputs: some.length, lengthBytes, result }));
    }
    return results;
  }

  /** Returns the multiplication tables with which the kernel computes the blocks `wanted` from the blocks `indexes`. */
  #reconstructTables(indexes: readonly number[], wanted: readonly number[]): Tables {
    const key = `${indexes.join()}>${wanted.join()}`;
    let tables = this.#patterns.get(key);
    if (tables === undefined) {
      const decoding = inverse(pickRows(this.#matrix, indexes));
      tables = this.#tablesOf(product(pickRows(this.#matrix, wanted), decoding));
      makeRoom(this.#patterns, maxCachedPatterns);
      this.#patterns.set(key, tables);
    }
    return tables;
  }

  #tablesOf(matrix: Matrix): Tables {
    return {
      nibbles: nibbleTables(matrix),
      ofIsal: matrix.rows === 0 ? undefined : this.#isal?.tablesOf(matrix),
    };
  }

  /** Computes the outputs up to the end of the shortest input. Returns the number of bytes of each that are done. */
  #runIsal(inputs: readonly Pieces[], { ofIsal }: Tables, outputs: readonly Uint8Array[]): number {
    if (this.#isal === undefined || ofIsal === undefined || (outputs[0]?.length ?? 0) < minIsalBytes)
      return 0;
    const cursors = inputs.map((input) => new PiecesCursor(input));
    for (let done = 0; ;) {
      const count = Math.min(this.#sliceBytes, ...cursors.map((cursor) => cursor.bytesInPiece()));
      if (count === 0) return done;
      const slices = outputs.map((output) => output.subarray(done, done + count));
      this.#isal.multiply(
        ofIsal,
        cursors.map((cursor) => cursor.take(count)),
        slices,
      );
      done += count;
    }
  }

  #run(
    inputs: readonly Pieces[],
    job: {
      readonly tables: Tables;
      readonly outputs: number;
      readonly lengthBytes: number;
      /** One buffer for all outputs, because they are written, sent and released together. */
      readonly result: Buffer;
      /** Bytes at the beginning of each output that are computed already. */
      readonly doneBytes?: number;
    },
  ): Uint8Array[] {
    const { tables, outputs, lengthBytes, result } = job;
    for (const input of inputs) {
      assert(piecesLength(input) <= lengthBytes, 'a block is longer than the block length of its stripe');
    }
    const blocks = Array.from({ length: outputs }, (_, j) =>
      result.subarray(j * lengthBytes, (j + 1) * lengthBytes),
    );
    const doneBytes = Math.max(job.doneBytes ?? 0, this.#runIsal(inputs, tables, blocks));
    const memory = this.#memory;
    if (this.#loaded !== tables.nibbles) {
      memory.set(tables.nibbles, 0);
      this.#loaded = tables.nibbles;
    }
    const cursors = inputs.map(
      (input) => new PiecesCursor(slicePieces(input, { from: doneBytes, to: lengthBytes })),
    );
    const stride = this.#strideBytes;
    for (let done = doneBytes; done < lengthBytes; done += this.#sliceBytes) {
      const count = Math.min(this.#sliceBytes, lengthBytes - done);
      const padded = Math.ceil(count / stepBytes) * stepBytes;
      let at = this.#inputAt;
      for (const cursor of cursors) {
        cursor.copyTo(memory.subarray(at, at + count));
        at += stride;
      }
      this.#dot(0, this.#inputAt, this.#outputAt, inputs.length, outputs, stride, padded);
      at = this.#outputAt;
      for (let j = 0; j < outputs; j += 1) {
        result.set(memory.subarray(at, at + count), j * lengthBytes + done);
        at += stride;
      }
    }
    return blocks;
  }
}

/**
 * Returns the multiplication tables for a matrix. They contain for each coefficient, row by row, its products with 0 to
 * 15 and with 0, 16, ... 240.
 */
function nibbleTables(matrix: Matrix): Uint8Array {
  const tables = new Uint8Array(matrix.cells.length * bytesPerTable);
  matrix.cells.forEach((coefficient, cell) => {
    for (let n = 0; n < 16; n += 1) {
      tables[cell * bytesPerTable + n] = multiply(coefficient, n);
      tables[cell * bytesPerTable + 16 + n] = multiply(coefficient, n << 4);
    }
  });
  return tables;
}
