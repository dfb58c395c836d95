const magic = Buffer.from('\x7fELF', 'latin1');
const is64Bit = 2;
const isLittleEndian = 1;
/** Offsets in the header of a 64-bit ELF file (System V gABI). */
const header = { sectionTable: 40, segmentSize: 54, segmentCount: 56, sectionCount: 60, sectionNames: 62 };

interface Segment {
  /** Offset of its entry in the table of segments. */
  readonly header: number;
  readonly type: number;
  readonly flags: number;
  readonly offset: number;
  readonly address: number;
  /** Number of its bytes in the file. */
  readonly size: number;
}

/** Returns the segments of a 64-bit little-endian ELF file. */
export function segmentsOf(file: Buffer): Segment[] {
  const read = (at: number): number => Number(file.readBigUInt64LE(at));
  return Array.from({ length: file.readUInt16LE(header.segmentCount) }, (_, index) => {
    const at = read(32) + index * file.readUInt16LE(header.segmentSize);
    const [type, flags] = [file.readUInt32LE(at), file.readUInt32LE(at + 4)];
    return { header: at, type, flags, offset: read(at + 8), address: read(at + 16), size: read(at + 32) };
  });
}

/**
 * Removes symbols and debug information from a program or a library, whatever processor it is for. The loader reads only
 * segments. Everything after the last segment is needed only for sections, so it can be cut off. Returns a file
 * unchanged if it isn't a 64-bit little-endian ELF file.
 */
export function stripElf(file: Buffer): Buffer {
  if (!file.subarray(0, 4).equals(magic) || file[4] !== is64Bit || file[5] !== isLittleEndian) return file;
  const end = Math.max(...segmentsOf(file).map(({ offset, size }) => offset + size));
  const stripped = Buffer.from(file.subarray(0, end));
  stripped.writeBigUInt64LE(0n, header.sectionTable);
  stripped.writeUInt16LE(0, header.sectionCount);
  stripped.writeUInt16LE(0, header.sectionNames);
  return stripped;
}
