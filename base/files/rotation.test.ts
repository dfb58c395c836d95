import { mkdir, mkdtemp, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { deviceName } from './mount_table.ts';
import { rotates } from './rotation.ts';

const files = {
  'sda/queue/rotational': '1',
  'sda/device/vendor': 'ATA     ',
  'sda/sda1/partition': '1',
  'nvme0n1/queue/rotational': '0',
  'vda/queue/rotational': '1',
  'sdb/queue/rotational': '1',
  'sdb/device/vendor': 'QEMU    ',
  'loop0/queue/rotational': '0',
  'md0/queue/rotational': '1',
  'dm-0/queue/rotational': '1',
};
const links = { 'md0/slaves/sda1': 'sda/sda1', 'md0/slaves/nvme0n1': 'nvme0n1', 'dm-0/slaves/vda': 'vda' };

it.each([
  ['a hard disk', 'sda', true],
  ['a partition of one', 'sda/sda1', true],
  ['an SSD', 'nvme0n1', false],
  ['RAID with a hard disk', 'md0', true],
  ['a loop device', 'loop0', undefined],
  ['a virtio disk', 'vda', undefined],
  ['an emulated SCSI disk', 'sdb', undefined],
  ['LVM on a virtual disk', 'dm-0', undefined],
  ['a file system without a block device', 'none', undefined],
])('knows whether %s rotates', async (_, device, expected) => {
  const sys = await mkdtemp(join(tmpdir(), 's3d-sys-'));
  onTestFinished(() => rm(sys, { recursive: true }));
  const made = async (name: string) => {
    await mkdir(dirname(join(sys, name)), { recursive: true });
    return join(sys, name);
  };
  for (const [name, text] of Object.entries(files)) await writeFile(await made(name), `${text}\n`);
  const own = { [`dev/block/${deviceName((await stat(sys)).dev)}`]: device };
  for (const [name, to] of Object.entries({ ...links, ...own }))
    await symlink(join(sys, to), await made(name));
  expect(await rotates(sys, sys)).toBe(expected);
});
