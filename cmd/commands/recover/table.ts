import type { Command } from '../../cli/command.ts';
import { configFlags } from '../shared_flags.ts';

export const recoverCommands: readonly Command[] = [
  {
    name: 'recover',
    summary: 'bring a stopped store back from its disks, from a backup, or to an earlier moment',
    details:
      "It finds the newest metadata among the surviving database replicas and the archives, says what may be missing, and asks. If the config or cluster.secret is lost, it writes them again, for which it needs the recovery key. For a store of 's3d server', give all its folders or URLs with -disks, and set its variables. It deletes nothing, and can be interrupted and repeated.",
    flags: {
      disks: {
        value: 'A,B,...',
        help: 'mount points of the surviving disks, in any order (default: those of the config)',
      },
      'secret-file': {
        value: 'FILE',
        help: "file with the recovery key or the administrator's secret key (default: standard input)",
      },
      backup: { value: 'FILE', help: 'restore this backup of the metadata' },
      to: {
        value: 'TIME',
        help: 'restore this moment from an archive, such as 2026-03-01T12:00:00Z, or latest',
      },
      archive: {
        value: 'TARGET',
        help: 'directory or bucket of an external archive (default: [archive] target)',
      },
      chain: { value: 'N', help: 'with -to: the chain to use, if the time is in several' },
      unpair: {
        help: 'with -to or -backup: leave the pair of sites, which would bring the later changes back',
      },
      database: { value: 'ID', help: 'go on from this database, if the disks have several' },
      'read-shards': { help: 'read every shard, so that objects with damaged ones are named too' },
      'work-dir': {
        value: 'DIR',
        help: 'where to keep a temporary copy of the metadata (default: a data disk)',
      },
      'node-host': { value: 'HOST', help: "which host of the config this is, if the disks don't tell" },
      without: { value: 'HOST,...', help: 'in a cluster: hosts that are lost, for which nobody waits' },
      wait: { value: 'DURATION', help: 'in a cluster: how long to wait for the other hosts (default 10m)' },
      bind: { value: 'ADDRESS', help: "in a cluster: listen on this IP address instead of the host's own" },
      yes: { help: 'do not ask' },
    },
    shared: configFlags,
    load: () => import('./command.ts').then(({ recover }) => recover),
  },
];
