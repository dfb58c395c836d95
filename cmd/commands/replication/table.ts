import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

/** Commands for bucket replication. Its rules are set through S3. */
export const replicationCommands: readonly Command[] = [
  {
    name: 'admin replication status',
    args: '[BUCKET]',
    summary: 'show what waits to be replicated, for how long, and why',
    flags: {
      wait: {
        help: 'wait until all is sent; the exit code is 1 if only failed versions remain, or a destination is gone',
      },
    },
    shared: accessFlags,
    load: () => import('./replication.ts').then(({ replicationStatus }) => replicationStatus),
  },
  {
    name: 'admin replication retry',
    args: 'BUCKET',
    summary: 'try the waiting and failed versions of a bucket again now',
    shared: accessFlags,
    load: () => import('./replication.ts').then(({ retryReplication }) => retryReplication),
  },
  {
    name: 'admin replication compare',
    args: 'BUCKET',
    summary: 'list the versions in which a bucket and its destinations differ',
    details:
      'It compares all that the rules select, also replicas and versions from before the rules. ' +
      "The exit code is 1 if there is a difference; with -mend, if there is one that the queue won't remove.",
    flags: {
      mend: { help: 'queue what a destination lacks; nothing is deleted' },
      force: {
        help: 'with -mend: also hide newer versions in a destination that is no s3d, and send what a client has deleted at a paired site',
      },
      sample: {
        value: 'SHARE',
        help: 'also compare the bytes of this share of the versions, such as 0.01 or 100%',
      },
    },
    shared: accessFlags,
    load: () => import('./replication.ts').then(({ compareReplication }) => compareReplication),
  },
];
