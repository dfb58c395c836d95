import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

const wait = { help: 'show the progress until all objects are recoded' };

/** Commands for the store's erasure code. */
export const codeCommands: readonly Command[] = [
  {
    name: 'admin code status',
    summary: 'show the erasure code, a better one, and the progress of recoding',
    flags: { wait },
    shared: accessFlags,
    load: () => import('./code.ts').then(({ showCode }) => showCode),
  },
  {
    name: 'admin code set',
    args: 'K+M',
    summary: 'set the erasure code for new objects, such as 4+2',
    details: 'It takes the place of [rs] in all configs. Old objects keep their code until they are recoded.',
    flags: { yes: { help: 'accept a code that protects less, without a question' } },
    shared: accessFlags,
    load: () => import('./code.ts').then(({ setCode }) => setCode),
  },
  {
    name: 'admin code recode',
    summary: 'give old objects the code of new ones, in the background',
    details:
      "Make a backup afterwards: earlier ones name the old copies, which stay only for those that [backup] retains. 's3d admin jobs pause recode' pauses it.",
    flags: { wait },
    shared: accessFlags,
    load: () => import('./code.ts').then(({ recode }) => recode),
  },
];
