import type { Command } from '../../cli/command.ts';
import type { Flag } from '../../cli/syntax.ts';
import { accessFlags, olderAdminCommand, placeFlags } from '../shared_flags.ts';

const refusedWhileHalted = "It is refused while deletion is halted; 's3d admin audit status' says why.";

const sets: Command['load'] = () => import('./sets.ts').then(({ changeSet }) => changeSet);
const address: Flag = { value: 'HOST:PORT', required: true, help: 'where the other hosts reach the node' };

/** Commands for shard nodes, erasure sets and the audit of orphans. */
export const nodeCommands: readonly Command[] = [
  {
    ...olderAdminCommand,
    name: 'admin node status',
    summary: 'list the shard nodes, and say what is missing or moving',
    load: () => import('./nodes.ts').then(({ status }) => status),
  },
  {
    ...olderAdminCommand,
    name: 'admin node add',
    usually: 'disk add',
    args: 'N',
    summary: 'take in a shard node; one that is started with the config joins by itself',
    flags: {
      address,
      weight: { value: 'W', help: 'its share of the shards (default: by capacity, or 1)' },
      set: { value: 'S', help: 'the erasure set that it joins, as a spare or to replace a node' },
      ...placeFlags,
    },
    load: () => import('./nodes.ts').then(({ add }) => add),
  },
  {
    ...olderAdminCommand,
    name: 'admin node drain',
    args: 'N',
    summary: 'move all shards off a node, which stays a member',
    load: () => import('./nodes.ts').then(({ drain }) => drain),
  },
  {
    ...olderAdminCommand,
    name: 'admin node activate',
    args: 'N',
    summary: 'take back a drain or a removal',
    load: () => import('./nodes.ts').then(({ activate }) => activate),
  },
  {
    ...olderAdminCommand,
    name: 'admin node remove',
    args: 'N',
    summary: 'move all shards off a node, then forget it',
    details: refusedWhileHalted,
    flags: { wait: { help: 'show the progress until the node is removed' } },
    load: () => import('./nodes.ts').then(({ remove }) => remove),
  },
  {
    ...olderAdminCommand,
    name: 'admin node replace',
    args: 'N',
    summary: 'give a node another address, with its disk or an empty one',
    flags: { address },
    load: () => import('./nodes.ts').then(({ replace }) => replace),
  },
  {
    ...olderAdminCommand,
    name: 'admin node weight',
    args: 'N W',
    summary: "change a node's share of the shards; 1 is usual",
    load: () => import('./nodes.ts').then(({ weigh }) => weigh),
  },
  {
    name: 'admin node locate',
    args: 'N',
    summary: "set the zone or rack of a node's host; s3d before 0.3.0 can't run with them",
    shared: accessFlags,
    flags: placeFlags,
    load: () => import('./nodes.ts').then(({ locate }) => locate),
  },
  {
    name: 'admin node balance',
    summary: 'fill the disks of an upgraded cluster by their capacity',
    shared: accessFlags,
    load: () => import('./nodes.ts').then(({ balance }) => balance),
  },
  {
    name: 'admin node ok-to-stop',
    args: 'N',
    summary: 'say whether the other shard nodes are up and repair is done',
    details: 'The exit code is 0 if node N may be stopped, and 1 if it should keep running.',
    shared: accessFlags,
    load: () => import('./ok_to_stop.ts').then(({ node }) => node),
  },
  {
    name: 'admin set drain',
    args: 'S',
    summary: 'drain all nodes of an erasure set',
    shared: accessFlags,
    load: sets,
  },
  {
    name: 'admin set activate',
    args: 'S',
    summary: 'activate all nodes of an erasure set',
    shared: accessFlags,
    load: sets,
  },
  {
    name: 'admin set remove',
    args: 'S',
    summary: 'remove all nodes of an erasure set',
    details: refusedWhileHalted,
    shared: accessFlags,
    load: sets,
  },
  {
    ...olderAdminCommand,
    name: 'admin audit status',
    summary: 'show what the search for orphans has found',
    load: () => import('./audit.ts').then(({ status }) => status),
  },
  {
    ...olderAdminCommand,
    name: 'admin audit resume',
    summary: 'allow deletions again after a restore',
    load: () => import('./audit.ts').then(({ resume }) => resume),
  },
  {
    ...olderAdminCommand,
    name: 'admin audit approve',
    summary: 'delete orphans although there are suspiciously many',
    load: () => import('./audit.ts').then(({ approve }) => approve),
  },
];
