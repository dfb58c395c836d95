/** Tells whether the copies of MinIO's objects fit beside its files, or in their place. */
import { stat } from 'node:fs/promises';
import { z } from 'zod';
import { codeText, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { reserveOf } from '../../backend/filesystem/disk_space.ts';
import { unlessLost } from '../../backend/migration/disks/activity.ts';
import { neededBytes, roomBytes } from '../../backend/migration/disks/room.ts';
import { placeOf } from '../../backend/minio_disks/layout.ts';
import type { BucketSurvey } from '../../backend/minio_disks/survey.ts';
import { diskOf } from '../../base/files/free_space.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { defaultReserveBytes } from '../../s3db/replica/replica.ts';
import { RESERVE_BYTES } from '../../shards/store/shard_store.ts';
import { overheadOf } from '../plan/minio_code.ts';
import { defaultReplicas } from '../plan/machine_choice.ts';

export const diskRoomSchema = z.object({
  path: z.string(),
  /** ID of the erasure set of MinIO that the disk is in. */
  set: z.string().optional(),
  /** Free space of its file system, and how much of that s3d keeps free. */
  freeBytes: z.number(),
  reserveBytes: z.number(),
  /** Bytes that it can take now, and once MinIO's files are gone. Folders on one file system share its room. */
  nowBytes: z.number(),
  freedBytes: z.number(),
});
export type DiskRoom = z.output<typeof diskRoomSchema>;

export interface RoomQuestion {
  /** Size of MinIO's files on each disk of a set, by the set's ID. */
  readonly bytesBySet: Readonly<Record<string, number>>;
  /** Whether the store has one folder, and so the filesystem backend. */
  readonly isOneFolder: boolean;
}

const timeoutMs = 30_000;
const maxNamedDisks = 10;

/** Measures this host's folders. Those that are missing or have failed are left out. */
export async function measureRoom(
  paths: readonly string[],
  { bytesBySet, isOneFolder }: RoomQuestion,
): Promise<DiskRoom[]> {
  const folders = [];
  for (const path of paths) {
    const device = (await unlessLost(path, () => stat(path)))?.dev;
    if (device !== undefined) folders.push({ path, device, set: (await placeOf(path, { timeoutMs }))?.set });
  }
  const rooms: DiskRoom[] = [];
  for (const sharing of Map.groupBy(folders, ({ device }) => device).values()) {
    const first = sharing[0]?.path ?? '';
    const disk = await diskOf(first);
    const reserveBytes = isOneFolder ? reserveOf(disk) : RESERVE_BYTES;
    const share = async (freeBytes: number): Promise<number> => {
      const measure = (): Promise<typeof disk> => Promise.resolve({ ...disk, freeBytes });
      const forCopies = await roomBytes({ folders: [first], overhead: 1 }, measure);
      return Math.max(0, Math.min(forCopies, freeBytes - reserveBytes)) / sharing.length;
    };
    const ofMinio = sharing.reduce((sum, { set = '' }) => sum + (bytesBySet[set] ?? 0), 0);
    const nowBytes = await share(disk.freeBytes);
    const freedBytes = await share(Math.min(disk.sizeBytes, disk.freeBytes + ofMinio));
    for (const { path, set } of sharing)
      rooms.push({ path, set, freeBytes: disk.freeBytes, reserveBytes, nowBytes, freedBytes });
  }
  return rooms;
}

/** The content of MinIO's buckets, and the disks that get equal shares of its copies. */
export class MoveRoom {
  readonly #rooms: readonly DiskRoom[];
  readonly #disks: number;
  readonly #needs: readonly number[];
  readonly #allBytes: number;

  /** @param disks their number, with those that could not be measured */
  constructor(
    buckets: readonly BucketSurvey[],
    { rooms, disks }: { readonly rooms: readonly DiskRoom[]; readonly disks: number },
  ) {
    this.#rooms = rooms;
    this.#disks = disks;
    this.#needs = buckets.map(neededBytes).filter((bytes) => bytes > 0);
    this.#allBytes = this.#needs.reduce((sum, bytes) => sum + bytes, 0);
  }

  fitsOnceFreed(code: CodeShape): boolean {
    return this.#allBytes <= this.#fittingBytes('freedBytes', code);
  }

  /** Returns why the new store could not even write its metadata, if that is so. */
  obstacle(): string | undefined {
    const [first, ...more] = this.#rooms.filter(({ freeBytes }) => freeBytes < defaultReserveBytes);
    if (
      first === undefined ||
      this.#disks === 1 ||
      2 * (1 + more.length) < Math.min(this.#disks, defaultReplicas)
    )
      return undefined;
    return `${first.path} has only ${readableBytes(first.freeBytes)} free, and s3d's metadata needs ${readableBytes(defaultReserveBytes)} on each disk; objects need more than ${readableBytes(first.reserveBytes)}`;
  }

  warnings(code: CodeShape): string[] {
    return [this.#lackOfReserve(), this.#lackOfRoom(code)].filter((line) => line !== undefined);
  }

  #lackOfReserve(): string | undefined {
    const full = this.#rooms.filter(({ freeBytes, reserveBytes }) => freeBytes < reserveBytes);
    if (full[0] === undefined) return undefined;
    const named = full
      .slice(0, maxNamedDisks)
      .map((one) => `${one.path} has ${readableBytes(one.freeBytes)}`);
    const more = full.length > named.length ? `, and ${full.length - named.length} more are as full` : '';
    return `s3d keeps ${readableBytes(full[0].reserveBytes)} free on each disk, but ${named.join(', ')}${more}; nothing can be written there, neither copies nor new objects, until you add space`;
  }

  #lackOfRoom(code: CodeShape): string | undefined {
    const nowBytes = this.#fittingBytes('nowBytes', code);
    if (this.#allBytes <= nowBytes) return undefined;
    const problem = `the copies need ${readableBytes(this.#allBytes)}, but the disks have room for ${readableBytes(nowBytes)}`;
    const asCopied =
      "'s3d admin migrate free -as-copied' deletes MinIO's files key by key after each copy, which ends the way back to MinIO";
    if (!this.fitsOnceFreed(code)) {
      const freedBytes = this.#fittingBytes('freedBytes', code);
      const withCode = code.parity === 0 ? '' : ` with the code ${codeText(code)}`;
      const lackingBytes = Math.ceil(((this.#allBytes - freedBytes) * overheadOf(code)) / this.#disks);
      return `${problem}, and even without MinIO's files only for ${readableBytes(freedBytes)}${withCode}; objects that MinIO compressed count with their full size. All buckets are served from MinIO's files, but the move can't end until you delete objects or each disk has ${readableBytes(lackingBytes)} more. After that, ${asCopied}`;
    }
    return this.#needs.some((bytes) => bytes <= nowBytes)
      ? `${problem}; all buckets are served, and each is copied when 's3d admin migrate free' has made room for it. Or ${asCopied}`
      : `${problem}, which is too little for any bucket; all buckets are served from MinIO's files. To copy them, add space; or ${asCopied}`;
  }

  #fittingBytes(when: 'nowBytes' | 'freedBytes', code: CodeShape): number {
    const leastBytes = Math.min(...this.#rooms.map((room) => room[when]));
    return Math.floor((leastBytes * this.#disks) / overheadOf(code));
  }
}
