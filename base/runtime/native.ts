/**
 * The only module that uses `node:ffi`, which is experimental. Its calls save CPU time and memory, and all but `Type=notify`
 * works without them: on Node.js 24, on other systems than Linux with glibc, and with `S3D_NATIVE=off`.
 */
import { constants, writeFileSync } from 'node:fs';
import { udpOptions, type UdpOptions } from './udp_options.ts';

/** Buffers for neighbouring bytes of a file. */
type Targets = readonly [Uint8Array] | readonly [Uint8Array, Uint8Array];

type Signatures<Name extends string> = Record<
  Name,
  { readonly arguments: readonly string[]; readonly return: string }
>;
type Functions<Name extends string, Result> = Record<
  Name,
  (...args: (number | bigint | string | ArrayBufferView)[]) => Result
>;

export interface Native extends UdpOptions {
  /** @throws if the system finds no such library, or it lacks a function */
  openLibrary<Name extends string>(path: string, wanted: Signatures<Name>): Functions<Name, number | bigint>;
  addressOf(bytes: Uint8Array): bigint;
  /** Returns a buffer over memory that it doesn't own. */
  view(address: bigint, lengthBytes: number): ArrayBuffer;
  /** Gives whole pages back to the system. They read as zeros afterwards. */
  discard(address: bigint, lengthBytes: number): void;
  /** Asks for pages of `hugePageBytes` in a range, if the system has such. */
  preferHugePages(address: bigint, lengthBytes: number): void;
  /** Prepares a file for `readCached`: a new access time would have to wait for the disk. Returns whether that worked. */
  keepAccessTime(descriptor: number): boolean;
  /** Says whether the system may read more of a file than a call asks for, as it does at first. */
  allowReadAhead(descriptor: number, isAllowed: boolean): void;
  /** Fills the targets if the page cache has all their bytes. After false, an ordinary read gets them, or the reason. */
  readCached(descriptor: number, targets: Targets, position: number): boolean;
  /** Opens, reads and closes a file of a local file system, if its path is cached too. */
  readCachedFile(path: string, targets: Targets, position: number): boolean;
  /** Gives the free memory of the C library's heap back to the system. */
  trimHeap(): void;
  /** Returns the descriptor of a new file in memory with these bytes, which nobody can change, or undefined. */
  sealedFile(name: string, bytes: Uint8Array): number | undefined;
  /** Keeps a descriptor open when the process replaces its program. */
  keepOnExec(descriptor: number): void;
  /** Sends a datagram to a Unix socket, which Node.js can't. Waits up to five seconds, and returns whether it was sent. */
  sendDatagram(path: string, bytes: Uint8Array): boolean;
}

const signatures = {
  close: { arguments: ['i32'], return: 'i32' },
  connect: { arguments: ['i32', 'pointer', 'u32'], return: 'i32' },
  fcntl: { arguments: ['i32', 'i32', 'i32'], return: 'i32' },
  getpagesize: { arguments: [], return: 'i32' },
  getsockname: { arguments: ['i32', 'pointer', 'pointer'], return: 'i32' },
  getsockopt: { arguments: ['i32', 'i32', 'i32', 'pointer', 'pointer'], return: 'i32' },
  madvise: { arguments: ['pointer', 'u64', 'i32'], return: 'i32' },
  malloc_trim: { arguments: ['u64'], return: 'i32' },
  memfd_create: { arguments: ['pointer', 'u32'], return: 'i32' },
  posix_fadvise: { arguments: ['i32', 'i64', 'i64', 'i32'], return: 'i32' },
  preadv2: { arguments: ['i32', 'pointer', 'i32', 'i64', 'i32'], return: 'i32' },
  sendto: { arguments: ['i32', 'pointer', 'u64', 'i32', 'pointer', 'u32'], return: 'i32' },
  setsockopt: { arguments: ['i32', 'i32', 'i32', 'pointer', 'u32'], return: 'i32' },
  socket: { arguments: ['i32', 'i32', 'i32'], return: 'i32' },
  syscall: { arguments: ['i64', 'i32', 'pointer', 'pointer', 'u64'], return: 'i32' },
};

type Libc = Functions<keyof typeof signatures, number>;

interface Ffi {
  dlopen<Name extends string>(
    name: string,
    wanted: Signatures<Name>,
  ): { readonly functions: Functions<Name, number> };
  getRawPointer(bytes: Uint8Array): bigint;
  toArrayBuffer(address: bigint, lengthBytes: number, copies: boolean): ArrayBuffer;
}

// These are the same on x64 and arm64.
const SYS_OPENAT2 = 437n;
const SYS_CACHESTAT = 451n;
const AF_UNIX = 1;
const AT_FDCWD = -100;
const F_ADD_SEALS = 1033;
const F_SETFD = 2;
const F_SETFL = 4;
const ALL_SEALS = 0xf;
const MADV_DONTNEED = 4;
const MADV_HUGEPAGE = 14;
const MFD_CLOEXEC = 1;
const MFD_ALLOW_SEALING = 2;
const O_CLOEXEC = 0o2000000;
const POSIX_FADV_NORMAL = 0;
const POSIX_FADV_RANDOM = 1;
const RESOLVE_CACHED = 0x20n;
const RWF_NOWAIT = 8;
const SO_SNDTIMEO = 21;
const SOCK_DGRAM = 2;
const SOL_SOCKET = 1;

export const hugePageBytes = 2 * 1024 * 1024;

export const native: Native | undefined = load();

function load(): Native | undefined {
  const isKnown = process.platform === 'linux' && ['x64', 'arm64'].includes(process.arch);
  if (!isKnown || process.env['S3D_NATIVE'] === 'off') return undefined;
  // A program that uses s3d as a library hasn't chosen this module, so it shouldn't be warned of it.
  const emitWarning: unknown = Reflect.get(process, 'emitWarning');
  process.emitWarning = () => undefined;
  try {
    const ffi = process.getBuiltinModule('node:ffi') as unknown as Ffi | undefined;
    return ffi && callsOf(ffi, ffi.dlopen('libc.so.6', signatures).functions);
  } catch {
    // The C library is another one, or the module is forbidden or has changed. Callers do without it in any case.
    return undefined;
  } finally {
    Reflect.set(process, 'emitWarning', emitWarning);
  }
}

function callsOf(ffi: Ffi, libc: Libc): Native {
  const pageBytes = libc.getpagesize();
  const struct = (fields: number): BigUint64Array => new BigUint64Array(new ArrayBuffer(8 * fields));
  const [vector, range, cached, how] = [struct(4), struct(2), struct(5), struct(3)];
  how.set([BigInt(constants.O_RDONLY | constants.O_NOATIME | O_CLOEXEC), 0n, RESOLVE_CACHED]);

  /** Newer kernels start to fetch missing pages despite RWF_NOWAIT, which can wait for the disk. They have cachestat. */
  const lacksPages = (descriptor: number, position: number, lengthBytes: number): boolean => {
    range[0] = BigInt(position);
    range[1] = BigInt(lengthBytes);
    const pages = Math.ceil((position + lengthBytes) / pageBytes) - Math.floor(position / pageBytes);
    return libc.syscall(SYS_CACHESTAT, descriptor, range, cached, 0n) === 0 && Number(cached[0]) < pages;
  };
  const readCached: Native['readCached'] = (descriptor, targets, position) => {
    let lengthBytes = 0;
    for (const [i, target] of targets.entries()) {
      vector[2 * i] = ffi.getRawPointer(target);
      vector[2 * i + 1] = BigInt(target.length);
      lengthBytes += target.length;
    }
    if (lengthBytes === 0 || lacksPages(descriptor, position, lengthBytes)) return false;
    return libc.preadv2(descriptor, vector, targets.length, BigInt(position), RWF_NOWAIT) === lengthBytes;
  };
  return {
    openLibrary: (path, wanted) => ffi.dlopen(path, wanted).functions,
    addressOf: (bytes) => ffi.getRawPointer(bytes),
    view: (address, lengthBytes) => ffi.toArrayBuffer(address, lengthBytes, false),
    discard: (address, lengthBytes) => void libc.madvise(address, BigInt(lengthBytes), MADV_DONTNEED),
    preferHugePages: (address, lengthBytes) => {
      // With larger pages, a huge one has 32 MiB or more.
      if (pageBytes === 4096) libc.madvise(address, BigInt(lengthBytes), MADV_HUGEPAGE);
    },
    keepAccessTime: (descriptor) => libc.fcntl(descriptor, F_SETFL, constants.O_NOATIME) === 0,
    allowReadAhead: (descriptor, isAllowed) =>
      void libc.posix_fadvise(descriptor, 0n, 0n, isAllowed ? POSIX_FADV_NORMAL : POSIX_FADV_RANDOM),
    readCached,
    readCachedFile: (path, targets, position) => {
      const descriptor = libc.syscall(SYS_OPENAT2, AT_FDCWD, path, how, BigInt(how.byteLength));
      if (descriptor < 0) return false;
      try {
        return readCached(descriptor, targets, position);
      } finally {
        libc.close(descriptor);
      }
    },
    trimHeap: () => void libc.malloc_trim(0n),
    sealedFile: (name, bytes) => {
      const descriptor = libc.memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);
      if (descriptor < 0) return undefined;
      try {
        writeFileSync(descriptor, bytes);
        if (libc.fcntl(descriptor, F_ADD_SEALS, ALL_SEALS) === 0) return descriptor;
      } catch {
        // Memory or the size of files is limited. The caller has another way.
      }
      libc.close(descriptor);
      return undefined;
    },
    keepOnExec: (descriptor) => void libc.fcntl(descriptor, F_SETFD, 0),
    sendDatagram: (path, bytes) => {
      const descriptor = libc.socket(AF_UNIX, SOCK_DGRAM | O_CLOEXEC, 0);
      if (descriptor < 0) return false;
      try {
        const timeout = struct(2).fill(5n, 0, 1);
        libc.setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, timeout, timeout.byteLength);
        const address = Buffer.concat([Uint8Array.of(AF_UNIX, 0), Buffer.from(path)]);
        return libc.sendto(descriptor, bytes, BigInt(bytes.length), 0, address, address.length) >= 0;
      } finally {
        libc.close(descriptor);
      }
    },
    ...udpOptions(libc, (bytes) => ffi.getRawPointer(bytes)),
  };
}
