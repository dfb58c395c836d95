import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

const selection = {
  args: 'DESTINATION [ID]',
  flags: { all: { help: 'take all refused events of the destination, in place of ID' } },
  shared: accessFlags,
};

/** Commands for the events that destinations have refused for good. */
export const eventCommands: readonly Command[] = [
  {
    name: 'admin events list',
    args: '[DESTINATION]',
    summary: 'list the events that destinations have refused, and why',
    details: 'With -json, each line is one event, with its whole message.',
    shared: accessFlags,
    load: () => import('./events.ts').then(({ listEvents }) => listEvents),
  },
  {
    name: 'admin events resend',
    summary: 'send refused events again',
    details: 'They keep their IDs, and arrive after the later events of their keys.',
    ...selection,
    load: () => import('./events.ts').then(({ resendEvents }) => resendEvents),
  },
  {
    name: 'admin events discard',
    summary: 'delete refused events',
    ...selection,
    load: () => import('./events.ts').then(({ discardEvents }) => discardEvents),
  },
];
