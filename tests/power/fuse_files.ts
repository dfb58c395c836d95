/** The part of the FUSE protocol (linux/fuse.h) that loop devices need. The files are named 0, 1, and so on. */
import { constants as modes, read, writevSync } from 'node:fs';
import { constants } from 'node:os';
import { promisify } from 'node:util';
import type { CachedImage } from './cached_image.ts';

interface Served {
  readonly images: readonly CachedImage[];
  /** Called before each access. False makes it fail. */
  readonly allows: (access: 'read' | 'write' | 'flush') => boolean;
}

const opcodes = { lookup: 1, getattr: 3, open: 14, read: 15, write: 16, statfs: 17, fsync: 20, init: 26 };
/** FORGET, INTERRUPT and BATCH_FORGET. */
const unanswered = new Set([2, 36, 42]);
const { EIO, ENOENT, ENOSYS } = constants.errno;
const headerBytes = 40;
const writeFieldsBytes = 40;
const maxWriteBytes = 128 * 1024;
const firstFileNode = 2;
const bigWrites = 1 << 5;
const directIo = 1;

/** Answers the requests of the mounted `/dev/fuse` one at a time. Rejects with ENODEV when it is unmounted. */
export async function serveFiles(device: number, served: Served): Promise<never> {
  const request = Buffer.alloc(2 * maxWriteBytes);
  for (;;) {
    await promisify(read)(device, request, 0, request.length, null);
    if (unanswered.has(request.readUInt32LE(4))) continue;
    const result = answer(request, served);
    const [errno, body] = typeof result === 'number' ? [result, Buffer.alloc(0)] : [0, result];
    writevSync(device, [struct(8, { 0: 16 + body.length, 4: -errno }), request.subarray(8, 16), body]);
  }
}

/** Returns the body of the answer, or an errno. */
function answer(request: Buffer, { images, allows }: Served): Buffer | number {
  const node = request.readUInt32LE(16);
  const image = images[node - firstFileNode];
  const body = request.subarray(headerBytes);
  const [offset, length] = [Number(body.readBigUInt64LE(8)), body.readUInt32LE(16)];
  switch (request.readUInt32LE(4)) {
    case opcodes.init:
      // Version 7.31.
      return struct(64, { 0: 7, 4: 31, 12: bigWrites, 20: maxWriteBytes });
    case opcodes.lookup: {
      const index = Number(body.toString('latin1', 0, body.indexOf(0)));
      if (images[index] === undefined) return ENOENT;
      const found = index + firstFileNode;
      return Buffer.concat([struct(40, { 0: found }), attributes(found, images[index])]);
    }
    case opcodes.getattr:
      return Buffer.concat([struct(16), attributes(node, image)]);
    case opcodes.open:
      return struct(16, { 8: directIo });
    case opcodes.statfs:
      return struct(80);
    case opcodes.read:
      return image !== undefined && allows('read') ? image.read(offset, length) : EIO;
    case opcodes.write:
      if (image === undefined || !allows('write')) return EIO;
      image.write(offset, body.subarray(writeFieldsBytes, writeFieldsBytes + length));
      return struct(8, { 0: length });
    case opcodes.fsync:
      if (image === undefined || !allows('flush')) return EIO;
      image.flush();
      return 0;
    default:
      return ENOSYS;
  }
}

/** Returns inode, size, mode and link count of an image, or of the directory. */
function attributes(node: number, image: CachedImage | undefined): Buffer {
  const bytes = struct(88, {
    0: node,
    60: image === undefined ? modes.S_IFDIR | 0o700 : modes.S_IFREG | 0o600,
    64: 1,
  });
  bytes.writeBigUInt64LE(BigInt(image?.sizeBytes ?? 0), 8);
  return bytes;
}

/** Returns zeros with 32-bit fields at the given offsets. */
function struct(sizeBytes: number, fields: Readonly<Record<number, number>> = {}): Buffer {
  const bytes = Buffer.alloc(sizeBytes);
  for (const [offset, value] of Object.entries(fields)) bytes.writeInt32LE(value, Number(offset));
  return bytes;
}
