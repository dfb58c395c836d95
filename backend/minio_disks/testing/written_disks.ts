/** Writes MinIO's files without MinIO, for states that are hard to get from the real one. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { encode } from '@msgpack/msgpack';
import { onTestFinished } from 'vitest';
import { Hashes } from '../hashes.ts';
import { folderOf } from '../key_space.ts';

export const hashes = await Hashes.load();

export interface Written {
  /** The byte that fills the version's ID. Default: 0, which is the ID `null`. */
  readonly id?: number;
  readonly time?: number;
  readonly isMarker?: boolean;
  /** Stored inline, without an erasure code. */
  readonly body?: string;
  readonly metadata?: Readonly<Record<string, string>>;
  /** Replaces fields of the entry. */
  readonly fields?: Readonly<Record<string, unknown>>;
}

function entryOf({ id = 0, time = 1, isMarker = false, body = '', metadata = {}, fields }: Written): unknown {
  const common = {
    ID: Buffer.alloc(16, id),
    MTime: BigInt(time * 1000) * 10n ** 6n,
    MetaUsr: { etag: `etag-${time}`, ...metadata },
  };
  if (isMarker) return { Type: 2, DelObj: common };
  const code = { EcAlgo: 1, EcM: 1, EcN: 0, EcBSize: 1024 ** 2, EcIndex: 1, EcDist: [1], CSumAlgo: 1 };
  const parts = { DDir: Buffer.alloc(16, 9), PartNums: [1], PartSizes: [body.length], Size: body.length };
  return { Type: 1, V2Obj: { ...common, ...code, ...parts, ...fields } };
}

export function pack(value: unknown): Buffer {
  return Buffer.from(encode(value, { useBigInt64: true }));
}

/** Returns the part of an `xl.meta` that its checksum covers. */
export function metadataOf(versions: readonly Written[], minor = 3): Buffer {
  if (minor < 3) return pack({ Versions: versions.map(entryOf) });
  const entries = versions.flatMap((version) => [Buffer.alloc(4), pack(entryOf(version))]);
  return Buffer.concat([3, 3, versions.length, ...entries].map(pack));
}

/** Returns an `xl.meta` without inline shards. */
export function framed(metadata: Buffer, minor = 3): Buffer {
  if (minor === 0) return Buffer.concat([Buffer.from('XL2 1   '), metadata]);
  const crc = Buffer.alloc(minor >= 2 ? 5 : 0, 0xce);
  if (minor >= 2) crc.writeUInt32BE(hashes.ofMetadata(metadata), 1);
  return Buffer.concat([Buffer.from('XL2 '), Buffer.of(1, 0, minor, 0), pack(metadata), crc]);
}

export function xlMeta(versions: readonly Written[], minor = 3): Buffer {
  const shards = versions.flatMap(({ id = 0, body }) => {
    const name =
      id === 0
        ? 'null'
        : Buffer.alloc(16, id)
            .toString('hex')
            .replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
    return body === undefined
      ? []
      : [[name, Buffer.concat([hashes.ofShard(Buffer.from(body)), Buffer.from(body)])] as const];
  });
  const inline = shards.length === 0 || minor === 0 ? [] : [Buffer.of(1), pack(Object.fromEntries(shards))];
  return Buffer.concat([framed(metadataOf(versions, minor), minor), ...inline]);
}

export function writeFile(path: string, bytes: Buffer | string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, bytes);
}

export function writeKey(bucketPath: string, key: string, versions: readonly Written[] = [{}]): void {
  writeFile(join(bucketPath, folderOf(key), 'xl.meta'), xlMeta(versions));
}

/** Returns the disks of one set, with the empty bucket `old`. They are removed after the test. */
export function formatDisks(count: number, fields: object = {}): string[] {
  const directory = mkdtempSync(join(tmpdir(), 's3d-written-disks-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const ids = Array.from({ length: count }, (_, at) => `disk${at}`);
  return ids.map((id) => {
    const xl = { version: '3', this: id, sets: [ids], distributionAlgo: 'SIPMOD+PARITY' };
    const format = { version: '1', format: 'xl', id: '0b1c2d3e-0000-4000-8000-123456789abc', xl, ...fields };
    writeFile(join(directory, id, '.minio.sys/format.json'), JSON.stringify(format));
    mkdirSync(join(directory, id, 'old'));
    return join(directory, id);
  });
}
