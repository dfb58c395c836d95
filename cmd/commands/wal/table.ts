import type { Command } from '../../cli/command.ts';

/** Commands for the log of a stopped node. */
export const walCommands: readonly Command[] = [
  {
    name: 'wal verify',
    args: 'PATH',
    summary: "check everything in a stopped node's directory; the exit code is 1 if there is damage",
    load: () => import('./wal.ts').then(({ verify }) => verify),
  },
  {
    name: 'wal reindex',
    args: 'PATH',
    summary: "build a stopped node's index again from its segments",
    load: () => import('./wal.ts').then(({ reindex }) => reindex),
  },
  {
    name: 'wal dump',
    args: 'PATH',
    summary: "print a line for each record of a stopped node's log",
    load: () => import('./wal.ts').then(({ dump }) => dump),
  },
];
