/** Parses the file `xl.meta`, which FORMAT.md describes. All functions throw `UnreadableError`. */
import { setImmediate } from 'node:timers/promises';
import { damaged, UnreadableError } from './errors.ts';
import type { Hashes } from './hashes.ts';
import { bytesOf, Cursor, decodeFields, fieldsOf, integerOf, listOf, type Fields } from './message_pack.ts';

const maxMetadataBytes = 64 * 1024 ** 2;
const maxVersions = 100_000;
const maxParts = 10_000;
const maxBlockBytes = 16 * 1024 ** 2;
export const maxSetDisks = 32;
const versionsPerTurn = 500;
const signatureBytes = 8;
const crcBytes = 5;
const shardField = '\xa7EcIndex';
/** Longest framing of one inline shard: a version ID and two lengths. */
const inlineHeaderBytes = 64;

/** Most files are shorter, with their inline shards. */
export const firstReadBytes = 8192;

/** Start of the names of MinIO's own metadata. */
export const internal = 'x-minio-internal-';

/** One version, as one disk has it. */
export interface DiskVersion {
  /** A UUID or `null`. */
  readonly id: string;
  readonly mtimeNs: bigint;
  readonly kind: 'object' | 'marker' | 'legacy';
  /** Headers and MinIO's own metadata. Names are in lower case, and values have one character for each byte. */
  readonly metadata: ReadonlyMap<string, string>;
  /** Only objects have it. */
  readonly content?: Content;
}

export interface Content {
  /** Name of the folder with the parts. It is made from 16 bytes, so it can't lead anywhere else. */
  readonly folder: string;
  readonly data: number;
  readonly parity: number;
  readonly blockBytes: number;
  /** Number of this disk's shard, from 1. */
  readonly shard: number;
  /** Number of the shard of each disk of the set, from 1. */
  readonly shards: readonly number[];
  readonly storedBytes: number;
  readonly parts: readonly Part[];
}

export interface Part {
  readonly number: number;
  /** Size after compression and encryption. */
  readonly storedBytes: number;
  /** Size as the client sent it. Not positive if MinIO didn't know it. */
  readonly actualBytes: number;
  /** Positions of compressed frames. It may be empty. */
  readonly index: Buffer;
}

export interface Extent {
  readonly offset: number;
  readonly lengthBytes: number;
}

/** The entries that other disks have for the same key, without the number of the shard. */
export type SeenEntries = Map<string, DiskVersion>;

/** Returns where the inline shards begin, given the first 13 bytes of the file or more. Version 1.0 has none. */
export function metadataEnd(start: Buffer): number {
  const minor = minorVersionOf(start);
  if (minor === 0) return maxMetadataBytes;
  const cursor = new Cursor(start, signatureBytes);
  const lengthBytes = cursor.length();
  if (lengthBytes > maxMetadataBytes) throw damaged(`it has more than ${maxMetadataBytes} bytes of metadata`);
  return cursor.at + lengthBytes + (minor >= 2 ? crcBytes : 0);
}

function minorVersionOf(file: Buffer): number {
  if (file.length <= signatureBytes || file.toString('latin1', 0, 4) !== 'XL2 ')
    throw damaged('it is no xl.meta');
  if (file.toString('latin1', 4, 8) === '1   ') return 0;
  const [major, minor] = [file.readUInt16LE(4), file.readUInt16LE(6)];
  if (major !== 1 || minor > 3) throw unknownFormat(`the version ${major}.${minor}`);
  return minor;
}

/** Returns the versions in a file that was read at least up to `metadataEnd`. */
export async function parseVersions(
  file: Buffer,
  { hashes, seen = new Map() }: { readonly hashes: Hashes; readonly seen?: SeenEntries | undefined },
): Promise<DiskVersion[]> {
  const minor = minorVersionOf(file);
  const outer = new Cursor(file, signatureBytes);
  const body = minor === 0 ? file.subarray(signatureBytes) : outer.bytes();
  if (minor >= 2 && outer.count() !== hashes.ofMetadata(body)) throw damaged('its checksum is wrong');
  if (minor < 3) return listOf(decodeFields(body)['Versions']).map((one) => versionOf(fieldsOf(one)));

  const cursor = new Cursor(body);
  const [headerVersion, entryVersion, count] = [cursor.count(), cursor.count(), cursor.count()];
  if (headerVersion > 3 || entryVersion > 3)
    throw unknownFormat(`headers of version ${headerVersion} and entries of version ${entryVersion}`);
  if (count > maxVersions) throw damaged(`it has more than ${maxVersions} versions`);
  const versions: DiskVersion[] = [];
  while (versions.length < count) {
    // The header only repeats fields of the entry.
    cursor.bytes();
    versions.push(parseEntry(cursor.bytes(), seen));
    if (versions.length % versionsPerTurn === 0) await setImmediate();
  }
  return versions;
}

/**
 * Returns where the inline shard of each version lies.
 * @param read returns fewer bytes at the end of the file
 */
export async function locateInline(
  start: number,
  read: (extent: Extent) => Promise<Buffer>,
): Promise<Map<string, Extent>> {
  const extents = new Map<string, Extent>();
  const first = await read({ offset: start, lengthBytes: inlineHeaderBytes });
  if (first.length === 0) return extents;
  if (first[0] !== 1) throw unknownFormat(`inline data of version ${first[0]}`);
  const map = new Cursor(first, 1);
  const count = integerOf(map.entries(), 0, maxVersions);
  for (let offset = start + map.at, done = 0; done < count; done++) {
    const cursor = new Cursor(await read({ offset, lengthBytes: inlineHeaderBytes }));
    const [id, lengthBytes] = [cursor.bytes().toString('latin1'), cursor.length()];
    extents.set(id, { offset: offset + cursor.at, lengthBytes });
    offset += cursor.at + lengthBytes;
  }
  return extents;
}

/** Stands for an object of before 2020, which is always the oldest version of its key. */
export function legacyVersion(): DiskVersion {
  return { id: 'null', mtimeNs: 0n, kind: 'legacy', metadata: new Map() };
}

/** The entries of all disks usually differ in one byte, so only the first is decoded. */
function parseEntry(bytes: Buffer, seen: SeenEntries): DiskVersion {
  const text = bytes.toString('latin1');
  const at = text.indexOf(shardField) + shardField.length;
  const shard = text.charCodeAt(at);
  const rest = text.slice(0, at) + text.slice(at + 1);
  const same = seen.get(rest);
  if (same?.content !== undefined && shard <= maxSetDisks)
    return { ...same, content: { ...same.content, shard } };
  const version = versionOf(decodeFields(bytes));
  if (at >= shardField.length && version.content?.shard === shard) seen.set(rest, version);
  return version;
}

function versionOf(entry: Fields): DiskVersion {
  const type = integerOf(entry['Type']);
  if (type === 3) return legacyVersion();
  if (type !== 1 && type !== 2) throw unknownFormat(`an entry of type ${type}`);
  const fields = fieldsOf(entry[type === 1 ? 'V2Obj' : 'DelObj']);
  const id = uuidOf(fields['ID']);
  const time = fields['MTime'];
  const metadata = new Map<string, string>();
  for (const map of [fieldsOf(fields['MetaUsr']), fieldsOf(fields['MetaSys'])])
    for (const name of Object.keys(map))
      metadata.set(name.toLowerCase(), bytesOf(map[name]).toString('latin1'));
  const version = {
    id: id === '00000000-0000-0000-0000-000000000000' ? 'null' : id,
    mtimeNs: typeof time === 'bigint' ? time : BigInt(integerOf(time)),
    metadata,
  };
  return type === 2
    ? { ...version, kind: 'marker' }
    : { ...version, kind: 'object', content: contentOf(fields) };
}

function contentOf(fields: Fields): Content {
  if (fields['EcAlgo'] !== 1 || fields['CSumAlgo'] !== 1) throw unknownFormat('another code or checksum');
  const data = integerOf(fields['EcM'], 1, maxSetDisks);
  const parity = integerOf(fields['EcN'], 0, data);
  const order = fields['EcDist'];
  const shards = (Buffer.isBuffer(order) ? [...order] : listOf(order)).map((one) =>
    integerOf(one, 1, data + parity),
  );
  if (shards.length !== data + parity || new Set(shards).size !== shards.length)
    throw damaged('its shards are not one on each disk');
  const numbers = listOf(fields['PartNums']);
  if (numbers.length > maxParts) throw damaged(`it has more than ${maxParts} parts`);
  const [sizes, actualSizes, indexes] = ['PartSizes', 'PartASizes', 'PartIdx'].map((name) =>
    listOf(fields[name]),
  );
  return {
    folder: uuidOf(fields['DDir']),
    data,
    parity,
    blockBytes: integerOf(fields['EcBSize'], 1, maxBlockBytes),
    shard: integerOf(fields['EcIndex']),
    shards,
    storedBytes: integerOf(fields['Size']),
    parts: numbers.map((number, at) => ({
      number: integerOf(number, 0, 2 ** 31),
      storedBytes: integerOf(sizes?.[at]),
      actualBytes: integerOf(actualSizes?.[at] ?? 0, -1),
      index: bytesOf(indexes?.[at]),
    })),
  };
}

function uuidOf(value: unknown): string {
  const hex = bytesOf(value).toString('hex');
  if (hex.length !== 32) throw damaged('an ID is expected');
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

function unknownFormat(what: string): UnreadableError {
  return new UnreadableError('unknown-format', `it has ${what}, which s3d doesn't know`);
}
