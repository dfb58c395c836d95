import type { Command } from '../../cli/command.ts';
import { configFlags } from '../shared_flags.ts';

/** Commands for the disks of this machine. */
export const diskCommands: readonly Command[] = [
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
    shared: configFlags,
    load: () => import('./disk_replace.ts').then(({ replaceDisk }) => replaceDisk),
  },
];
