import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

/** Commands for what was deleted or overwritten. */
export const undoCommands: readonly Command[] = [
  {
    name: 'admin undo',
    args: 'BUCKET[/PREFIX]',
    summary: 'bring back what has been deleted or overwritten since a moment',
    details:
      "It shows what would change, and asks. Objects that were added since then stay. A deleted bucket comes back too. The store does the work, also after this command has ended; it exits with 1 if an object can't come back. Write a bucket with the name of a subcommand as 'status/'.",
    flags: {
      to: {
        value: 'TIME',
        required: true,
        help: "the moment, such as '10 minutes ago' or 2027-03-01T12:00:00Z; local time without a zone",
      },
      into: { value: 'BUCKET', help: 'leave the bucket as it is, and copy that moment into a new one' },
      exact: { help: 'the prefix is one key' },
      'take-back': { help: 'also delete the objects that an undo has brought back since that moment' },
      'dry-run': { help: 'only show what would change' },
      yes: { help: 'do it without a question' },
    },
    shared: accessFlags,
    load: () => import('./undo.ts').then(({ undo }) => undo),
  },
  {
    name: 'admin undo status',
    args: '[BUCKET]',
    summary: 'show how far each bucket can go back, and the space that this takes',
    flags: { wait: { help: "show the progress of the bucket's undo until it has ended" } },
    shared: accessFlags,
    load: () => import('./undo.ts').then(({ showStatus }) => showStatus),
  },
  {
    name: 'admin undo list',
    args: 'BUCKET[/PREFIX]',
    summary: 'list the deleted and overwritten objects that are kept',
    shared: accessFlags,
    load: () => import('./windows.ts').then(({ listKept }) => listKept),
  },
  {
    name: 'admin undo cancel',
    args: 'BUCKET',
    summary: 'stop a running undo; what it has changed stays',
    shared: accessFlags,
    load: () => import('./undo.ts').then(({ cancel }) => cancel),
  },
  {
    name: 'admin undo window',
    args: 'BUCKET DURATION',
    summary: "set how long a bucket keeps what is deleted: such as 7d, 'default' or 'off'",
    details:
      'The default is [gc] delay, and gives way when disks are full. A window that you set holds, and writes are refused instead. It asks before it shortens a window.',
    flags: {
      deleted: { help: 'set it for the deleted buckets that have had this name' },
      yes: { help: 'shorten it without a question' },
    },
    shared: accessFlags,
    load: () => import('./windows.ts').then(({ setWindow }) => setWindow),
  },
  {
    name: 'admin undo erase',
    args: 'BUCKET/KEY',
    summary: 'delete a key for good, with all its versions and all that is kept of it',
    details: 'It names the copies that still share its bytes.',
    flags: { yes: { help: 'erase it without a question' } },
    shared: accessFlags,
    load: () => import('./windows.ts').then(({ erase }) => erase),
  },
  {
    name: 'admin undo enable',
    summary: 'turn on undo, renames and copies without bytes in a store from before release 0.23',
    details: "Earlier releases can't run the store afterwards.",
    shared: accessFlags,
    load: () => import('./windows.ts').then(({ enable }) => enable),
  },
];
