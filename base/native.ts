/** The only module that uses the experimental `node:ffi`. Every caller also works without it. */
import { readFileSync } from 'node:fs';
import { release } from 'node:os';

/** Calls that Node's stable modules lack. A wrong address ends the process, or worse. */
export interface Native {
  addressOf(bytes: Uint8Array): bigint;
  /** Returns a detachable buffer over memory that it doesn't own. */
  view(address: bigint, lengthBytes: number): ArrayBuffer;
  /** Gives whole pages back to the system. Their content is undefined afterwards. */
  discard(address: bigint, lengthBytes: number): void;
  /**
   * Fills `target` from the page cache, on this thread. Returns false if it can't, for whatever reason: the caller then
   * reads in the ordinary way, which also reports errors. The file must be open with O_NOATIME, because an update of
   * the access time can wait for the file system's journal.
   */
  readCached(descriptor: number, target: Uint8Array, position: number): boolean;
}

interface Ffi {
  getRawPointer(bytes: ArrayBufferView): bigint;
  toArrayBuffer(address: bigint, lengthBytes: number, copies: boolean): ArrayBuffer;
  dlopen(path: null, signatures: object): { readonly functions: Libc };
}

interface Libc {
  madvise(address: bigint, lengthBytes: bigint, advice: number): number;
  getpagesize(): number;
  /** Takes the number of a system call and six arguments. Not every C library has a function for each call. */
  syscall(...words: bigint[]): number;
}

const signatures = {
  madvise: { arguments: ['pointer', 'u64', 'i32'], return: 'i32' },
  getpagesize: { arguments: [], return: 'i32' },
  syscall: { arguments: Array<string>(7).fill('u64'), return: 'i32' },
};

const MADV_DONTNEED = 4;
const RWF_NOWAIT = 8n;
const SYS_CACHESTAT = 451n;
const SYS_PREADV2 = process.arch === 'x64' ? 327n : 286n;

/** Undefined unless this is Linux on x64 or arm64 and Node has `node:ffi`, and with `S3D_NATIVE=off`. */
export const native: Native | undefined = load();

function load(): Native | undefined {
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) return undefined;
  if (process.env['S3D_NATIVE'] === 'off') return undefined;
  try {
    const ffi = importQuietly();
    if (ffi === undefined) return undefined;
    const library = ffi.dlopen(null, signatures);
    return {
      addressOf: (bytes) => ffi.getRawPointer(bytes),
      view: (address, lengthBytes) => ffi.toArrayBuffer(address, lengthBytes, false),
      discard(address, lengthBytes) {
        library.functions.madvise(address, BigInt(lengthBytes), MADV_DONTNEED);
      },
      readCached: cachedReader(ffi, library.functions),
    };
  } catch {
    // Another version of the module may refuse these calls, and so does Node's permission model.
    return undefined;
  }
}

/** Loads the module without its ExperimentalWarning, on which users of s3d cannot act. */
function importQuietly(): Ffi | undefined {
  const emitWarning: unknown = Reflect.get(process, 'emitWarning');
  process.emitWarning = () => undefined;
  try {
    return process.getBuiltinModule('node:ffi') as unknown as Ffi | undefined;
  } finally {
    Reflect.set(process, 'emitWarning', emitWarning);
  }
}

function cachedReader(ffi: Ffi, libc: Libc): Native['readCached'] {
  // Despite RWF_NOWAIT, recent kernels submit the reads of missing pages, which blocks if the disk's queue is full.
  // So cachestat(2) goes first where it exists. A seccomp filter may end the process for so new a call.
  const hasCachestat = release().localeCompare('6.5', 'en', { numeric: true }) >= 0;
  if (hasCachestat && !readFileSync('/proc/self/status', 'latin1').includes('Seccomp:\t0'))
    return () => false;

  const pageBytes = libc.getpagesize();
  // Two words for a `struct cachestat_range` or `struct iovec`, then five for a `struct cachestat`.
  const words = new BigUint64Array(new ArrayBuffer(7 * 8));
  const input = ffi.getRawPointer(words);
  const output = input + 16n;
  return (descriptor, target, position) => {
    if (target.length === 0 || position < 0) return false;
    const file = BigInt(descriptor);
    const offset = BigInt(position);
    words[0] = offset;
    words[1] = BigInt(target.length);
    if (hasCachestat) {
      const pages = Math.ceil(((position % pageBytes) + target.length) / pageBytes);
      if (libc.syscall(SYS_CACHESTAT, file, input, output, 0n, 0n, 0n) !== 0) return false;
      if (Number(words[2]) < pages) return false;
    }
    words[0] = ffi.getRawPointer(target);
    return libc.syscall(SYS_PREADV2, file, input, 1n, offset, 0n, RWF_NOWAIT) === target.length;
  };
}
