import type { Command } from '../../cli/command.ts';
import type { Flags } from '../../cli/syntax.ts';
import { accessFlags } from '../shared_flags.ts';

export const gatewayFlags: Flags = {
  ...accessFlags,
  url: { value: 'URL', multiple: true, help: 'admin listener to ask; repeat it for several gateways' },
};

export const all: Flags = {
  all: { help: 'ask the gateways on the hosts of all shard nodes, at the same port' },
};

const filterFlags: Flags = {
  bucket: { value: 'NAME', help: 'only requests for this bucket' },
  prefix: { value: 'TEXT', help: 'only objects whose key begins with this' },
  operation: { value: 'NAME', help: 'only this operation, such as PutObject' },
  status: { value: 'CODE', help: 'only this status, such as 404 or 5xx' },
  errors: { help: 'only requests with a status from 400, or an incomplete answer' },
  'slower-than': { value: 'DURATION', help: 'only requests that take at least so long' },
  caller: { value: 'ID', help: 'only requests that were signed with this access key' },
};

/** Commands that show what a running store is doing. */
export const diagnosticCommands: readonly Command[] = [
  {
    name: 'admin health',
    summary: 'say what is wrong with the store, and what to do',
    details:
      'The exit code is 1 if something needs the operator or could not be checked, or if a gateway does not answer.',
    flags: all,
    shared: gatewayFlags,
    load: () => import('./health.ts').then(({ health }) => health),
  },
  {
    name: 'admin trace',
    summary: 'show S3 requests as they finish',
    flags: {
      ...filterFlags,
      count: { value: 'N', help: 'end after so many requests' },
      duration: { value: 'DURATION', help: 'end after this time' },
      ...all,
    },
    shared: gatewayFlags,
    load: () => import('./trace.ts').then(({ trace }) => trace),
  },
  {
    name: 'admin top',
    summary: 'show rates and latency of S3 requests, and the longest running ones',
    flags: {
      by: {
        value: 'FIELD',
        choices: ['operation', 'bucket', 'key', 'access-key', 'client'],
        help: 'group by operation (default), bucket, key, access-key or client',
      },
      ...filterFlags,
      interval: { value: 'DURATION', help: 'time for each measurement, 100ms to 20s (default 2s)' },
      count: { value: 'N', help: 'number of measurements (default: without end on a terminal, otherwise 1)' },
      limit: { value: 'N', help: 'rows of each table, up to 100 (default 10)' },
      ...all,
    },
    shared: gatewayFlags,
    load: () => import('./top.ts').then(({ top }) => top),
  },
  {
    name: 'admin logs',
    summary: "show the last lines of a gateway's log",
    flags: {
      level: { value: 'LEVEL', choices: ['debug', 'info', 'warn', 'error'], help: 'lowest level to show' },
      lines: { value: 'N', help: 'recent lines of each gateway, up to 10000 (default 100)' },
      follow: { help: 'go on with new lines' },
      ...all,
    },
    shared: gatewayFlags,
    load: () => import('./logs.ts').then(({ logs }) => logs),
  },
  {
    name: 'admin diagnose',
    args: '[FILE]',
    summary: 'save config, versions, status, metrics and log as a tar.gz, without secrets',
    details: 'FILE must not exist. The default is s3d-diagnose-TIME.tar.gz.',
    flags: all,
    shared: gatewayFlags,
    load: () => import('./diagnose.ts').then(({ diagnose }) => diagnose),
  },
  {
    name: 'admin speedtest',
    summary: 'measure PUT and GET through S3, in a bucket of its own',
    details: 'It verifies every byte that it reads, and deletes its bucket at the end, also after Ctrl-C.',
    flags: {
      size: { value: 'SIZE', help: 'size of each object, 8B to 256MiB (default 1MiB)' },
      concurrency: { value: 'N', help: 'requests at the same time, up to 256 (default 8)' },
      duration: { value: 'DURATION', help: 'time for PUT, and again for GET, up to 1h (default 10s)' },
      'max-bytes': { value: 'SIZE', help: 'most bytes to write, and again to read (default 1GiB)' },
    },
    shared: {
      ...accessFlags,
      url: { value: 'URL', multiple: true, help: 'S3 listener; repeat it to spread the load over gateways' },
    },
    load: () => import('./speedtest.ts').then(({ speedtest }) => speedtest),
  },
];
