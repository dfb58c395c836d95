import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

/** Commands about access decisions. */
export const accessCommands: readonly Command[] = [
  {
    name: 'admin access explain',
    args: 'USER ACTION RESOURCE',
    summary: 'say whether a request would be allowed, and which statement of which policy decides',
    details:
      'USER is the name of a user, role/NAME, the ARN of either, or the ID of an access key. ' +
      "RESOURCE is BUCKET, BUCKET/KEY, an ARN or '*'; for a listing, KEY is the prefix. " +
      "The bucket's policy and ACLs count too. The exit code is 0 whether the request is allowed or not.",
    flags: {
      account: { value: 'ID', help: 'the account of the user or role (default for a role: your own)' },
      context: {
        value: 'KEY=VALUE',
        multiple: true,
        help: 'a value of a condition key, such as aws:SourceIp=10.0.0.7',
      },
    },
    shared: accessFlags,
    load: () => import('./explain.ts').then(({ explain }) => explain),
  },
  {
    name: 'admin access check',
    summary: 'find statements that never apply, and policies from MinIO that mc has left too open',
    details:
      'It reads the policies of all buckets, users, keys, groups and roles, and the managed ones. ' +
      "mc's edits concern buckets that a release before 0.10 has moved. " +
      'The exit code is 1 if a policy remains that may give more access than it was meant to, or if the gateway is too old to tell.',
    flags: {
      mend: {
        help: 'remove the statements that mc has edited wrongly, which ends the public access that they give',
      },
    },
    shared: accessFlags,
    load: () => import('./check.ts').then(({ check }) => check),
  },
];
