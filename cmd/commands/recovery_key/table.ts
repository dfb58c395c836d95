import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

/** Commands for the key that opens the recovery files. */
export const recoveryKeyCommands: readonly Command[] = [
  {
    name: 'admin recovery-key new',
    summary: "print a recovery key, and seal the store's config and secret on each disk with it",
    details:
      'The key is shown only once. The exit code is 1 if a disk lacks its new recovery file after 20 seconds; the key is valid even then.',
    flags: {
      replace: { help: "replace the store's key; the old key and the old -admin stop working" },
      admin: {
        value: 'ID',
        multiple: true,
        help: "let the secret of this access key in [[auth]] work too; a disk's thief can try to guess it",
      },
    },
    shared: accessFlags,
    load: () => import('./recovery_key.ts').then(({ newKey }) => newKey),
  },
  {
    name: 'admin recovery-key status',
    summary: 'say what opens the recovery files, and which disks lack one',
    details: 'The exit code is 1 unless each disk has a current file.',
    shared: accessFlags,
    load: () => import('./recovery_key.ts').then(({ keyStatus }) => keyStatus),
  },
];
