import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

/** Commands for the settings that can change while s3d runs. */
export const settingCommands: readonly Command[] = [
  {
    name: 'admin config get',
    args: '[KEY...]',
    summary: 'show the settings that can change while s3d runs',
    shared: accessFlags,
    load: () => import('./config.ts').then(({ get }) => get),
  },
  {
    name: 'admin config set',
    args: 'KEY=VALUE...',
    summary: 'change settings in all processes, such as repair.rate=20MiB/s',
    shared: accessFlags,
    load: () => import('./config.ts').then(({ set }) => set),
  },
  {
    name: 'admin config unset',
    args: 'KEY...',
    summary: 'return to the values in the config files',
    shared: accessFlags,
    load: () => import('./config.ts').then(({ unset }) => unset),
  },
];
