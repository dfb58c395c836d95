import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

/** Commands for the store's own time. */
export const clockCommands: readonly Command[] = [
  {
    name: 'admin clock',
    summary:
      "show how far the store's own clock is behind, which delays lifecycle rules and the end of locks",
    shared: accessFlags,
    load: () => import('./clock.ts').then(({ showClock }) => showClock),
  },
  {
    name: 'admin clock confirm',
    summary: "confirm that the host's clock is right, so that the store's own clock catches up at once",
    details:
      "Run it on a host of the store, as root or as the user that runs s3d. It can't be undone: with a time in the future, rules delete objects and locks end early.",
    flags: { yes: { help: 'confirm it without a question' } },
    shared: accessFlags,
    load: () => import('./clock.ts').then(({ confirmClock }) => confirmClock),
  },
];
