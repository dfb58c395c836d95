import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

const named = { args: 'KIND NAME', shared: accessFlags };

/** Commands for the rate limits of tenants. */
export const limitCommands: readonly Command[] = [
  {
    ...named,
    name: 'admin limit set',
    summary: 'limit the requests and bytes a second of an account, a user or a bucket',
    details:
      'KIND is account, user or bucket. The limit is for all gateways together. It replaces the old one, so a rate that is left out has no limit.',
    flags: {
      requests: { value: 'N', help: 'requests a second' },
      bytes: { value: 'RATE', help: 'bytes a second, sent and received together, such as 50MiB/s' },
    },
    load: () => import('./limits.ts').then(({ setLimit }) => setLimit),
  },
  {
    name: 'admin limit list',
    summary: 'list the rate limits',
    shared: accessFlags,
    load: () => import('./limits.ts').then(({ listLimits }) => listLimits),
  },
  {
    ...named,
    name: 'admin limit remove',
    summary: 'remove the rate limit of an account, a user or a bucket',
    load: () => import('./limits.ts').then(({ removeLimit }) => removeLimit),
  },
];
