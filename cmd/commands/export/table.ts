import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

/** Commands that write a bucket to an archive, or read it from one. */
export const exportCommands: readonly Command[] = [
  {
    name: 'export',
    args: 'BUCKET [FILE]',
    summary: 'write all versions of a bucket, with metadata, tags and locks, as a tar archive',
    details:
      'Without FILE it writes to standard output. An interrupted export to a FILE continues when the command is repeated.',
    shared: accessFlags,
    load: () => import('./command.ts').then(({ exportArchive }) => exportArchive),
  },
  {
    name: 'import',
    args: 'BUCKET [FILE]',
    summary: 'read such an archive into a bucket, which is created if it is missing',
    details:
      'Without FILE it reads standard input. An interrupted import continues when the command is repeated.',
    flags: {
      'default-encryption': {
        help: 'encrypt as the bucket says, and not with the method and KMS key that each object had',
      },
      'without-locks': { help: 'leave out retention and legal holds, so that the copy can be deleted' },
    },
    shared: accessFlags,
    load: () => import('./command.ts').then(({ importArchive }) => importArchive),
  },
];
