import { expect, test } from 'vitest';
import { mountOf, parseFstab, parseMounts } from './mount_table.ts';

test("a folder that a sandbox binds to itself is no mount, but a container's volume is", () => {
  const mounts = parseMounts(
    [
      '1 0 8:1 / / ro - ext4 /dev/sda1 rw',
      '2 1 8:1 /mnt/d1 /mnt/d1 rw - ext4 /dev/sda1 rw',
      '3 1 8:17 / /mnt/disk\\0402 rw - xfs /dev/sdb1 rw',
      '4 3 8:17 /s3 /mnt/disk\\0402/s3 rw - xfs /dev/sdb1 rw',
      '5 1 8:1 /srv/volume /data rw - ext4 /dev/sda1 rw',
    ].join('\n'),
  );
  expect(['/mnt/d1', '/mnt/disk 2/s3', '/data/x', '/database'].map((path) => mountOf(path, mounts))).toEqual([
    { point: '/', root: '/' },
    { point: '/mnt/disk 2', root: '/' },
    { point: '/data', root: '/srv/volume' },
    { point: '/', root: '/' },
  ]);
});

test('fstab names disks, also those that are mounted by hand', () => {
  const text = `#UUID=1 /old ext4 defaults 0 2
# /note
  UUID=2\t/mnt/my\\040disk/  xfs nofail 0 2
/dev/mapper/vault /vault ext4 noauto
/srv /srv none bind,nosuid
/swapfile none swap sw 0 0
tmpfs /tmp tmpfs defaults`;
  expect(parseFstab(text)).toEqual([
    { point: '/mnt/my disk', mayBeSelfBound: false },
    { point: '/vault', mayBeSelfBound: false },
    { point: '/srv', mayBeSelfBound: true },
  ]);
});
