/** `s3d server` on real disks that have no room for a copy of MinIO's bucket. `make minio-full` does the same without ballast. */
import { describe, test } from 'vitest';
import { canMountDisks } from '../harness/disks.ts';
import { moveFromFullDisks } from '../harness/migration/full_disks.ts';
import { Random } from '../sim/random.ts';

const mebibyte = 1024 ** 2;
const diskBytes = 7 * 1024 * mebibyte;
const ballast = { bucketBytes: 320 * mebibyte, roomBytes: 40 * mebibyte };

// They mostly wait for starts and leases, so they run side by side.
describe.skipIf(!canMountDisks).concurrent('full disks of MinIO (needs root)', () => {
  test.for([1, 4, 8])(
    '%i move in under clients, kills, power cuts and the loss of a disk',
    { timeout: 900_000 },
    async (disks, { expect }) => {
      const move = await moveFromFullDisks({
        ...{ disks, diskBytes, ballast, faults: 4, gcDelay: '20s', random: new Random(disks) },
        say: (line) => void process.stdout.write(`${disks} disks: ${line}\n`),
      });
      expect(move).toMatchObject({ kills: 2, cuts: 3, replacedDisks: disks === 1 ? 0 : 1 });
    },
  );
});
