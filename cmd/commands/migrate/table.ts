import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

const bucket = { value: 'NAME', multiple: true, help: 'only this bucket' } as const;
const wait = { help: 'show the progress until the work is done' };
const selecting = { args: '[REMOTE]', flags: { bucket }, shared: accessFlags };
const steering = { ...selecting, load: () => import('./steer.ts').then(({ steer }) => steer) };

/** Commands for moving in from another store. */
export const migrateCommands: readonly Command[] = [
  {
    name: 'admin migrate start',
    args: 'REMOTE',
    summary: 'move the buckets of a remote here, with versions and settings, while clients use them',
    details:
      'Clients must no longer write to the remote. The command can be repeated, and never changes the remote. ' +
      'The exit code is 1 if a bucket is refused; the others start.',
    flags: {
      bucket,
      account: { value: 'ID', help: 'owner of the buckets; default: the account of your key' },
      without: {
        value: 'SETTING',
        multiple: true,
        choices: ['policy', 'encryption', 'public-access-block'],
        help: 'leave out a setting that cannot be carried over',
      },
      continue: {
        help: 'continue a cancelled or finished migration into a bucket that is not empty; deleted objects can return',
      },
      'dry-run': { help: 'show what would be carried over, but change nothing' },
      wait,
    },
    shared: accessFlags,
    load: () => import('./start.ts').then(({ start }) => start),
  },
  {
    ...selecting,
    name: 'admin migrate status',
    summary: 'show the progress of migrations, and the next step',
    flags: { bucket, wait },
    load: () => import('./status.ts').then(({ status }) => status),
  },
  { ...steering, name: 'admin migrate pause', summary: 'pause the copying; clients still reach all objects' },
  { ...steering, name: 'admin migrate resume', summary: 'end the pause of migrations' },
  {
    ...selecting,
    name: 'admin migrate verify',
    summary: 'compare the buckets with their source, and wait for the result',
    details:
      'The exit code is 1 if they differ, or if nothing is compared because the migration is finished.',
    load: () => import('./steer.ts').then(({ verify }) => verify),
  },
  {
    ...selecting,
    name: 'admin migrate compare',
    summary: 'check each version that has arrived against the source, also after the finish',
    details:
      'It compares ETags and sizes, and changes nothing. If the remote was removed, add it again under its name. ' +
      'The exit code is 1 if a version differs, or if the source does not return it.',
    load: () => import('./compare.ts').then(({ compare }) => compare),
  },
  {
    ...selecting,
    name: 'admin migrate report',
    summary: 'list the settings and versions that could not be carried over',
    load: () => import('./report.ts').then(({ report }) => report),
  },
  {
    ...selecting,
    name: 'admin migrate finish',
    summary: 'stop using the source of verified buckets, and start their lifecycle rules',
    details:
      'If the rules would delete something at once, it says what, and leaves the bucket unfinished until you give -lifecycle. ' +
      'The exit code is 1 if a bucket stays unfinished, and with -wait also if a bucket on the disks of MinIO could not move in.',
    flags: {
      bucket,
      lifecycle: { value: 'CHOICE', choices: ['start', 'drop'], help: 'what becomes of the lifecycle rules' },
      'accept-losses': { help: 'do without the versions in the report; needs -bucket' },
      wait: { help: 'wait for the copying, verify, and finish each bucket that has no difference' },
    },
    load: () => import('./finish.ts').then(({ finish }) => finish),
  },
  {
    name: 'admin migrate free',
    args: '[BUCKET]',
    summary:
      "delete MinIO's files of what has been copied from its disks; after that, there is no way back to MinIO",
    details:
      'It first reads every copy, and checks that the files have not changed since the verification. ' +
      "After the last bucket, -all also deletes MinIO's users, settings and unfinished uploads. It can be repeated. " +
      'The exit code is 1 if something stays.',
    flags: {
      all: { help: "all buckets that can be freed, and then MinIO's system folder" },
      'as-copied': {
        help: "from now on, delete MinIO's files of each key once its copy is checked, and the rest after the finish; for disks without room for a whole copy",
      },
      'accept-losses': {
        help: 'with -all, do without the users, keys, groups and policies that were not imported; with -as-copied, without the keys that were freed after the time of restored metadata',
      },
      yes: { help: "don't ask for confirmation" },
    },
    shared: accessFlags,
    load: () => import('./free.ts').then(({ free }) => free),
  },
  {
    ...selecting,
    name: 'admin migrate cancel',
    summary: 'give up a migration; the bucket keeps what has arrived and what clients wrote',
    flags: { bucket: { ...bucket, required: true, help: 'the bucket' } },
    load: () => import('./steer.ts').then(({ cancel }) => cancel),
  },
];
