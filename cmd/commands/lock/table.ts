import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

/** Commands for distributed locks. */
export const lockCommands: readonly Command[] = [
  {
    name: 'admin lock run',
    args: 'NAME',
    trailing: 'COMMAND [ARGUMENT...]',
    summary: 'run a command while holding a lock',
    details:
      "S3D_LOCK_TOKEN has the fencing token. The exit code is the command's, 75 if the lock was not acquired, and 69 if it was lost.",
    flags: {
      ttl: { value: 'DURATION', help: 'how long the lock outlasts a holder that has died (default 30s)' },
      wait: {
        value: 'DURATION',
        help: "how long to wait for the lock (default: without end; 0s doesn't wait)",
      },
      owner: { value: 'TEXT', help: 'how listings name the holder (default HOST:PID)' },
    },
    shared: accessFlags,
    load: () => import('./command.ts').then(({ run }) => run),
  },
  {
    name: 'admin lock list',
    args: '[PREFIX]',
    summary: 'list the locks with their holders and waiters',
    shared: accessFlags,
    load: () => import('./command.ts').then(({ list }) => list),
  },
  {
    name: 'admin lock release',
    args: 'NAME TOKEN',
    summary: 'take a lock from a holder that is known to be dead',
    shared: accessFlags,
    load: () => import('./command.ts').then(({ release }) => release),
  },
];
