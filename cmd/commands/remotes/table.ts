import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

const flags = {
  endpoint: { value: 'URL', help: "address of the remote's S3 API" },
  'access-key': { value: 'ID', help: 'access key at the remote' },
  'secret-file': { value: 'FILE', help: "file with that key's secret; - reads standard input" },
  region: { value: 'NAME', help: 'region in signatures' },
  ca: { value: 'FILE', help: "authority of the remote's certificate, PEM; or system" },
  bandwidth: { value: 'RATE', help: 'limit for background transfers, such as 50MiB/s; or unlimited' },
};

/** Commands for other S3 stores. */
export const remoteCommands: readonly Command[] = [
  {
    name: 'admin remote add',
    args: 'NAME',
    summary: 'name another S3 store, for a migration, replication or a tier',
    details:
      'It tests the remote, and keeps it with a warning if that fails. ' +
      'Without -region, it takes the one that the remote asks for, else us-east-1.',
    flags: {
      ...flags,
      endpoint: { ...flags.endpoint, required: true },
      'access-key': { ...flags['access-key'], required: true },
      'secret-file': { ...flags['secret-file'], required: true },
    },
    shared: accessFlags,
    load: () => import('./remotes.ts').then(({ addRemote }) => addRemote),
  },
  {
    name: 'admin remote list',
    summary: 'list the remotes, and what uses them',
    shared: accessFlags,
    load: () => import('./remotes.ts').then(({ listRemotes }) => listRemotes),
  },
  {
    name: 'admin remote test',
    args: 'NAME',
    summary: 'check that a gateway can read from a remote, and explain a failure',
    details: 'It writes nothing. The exit code is 1 if the test fails.',
    flags: { bucket: { value: 'NAME', help: 'list this bucket, instead of the names of all buckets' } },
    shared: accessFlags,
    load: () => import('./remotes.ts').then(({ testRemote }) => testRemote),
  },
  {
    name: 'admin remote set',
    args: 'NAME',
    summary: 'change the key, CA, bandwidth or address of a remote, also while it is in use',
    details:
      'Another -endpoint or -access-key needs -secret-file too. A new endpoint must lead to the same data.',
    flags,
    shared: accessFlags,
    load: () => import('./remotes.ts').then(({ setRemote }) => setRemote),
  },
  {
    name: 'admin remote remove',
    args: 'NAME',
    summary: 'remove a remote that nothing uses; its data stays',
    shared: accessFlags,
    load: () => import('./remotes.ts').then(({ removeRemote }) => removeRemote),
  },
];
