import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

export const applyCommands: readonly Command[] = [
  {
    shared: accessFlags,
    name: 'admin apply',
    args: 'FILE',
    summary: 'make buckets, users, groups, roles, policies and keys as a TOML or JSON file says',
    details: 'It deletes nothing without -prune, and lists what the store has beyond the file.',
    flags: {
      'dry-run': { help: 'check the file and show the difference, but change nothing' },
      prune: { help: "also remove what the file doesn't name, in its account and of the kinds that it has" },
    },
    load: () => import('./apply.ts').then(({ apply }) => apply),
  },
];
