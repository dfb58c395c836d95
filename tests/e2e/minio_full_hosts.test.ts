/** `s3d server` on four hosts whose real disks have no room for a copy of MinIO's bucket. `make minio-full DISKS=4x2` does the same without ballast. */
import { expect, test } from 'vitest';
import { canMountDisks } from '../harness/disks.ts';
import { moveFromFullHosts } from '../harness/migration/full_hosts.ts';
import { Random } from '../sim/random.ts';

const mebibyte = 1024 ** 2;

test.skipIf(!canMountDisks)(
  'four full hosts move in under clients, with one down for a while, a kill, power cuts and a new disk',
  { timeout: 900_000 },
  async () => {
    const steps = await moveFromFullHosts({
      disksPerHost: 2,
      diskBytes: 7 * 1024 * mebibyte,
      ballast: { bucketBytes: 320 * mebibyte, roomBytes: 80 * mebibyte },
      random: new Random(4),
      say: (line) => void process.stdout.write(`${line}\n`),
    });
    expect(steps).toBeGreaterThan(40);
  },
);
