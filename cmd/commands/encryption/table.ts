import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

/** Commands for the master keys that encrypt content. */
export const encryptionCommands: readonly Command[] = [
  {
    name: 'admin encryption',
    summary: 'list the master keys that objects need, and say whether a rotation is done',
    details: "The exit code is 1 while an old key is still needed, or a key can't be used.",
    shared: accessFlags,
    load: () => import('./encryption.ts').then(({ showEncryption }) => showEncryption),
  },
];
