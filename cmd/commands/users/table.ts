import type { Command } from '../../cli/command.ts';
import type { Flag } from '../../cli/syntax.ts';
import { accessFlags, olderAdminCommand } from '../shared_flags.ts';

const policy: Flag = {
  value: 'JSON',
  help: 'what the user may do: grants such as [{"bucket":"logs-*","actions":["s3:GetObject"]}], an IAM document, or file://PATH',
};
const prefixFlags: Readonly<Record<string, Flag>> = {
  bucket: { value: 'NAME', help: 'instead of -policy: allow only this bucket' },
  prefix: { value: 'FOLDER', help: 'with -bucket: allow only this folder' },
  access: { value: 'read|write', help: 'with -bucket: write includes reading and deleting' },
};

/** Commands for users and their access keys. */
export const userCommands: readonly Command[] = [
  {
    ...olderAdminCommand,
    name: 'admin user list',
    summary: 'list the users with their policies and keys',
    load: () => import('./users.ts').then(({ listUsers }) => listUsers),
  },
  {
    ...olderAdminCommand,
    name: 'admin user add',
    args: 'NAME',
    summary: 'make a user and print its first key; the secret is shown once',
    details: 'Without -policy or -bucket, the user may do everything in its account.',
    flags: {
      account: {
        value: 'ID',
        required: true,
        help: 'the account, which owns the buckets that the user makes',
      },
      email: { value: 'E', help: 'the address by which ACLs can name the account' },
      admin: { help: 'let the user use the admin listener' },
      policy,
      ...prefixFlags,
    },
    load: () => import('./users.ts').then(({ addUser }) => addUser),
  },
  {
    ...olderAdminCommand,
    name: 'admin user remove',
    args: 'NAME',
    summary: 'remove a user with all its keys',
    load: () => import('./users.ts').then(({ removeUser }) => removeUser),
  },
  {
    ...olderAdminCommand,
    name: 'admin user policy',
    args: 'NAME',
    summary: "replace a user's policy",
    details:
      'It replaces what user add or user policy set before, and names the other policies that still apply.',
    flags: { policy, ...prefixFlags },
    load: () => import('./users.ts').then(({ setPolicy }) => setPolicy),
  },
  {
    shared: accessFlags,
    name: 'admin user disable',
    args: 'NAME',
    summary: 'refuse all keys, tokens and logins of a user',
    load: () => import('./users.ts').then(({ switchUser }) => switchUser),
  },
  {
    shared: accessFlags,
    name: 'admin user enable',
    args: 'NAME',
    summary: 'accept a disabled user again',
    load: () => import('./users.ts').then(({ switchUser }) => switchUser),
  },
  {
    shared: accessFlags,
    name: 'admin user export',
    args: 'FILE',
    summary: 'write the users with their keys, groups, roles and policies to a new file',
    details: 'Only its owner can read the file. Keys of the config file are not in it.',
    flags: { secrets: { help: 'include the secrets, so that clients keep working after an import' } },
    load: () => import('./user_file.ts').then(({ exportUsers }) => exportUsers),
  },
  {
    shared: accessFlags,
    name: 'admin user import',
    args: 'FILE',
    summary: 'make the users and keys of a file, or none if one is refused',
    details:
      'It can be repeated, and removes no user and no key. Limits of keys that the file omits stay. ' +
      "FILE can also be the zip of 'mc admin cluster iam export'.",
    flags: {
      account: { value: 'ID', help: "for MinIO's zip: the account of the users; default: that of your key" },
      'minio-root': {
        value: 'NAME',
        help: "for MinIO's zip: its root user, to import that user's service accounts",
      },
      overwrite: { help: 'change users that exist and differ from the file' },
      'dry-run': { help: 'check the file and say what would change' },
    },
    load: () => import('./user_file.ts').then(({ importUsers }) => importUsers),
  },
  {
    shared: accessFlags,
    name: 'admin key list',
    args: '[NAME]',
    summary: 'list the keys that were made at run time, of all users or of one',
    load: () => import('./users.ts').then(({ listKeys }) => listKeys),
  },
  {
    ...olderAdminCommand,
    name: 'admin key add',
    args: 'NAME',
    summary: 'make another key for a user',
    details: 'With any of the flags below it is a service-account key. Rotation keeps what they say.',
    flags: {
      expires: { value: 'WHEN', help: 'a duration such as 30d, or a time such as 2030-01-31T12:00:00Z' },
      description: { value: 'TEXT', help: 'what the key is for' },
      policy: {
        value: 'JSON',
        help: "allow only these of the user's rights; the key is then no administrator",
      },
      ...prefixFlags,
    },
    load: () => import('./users.ts').then(({ addKey }) => addKey),
  },
  {
    ...olderAdminCommand,
    name: 'admin key rotate',
    args: 'ID',
    summary: 'make a new key in place of this one, which is disabled',
    load: () => import('./users.ts').then(({ rotateKey }) => rotateKey),
  },
  {
    ...olderAdminCommand,
    name: 'admin key disable',
    args: 'ID',
    summary: 'refuse requests with this key',
    load: () => import('./users.ts').then(({ switchKey }) => switchKey),
  },
  {
    ...olderAdminCommand,
    name: 'admin key enable',
    args: 'ID',
    summary: 'accept a disabled key again',
    load: () => import('./users.ts').then(({ switchKey }) => switchKey),
  },
  {
    ...olderAdminCommand,
    name: 'admin key remove',
    args: 'ID',
    summary: 'remove a key',
    load: () => import('./users.ts').then(({ removeKey }) => removeKey),
  },
];
