import type { Command } from '../../cli/command.ts';
import type { Flag } from '../../cli/syntax.ts';
import { accessFlags, olderAdminCommand } from '../shared_flags.ts';

const wait: Flag = { help: 'show the progress until the work is done; Ctrl-C ends only the waiting' };
const prefix: Flag = { value: 'P', help: 'only uploads whose keys begin with this' };

/** Commands for buckets and background work. */
export const maintenanceCommands: readonly Command[] = [
  {
    shared: accessFlags,
    name: 'admin info',
    summary: 'show version, capacity, usage, nodes, databases and repair on one screen',
    load: () => import('./info.ts').then(({ info }) => info),
  },
  {
    shared: accessFlags,
    name: 'admin heal status',
    summary: 'show what is short of shards, and how far repair has come',
    flags: { wait },
    load: () => import('./heal.ts').then(({ heal }) => heal),
  },
  {
    shared: accessFlags,
    name: 'admin heal start',
    summary: 'compare all objects with the nodes now, and rebuild missing shards',
    details: "It reads no content. 's3d admin scrub start' finds damaged shards.",
    flags: { wait },
    load: () => import('./heal.ts').then(({ heal }) => heal),
  },
  {
    shared: accessFlags,
    name: 'admin scrub status',
    summary: 'show how far each node has checked its disk, and what it found',
    flags: { wait },
    load: () => import('./scrub.ts').then(({ scrub }) => scrub),
  },
  {
    shared: accessFlags,
    name: 'admin scrub start',
    summary: 'read and check all shards or content files now',
    details: 'It ends a pause. A node that is in the middle of a scrub goes on with that one.',
    flags: { wait },
    load: () => import('./scrub.ts').then(({ scrub }) => scrub),
  },
  {
    shared: accessFlags,
    name: 'admin scrub pause',
    usually: 'admin jobs pause',
    summary: 'pause scrubbing on all nodes, also across restarts',
    load: () => import('./scrub.ts').then(({ scrub }) => scrub),
  },
  {
    shared: accessFlags,
    name: 'admin scrub resume',
    usually: 'admin jobs resume',
    summary: 'end a pause, without starting a scrub that is not due',
    load: () => import('./scrub.ts').then(({ scrub }) => scrub),
  },
  {
    shared: accessFlags,
    name: 'admin scrub rate',
    args: '[RATE]',
    summary: 'show or set how fast each node scrubs: auto, or a rate such as 20MiB/s',
    load: () => import('./scrub.ts').then(({ scrubRate }) => scrubRate),
  },
  {
    shared: accessFlags,
    name: 'admin rebalance status',
    summary: 'show how many objects are still to be moved to other nodes',
    flags: { wait },
    load: () => import('./rebalance.ts').then(({ rebalance }) => rebalance),
  },
  {
    shared: accessFlags,
    name: 'admin rebalance start',
    usually: 'admin jobs resume',
    summary: 'let rebalancing go on after a stop',
    details: 'Unless it was stopped, it starts by itself whenever the nodes change.',
    flags: { wait },
    load: () => import('./rebalance.ts').then(({ rebalance }) => rebalance),
  },
  {
    shared: accessFlags,
    name: 'admin rebalance stop',
    usually: 'admin jobs pause',
    summary: 'stop moving objects; repair goes on, drains and removals wait',
    load: () => import('./rebalance.ts').then(({ rebalance }) => rebalance),
  },
  {
    shared: accessFlags,
    name: 'admin bucket list',
    summary: 'list the buckets of all accounts with their sizes',
    load: () => import('./buckets.ts').then(({ listBuckets }) => listBuckets),
  },
  {
    shared: accessFlags,
    name: 'admin bucket info',
    args: 'NAME',
    summary: 'show the owner, usage, quota and settings of a bucket',
    load: () => import('./buckets.ts').then(({ bucketInfo }) => bucketInfo),
  },
  {
    shared: accessFlags,
    name: 'admin bucket du',
    args: 'NAME [PREFIX]',
    summary: 'count objects, old versions and bytes in each folder below a prefix',
    flags: {
      'page-size': { value: 'N', help: 'most versions that one request counts (default and limit: 10000)' },
    },
    load: () => import('./buckets.ts').then(({ diskUsage }) => diskUsage),
  },
  {
    ...olderAdminCommand,
    name: 'admin bucket quota',
    args: 'NAME',
    summary: 'show, set or remove how much a bucket may hold',
    flags: {
      'max-bytes': { value: 'B', help: 'limit for its size, such as 10GiB' },
      'max-objects': { value: 'N', help: 'limit for its number of versions' },
      'count-uploads': { help: 'with -max-bytes: count the parts of unfinished multipart uploads too' },
      clear: { help: 'remove both limits' },
    },
    load: () => import('./quota.ts').then(({ quota }) => quota),
  },
  {
    shared: accessFlags,
    name: 'admin uploads list',
    args: '[BUCKET]',
    summary: 'list unfinished multipart uploads, of one bucket or of all',
    flags: { prefix },
    load: () => import('./uploads.ts').then(({ listUploads }) => listUploads),
  },
  {
    shared: accessFlags,
    name: 'admin uploads clean',
    args: '[BUCKET]',
    summary: 'abort unfinished multipart uploads that are idle, in one bucket or in all',
    flags: {
      'older-than': {
        value: 'AGE',
        required: true,
        help: 'time since its start and since its newest part, such as 7d',
      },
      prefix,
      'dry-run': { help: 'only list what would be aborted' },
    },
    load: () => import('./uploads.ts').then(({ cleanUploads }) => cleanUploads),
  },
  {
    shared: accessFlags,
    name: 'admin object inspect',
    args: 'BUCKET KEY',
    summary: 'show where the shards of an object are, and which are missing or damaged',
    details:
      'The exit code is 1 if anything is missing, damaged or out of reach, and 75 if a part takes too long to read.',
    flags: {
      'version-id': { value: 'ID', help: 'another version than the current one' },
      quick: { help: 'only ask whether the shards exist, without reading them' },
    },
    load: () => import('./inspect.ts').then(({ inspectObject }) => inspectObject),
  },
];
