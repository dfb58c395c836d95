/** `s3d server` on real disks that have no room for a copy of MinIO's bucket. `make minio-full` does the same without ballast. */
import { describe, test } from 'vitest';
import { reserveOf } from '../../backend/filesystem/disk_space.ts';
import { RESERVE_BYTES } from '../../shards/store/shard_store.ts';
import { canMountDisks } from '../harness/disks.ts';
import { moveFromFullDisks } from '../harness/migration/full_disks.ts';
import { Random } from '../sim/random.ts';

const mebibyte = 1024 ** 2;
const diskBytes = 2048 * mebibyte;
const bucketBytes = 320 * mebibyte;
/** There is room for an eighth of the bucket. */
const roomBytes = bucketBytes / 8;
const metadataBytes = 8 * mebibyte;

// They mostly wait for starts and leases, so they run side by side.
describe.skipIf(!canMountDisks).concurrent('full disks of MinIO (needs root)', () => {
  test.for([1, 4, 8])(
    '%i move in under clients, kills, power cuts and the loss of a disk',
    { timeout: 900_000 },
    async (disks, { expect }) => {
      const dataDisks = Math.ceil(disks / 2);
      const floorBytes = disks === 1 ? reserveOf({ sizeBytes: diskBytes, freeBytes: 0 }) : RESERVE_BYTES;
      const freeBytes = Math.ceil(floorBytes + diskBytes / 100 + metadataBytes + roomBytes / dataDisks);
      const move = await moveFromFullDisks({
        ...{ disks, diskBytes, faults: 4, random: new Random(disks) },
        ballast: { minioBytes: bucketBytes / dataDisks, freeBytes },
        say: (line) => void process.stdout.write(`${disks} disks: ${line}\n`),
      });
      expect(move).toMatchObject({ kills: 2, cuts: 3, replacedDisks: disks === 1 ? 0 : 1 });
    },
  );
});
