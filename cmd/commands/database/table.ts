import type { Command } from '../../cli/command.ts';
import type { Flags } from '../../cli/syntax.ts';
import { accessFlags, configFlags, formerFlags } from '../shared_flags.ts';

/** These commands talk to the databases themselves, so they work while no gateway runs. */
const direct = {
  shared: {
    ...configFlags,
    config: {
      value: 'FILE',
      help: 'config with the addresses and the key of the databases (default cluster.toml, else config/server.toml)',
    },
    'tls-ca': { value: 'FILE', help: 'another certificate authority than that of the config' },
  },
  ignored: formerFlags('db-node=', 'address=', 'raft-port=', 'yes'),
} as const;

const pointInTime: Flags = {
  to: { value: 'TIME', help: 'use an archive, up to a time such as 2026-03-01T12:00:00Z, or latest' },
  chain: { value: 'N', help: 'the chain of the archive, if several have that time' },
};
const sources = 'With -to, the argument is the archive; its default is [archive] target.';

/** Commands for the metadata database. */
export const databaseCommands: readonly Command[] = [
  {
    ...direct,
    name: 'admin db status',
    summary: 'show role, progress, space and contact of each database',
    details:
      'The exit code is 1 if something is wrong. Without a config, or with -url, it shows what a gateway sees.',
    shared: accessFlags,
    load: () => import('./status_command.ts').then(({ status }) => status),
  },
  {
    ...direct,
    name: 'admin db join',
    args: 'ID',
    summary: 'announce another database; then start it with an empty directory',
    flags: {
      address: { value: 'HOST:PORT', help: 'its address (default: that in the config)' },
      'raft-port': { value: 'PORT', help: 'its port for replication (default: its port + 1000)' },
      'read-replica': { help: 'it serves reads and never votes' },
    },
    load: () => import('./replicas.ts').then(({ join }) => join),
  },
  {
    ...direct,
    name: 'admin db leave',
    args: 'ID',
    summary: 'take a database out of the cluster for good, or withdraw an announced one',
    load: () => import('./replicas.ts').then(({ leave }) => leave),
  },
  {
    ...direct,
    name: 'admin db transfer',
    args: 'ID',
    summary: 'make a database the leader',
    load: () => import('./replicas.ts').then(({ transfer }) => transfer),
  },
  {
    ...direct,
    name: 'admin db snapshot',
    summary: 'compact the logs of the databases',
    flags: { 'db-node': { value: 'I', help: 'only that of this database' } },
    load: () => import('./replicas.ts').then(({ snapshot }) => snapshot),
  },
  {
    ...direct,
    name: 'admin db backup',
    args: 'FILE',
    summary: 'write all metadata of one moment into a new file, and check it',
    details: 'The filesystem backend is asked at its admin listener, with the key of an administrator.',
    flags: { 'access-key': { value: 'ID', help: "there, another [[auth]] than the first administrator's" } },
    load: () => import('./backup_commands.ts').then(({ backup }) => backup),
  },
  {
    ...direct,
    name: 'admin db verify',
    args: '[FILE|TARGET]',
    summary: 'check a backup, or replay an archive, and change nothing',
    details: sources,
    flags: pointInTime,
    load: () => import('./backup_commands.ts').then(({ verify }) => verify),
  },
  {
    ...direct,
    name: 'admin db restore',
    usually: 'recover',
    args: '[FILE|TARGET]',
    summary: 'load a backup or an archive into an empty database that nothing uses yet',
    details: `This one is needed for PostgreSQL. It doesn't check whether the objects' content is still there. ${sources}`,
    flags: {
      ...pointInTime,
      again: { help: 'restore from an archive although that was done before' },
      unpair: { help: 'leave the pair of sites, which would bring the later changes back' },
      yes: { help: "don't ask if the metadata needs files of MinIO that were freed, or is of a paired site" },
    },
    load: () => import('./backup_commands.ts').then(({ restore }) => restore),
  },
  {
    ...direct,
    name: 'admin db archive',
    usually: 'admin db backup',
    args: '[TARGET]',
    summary: 'copy the committed log to an archive until stopped',
    details: 'TARGET is a directory or https://HOST/BUCKET/PREFIX; its default is [archive] target.',
    flags: {
      once: { help: 'end when the archive is up to date' },
      list: { help: 'only show the times that the archive can restore' },
      forget: { help: "only tell 'health' that the archiver has ended for good" },
    },
    load: () => import('./archive/archive.ts').then(({ archive }) => archive),
  },
  {
    name: 'admin db accept-older',
    summary: 'serve metadata that is known to be outdated, and give up the newer changes',
    details: "Deletion stays halted. To keep the newer changes, run 's3d recover' instead.",
    shared: accessFlags,
    load: () => import('./accept.ts').then(({ older }) => older),
  },
  {
    name: 'admin db accept-missing',
    summary: 'allow writes without the disks that were missing at the start',
    details: "Don't run it if 's3d recover' has gone on with those disks: these writes would be lost.",
    shared: accessFlags,
    load: () => import('./accept.ts').then(({ missing }) => missing),
  },
  {
    name: 'admin db copy',
    summary: 'copy the metadata into an empty database of either engine, while all nodes are stopped',
    flags: {
      from: { value: 'CONFIG', required: true, help: 'the config in use' },
      to: { value: 'CONFIG', required: true, help: 'the future config' },
      'base-path': { value: 'DIR', help: 'root for the relative paths of both' },
      'tls-ca': direct.shared['tls-ca'],
    },
    ignored: formerFlags('config='),
    load: () => import('./copy.ts').then(({ copy }) => copy),
  },
  {
    ...direct,
    name: 'admin db recover',
    usually: 'recover',
    summary: 'make a new cluster from a survivor after a majority is lost for good',
    details:
      'The survivors must be down. Of those whose directories are on this host, the most advanced is taken.',
    flags: {
      'db-node': { value: 'I,J', help: 'the survivors to choose from' },
      yes: { help: "don't ask for confirmation" },
    },
    load: () => import('./replicas.ts').then(({ recoverCluster }) => recoverCluster),
  },
  {
    shared: direct.shared,
    name: 'admin db ok-to-stop',
    args: 'I',
    summary: 'say whether the other databases vote and have caught up',
    details: 'The exit code is 0 if database I may be stopped, and 1 if it should keep running.',
    load: () => import('../nodes/ok_to_stop.ts').then(({ database }) => database),
  },
];
