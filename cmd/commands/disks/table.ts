import type { Command } from '../../cli/command.ts';
import { accessFlags, hostConfigFlags } from '../shared_flags.ts';

/** These commands need the host's own config, so a profile won't do. */
const { profile: _, ...hostAccessFlags } = accessFlags;
const hostFlag = {
  'node-host': { value: 'HOST', help: 'which host of the config this is, if that is not clear' },
};

/** Commands for the disks of this machine. */
export const diskCommands: readonly Command[] = [
  {
    name: 'disk add',
    args: 'PATH...',
    summary: 'add disks to the running store',
    details:
      'Mount the disk at PATH, and run this on its host while s3d runs. The disk gets a shard node in PATH/shards, and then its share of the shards. Name all new disks in one command, because the store then chooses its erasure code for them. Each is recorded in disks.json in base_path, so the config needs no edit. A store in one folder takes the disks at its next start. The command deletes nothing, and is safe to repeat.',
    flags: {
      ...hostFlag,
      node: { value: 'N', help: 'add it to the process of this node, if the host has several processes' },
      'node-port': { value: 'PORT', help: 'port of the new shard node (default: the next free one)' },
      weight: { value: 'W', help: 'its share of the shards (default: by its size)' },
      set: { value: 'N', help: 'its erasure set (default: automatic)' },
      'system-disk': { help: 'use PATH although it is on the system disk, or on the disk of another node' },
    },
    shared: hostAccessFlags,
    load: () => import('./disk_add.ts').then(({ addDisk }) => addDisk),
  },
  {
    name: 'disk remove',
    args: 'PATH',
    summary: 'empty a disk and let it go, while the store runs',
    details:
      "Run this on the disk's host. Its shards and its database replica move to other disks, or are rebuilt there if it is dead. The command ends when the disk can be unmounted. The work goes on after Ctrl-C or a restart; 's3d admin node activate' cancels it.",
    flags: hostFlag,
    shared: hostAccessFlags,
    load: () => import('./disk_remove.ts').then(({ removeDisk }) => removeDisk),
  },
  {
    name: 'disk replace',
    args: 'PATH',
    summary: 'put an empty disk into service in the place of a failed one, without a restart',
    details:
      'Mount the new disk where the old one was, and run this on its host. It marks the disk for the shard node and the database replica that the config puts at or below PATH. They are then filled from the others. It deletes nothing, and a second run changes nothing.',
    flags: {
      'node-host': { value: 'HOST', help: 'which host of the config this is, if several have the path' },
      'system-disk': {
        help: "use PATH although it is on the system disk and the host's other nodes are not",
      },
    },
    shared: hostConfigFlags,
    load: () => import('./disk_replace.ts').then(({ replaceDisk }) => replaceDisk),
  },
];
