import type { Command } from '../command.ts';
import { accessFlags } from './shared_flags.ts';

/** Commands that read or write stored data. */
export const dataCommands: readonly Command[] = [
  {
    name: 'export',
    args: 'BUCKET [FILE]',
    summary: 'write all versions of a bucket, with metadata, tags and locks, as a tar archive',
    details:
      'Without FILE it writes to standard output. An interrupted export to a FILE continues when the command is repeated.',
    shared: accessFlags,
    load: () => import('../../commands/export/command.ts').then(({ exportArchive }) => exportArchive),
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
    load: () => import('../../commands/export/command.ts').then(({ importArchive }) => importArchive),
  },
  {
    name: 'wal verify',
    args: 'PATH',
    summary: "check everything in a stopped node's directory; the exit code is 1 if there is damage",
    load: () => import('../../commands/wal.ts').then(({ verify }) => verify),
  },
  {
    name: 'wal reindex',
    args: 'PATH',
    summary: "build a stopped node's index again from its segments",
    load: () => import('../../commands/wal.ts').then(({ reindex }) => reindex),
  },
  {
    name: 'wal dump',
    args: 'PATH',
    summary: "print a line for each record of a stopped node's log",
    load: () => import('../../commands/wal.ts').then(({ dump }) => dump),
  },
];
