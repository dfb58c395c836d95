/**
 * Frees Node.js from libatomic, which a minimal Debian, Ubuntu or Red Hat system lacks.
 *
 * Node.js takes one function from that library, `__atomic_compare_exchange(size, object, expected, desired, ...)`, and
 * calls it only for eight bytes, for which processors have an instruction. A test checks every call. So this file puts
 * the function into the unused end of the executable segment. The names below are those of the System V gABI.
 */
import assert from 'node:assert/strict';
import { segmentsOf } from '../strip_elf.ts';
import type { Architecture } from './machine_code.ts';

const library = 'libatomic.so.1';

/** The function, in the strongest memory order. It stops the process at any other size. */
const instructions: Record<Architecture, readonly string[]> = {
  x64: [
    '4883ff08', //    cmp rdi, 8
    '7512', //        jne stop
    '488b02', //      mov rax, [rdx]
    '488b09', //      mov rcx, [rcx]
    'f0480fb10e', //  lock cmpxchg [rsi], rcx
    '488902', //      mov [rdx], rax
    '0f94c0', //      sete al
    'c3', //          ret
    '0f0b', //        stop: ud2
  ],
  arm64: [
    '1f2000f1', // cmp x0, #8
    '61010054', // b.ne stop
    '440040f9', // ldr x4, [x2]
    '630040f9', // ldr x3, [x3]
    '25fc5fc8', // again: ldaxr x5, [x1]
    'bf0004eb', // cmp x5, x4
    '61000054', // b.ne done
    '23fc06c8', // stlxr w6, x3, [x1]
    '86ffff35', // cbnz w6, again
    '450000f9', // done: str x5, [x2]
    'e0179f1a', // cset w0, eq
    'c0035fd6', // ret
    '000020d4', // stop: brk #0
  ],
};

const [PT_LOAD, PT_DYNAMIC, PF_X] = [1, 2, 1];
const [DT_NULL, DT_NEEDED, DT_STRTAB, DT_SYMTAB] = [0, 1, 5, 6];
const [DT_VERSYM, DT_VERNEED, DT_VERNEEDNUM] = [0x6ffffff0, 0x6ffffffe, 0x6fffffff];
const [STV_HIDDEN, SHN_ABS, VER_NDX_GLOBAL] = [2, 0xfff1, 1];
const [entryBytes, symbolBytes] = [16, 24];

/**
 * Changes the executable of Node.js in place.
 * @throws AssertionError if it needs more of the library than that function, or has no room for it
 */
export function dropLibatomic(file: Buffer, arch: Architecture): void {
  const dynamic = new DynamicSection(file);
  const version = dynamic.dropVersionsOf(library);
  const [symbols, versions] = [dynamic.table(DT_SYMTAB), dynamic.table(DT_VERSYM)];
  // Linkers put the strings right after the symbols.
  const count = (dynamic.table(DT_STRTAB) - symbols) / symbolBytes;
  const taken = Array.from({ length: count }, (_, at) => at).filter(
    (at) => file.readUInt16LE(versions + 2 * at) === version,
  );
  const names = taken.map((at) => dynamic.text(file.readUInt32LE(symbols + at * symbolBytes)));
  assert.deepEqual(names, ['__atomic_compare_exchange'], `Node.js needs other functions of ${library}`);
  for (const at of taken) {
    // The loader doesn't search for a hidden symbol, but takes its address as it is.
    const symbol = symbols + at * symbolBytes;
    file.writeUInt8(STV_HIDDEN, symbol + 5);
    file.writeUInt16LE(SHN_ABS, symbol + 6);
    file.writeBigUInt64LE(
      BigInt(appendCode(file, Buffer.from(instructions[arch].join(''), 'hex'))),
      symbol + 8,
    );
    file.writeUInt16LE(VER_NDX_GLOBAL, versions + 2 * at);
  }
  dynamic.dropNeeded(library);
}

/** Extends the executable segment by the code, and returns its address. */
function appendCode(file: Buffer, code: Buffer): number {
  const segments = segmentsOf(file).filter(({ type }) => type === PT_LOAD);
  const at = segments.findIndex(({ flags }) => (flags & PF_X) !== 0);
  const [text, next] = [segments[at], segments[at + 1]];
  assert(text !== undefined && next !== undefined, 'Node.js has no executable segment');
  const start = Math.ceil(text.size / 16) * 16;
  const size = start + code.length;
  assert(
    text.offset + size <= next.offset && text.address + size <= next.address,
    'Node.js has no room for code',
  );
  code.copy(file, text.offset + start);
  // Its sizes in the file and in memory.
  for (const field of [32, 40]) file.writeBigUInt64LE(BigInt(size), text.header + field);
  return text.address + start;
}

/** The table that tells the system's loader what a program needs. */
class DynamicSection {
  readonly #file: Buffer;
  /** Offsets of the entries, up to the one that ends the table. */
  readonly #entries: number[] = [];

  constructor(file: Buffer) {
    this.#file = file;
    const start = segmentsOf(file).find(({ type }) => type === PT_DYNAMIC)?.offset;
    assert(start !== undefined, 'Node.js is not linked dynamically');
    for (let at = start; at === start || this.#tag(at - entryBytes) !== DT_NULL; at += entryBytes)
      this.#entries.push(at);
  }

  /** Returns the offset in the file of the table that an entry names. */
  table(tag: number): number {
    const address = this.#value(this.#entry(tag));
    const segment = segmentsOf(this.#file).findLast(
      (each) => each.type === PT_LOAD && each.address <= address,
    );
    assert(segment !== undefined);
    return address - segment.address + segment.offset;
  }

  text(index: number): string {
    const start = this.table(DT_STRTAB) + index;
    return this.#file.toString('latin1', start, this.#file.indexOf(0, start));
  }

  dropNeeded(name: string): void {
    const entry = this.#entries.find(
      (at) => this.#tag(at) === DT_NEEDED && this.text(this.#value(at)) === name,
    );
    assert(entry !== undefined);
    this.#file.copyWithin(entry, entry + entryBytes, this.#entry(DT_NULL) + entryBytes);
  }

  /** Removes a library from the linked list of required versions, and returns the index of its only version. */
  dropVersionsOf(name: string): number {
    const file = this.#file;
    const [count, fileName, firstVersion, next] = [2, 4, 8, 12];
    let [before, at]: [number | undefined, number] = [undefined, this.table(DT_VERNEED)];
    while (this.text(file.readUInt32LE(at + fileName)) !== name) {
      assert(file.readUInt32LE(at + next) !== 0, `Node.js no longer needs ${name}`);
      [before, at] = [at, at + file.readUInt32LE(at + next)];
    }
    assert.equal(file.readUInt16LE(at + count), 1, `Node.js needs several versions of ${name}`);
    const step = file.readUInt32LE(at + next);
    assert(step !== 0, `${name} is the last of the list`);
    if (before === undefined) this.#add(DT_VERNEED, step);
    else file.writeUInt32LE(at + step - before, before + next);
    this.#add(DT_VERNEEDNUM, -1);
    return file.readUInt16LE(at + file.readUInt32LE(at + firstVersion) + 6);
  }

  #add(tag: number, amount: number): void {
    const entry = this.#entry(tag);
    this.#file.writeBigUInt64LE(BigInt(this.#value(entry) + amount), entry + 8);
  }

  #entry(tag: number): number {
    const entry = this.#entries.find((at) => this.#tag(at) === tag);
    assert(entry !== undefined, `Node.js has no dynamic entry ${tag}`);
    return entry;
  }

  #tag(entry: number): number {
    return this.#file.readUInt32LE(entry);
  }

  #value(entry: number): number {
    return Number(this.#file.readBigUInt64LE(entry + 8));
  }
}
