/** The hosts of a cluster with their folders and IDs. README.md says where it is kept, and who changes it. */
import { z } from 'zod';
import { formatAddress } from '../../../base/http/address.ts';
import { counted } from '../../../base/text/counted.ts';
import { UsageError } from '../../../server/errors.ts';
import { lineText, type Host } from './line.ts';

const diskSchema = z.object({
  /** The folder, as the line names it. */
  path: z.string(),
  /** ID and port of its shard node. */
  node: z.int(),
  port: z.int(),
  /** `reserved` until the node has run for the first time. */
  state: z.enum(['reserved', 'member', 'removed']),
});

const replicaSchema = z.object({
  id: z.int(),
  port: z.int(),
  raftPort: z.int(),
  /** The shard node whose disk it is on. */
  node: z.int(),
  /** Only if it was added at run time, as in the disks file. */
  beside: z.int().optional(),
});

const hostSchema = z.object({
  host: z.string(),
  /** Its port for clients. */
  port: z.int(),
  disks: z.array(diskSchema).readonly(),
  replicas: z.array(replicaSchema).readonly(),
});

export const hostListSchema = z.object({
  /** Grows with each change. 0 while the host list follows from the line with which the store was made. */
  version: z.int(),
  /** Number of the disks and the erasure code with which the store was made. */
  count: z.int(),
  code: z.object({ data: z.int(), parity: z.int() }),
  /** Whether none of the first host's folders was on its system disk. */
  hadMounts: z.boolean(),
  hosts: z.array(hostSchema).readonly(),
  /** Only if the store was made beside MinIO: the disks from which it moves in. */
  minioDisks: z
    .array(z.object({ host: z.string(), path: z.string() }))
    .readonly()
    .optional(),
});

export type HostList = z.output<typeof hostListSchema>;
export type HostEntry = z.output<typeof hostSchema>;

export function entryOf({ hosts }: HostList, name: string): HostEntry | undefined {
  return hosts.find(({ host }) => host === name);
}

/** Returns the host list with this entry in the place of the host's former one. */
export function withEntry(hostList: HostList, entry: HostEntry): HostList {
  const others = hostList.hosts.map((one) => (one.host === entry.host ? entry : one));
  return { ...hostList, hosts: others.includes(entry) ? others : [...others, entry] };
}

export function hasJoined(entry: HostEntry | undefined): boolean {
  return entry?.disks.some(({ state }) => state === 'member') === true;
}

/** Returns whether the host has IDs for its disks, with which it may start. */
export function isAdmitted(hostList: HostList, { host, port, disks }: Host): boolean {
  const entry = entryOf(hostList, host);
  if (entry === undefined || hasJoined(entry)) return entry !== undefined;
  const reserved = entry.disks.filter(({ state }) => state === 'reserved').map(({ path }) => path);
  return entry.port === port && new Set(reserved).symmetricDifference(new Set(disks)).size === 0;
}

/** Returns the URLs of the store's disks that the line lacks. A host that has never run is no part of the store. */
export function lacking(hostList: HostList, line: readonly Host[]): string[] {
  return membersOf(hostList).flatMap(({ host, port, disks }) => {
    const named = line.find((one) => one.host === host && one.port === port)?.disks ?? [];
    return disks.filter((path) => !named.includes(path)).map((path) => formatAddress({ host, port }) + path);
  });
}

/** @throws UsageError if the line drops or renames a host or a disk */
export function requireWhole(hostList: HostList, line: readonly Host[]): void {
  const [first, ...more] = lacking(hostList, line);
  if (first === undefined) return;
  throw new UsageError(
    [
      `this cluster was made with other URLs, and nothing was changed: the line lacks ${first}${more.length > 0 ? ` and ${counted(more.length, 'other disk')}` : ''}`,
      `a line can add hosts and folders, but must name all of these: ${lineText(membersOf(hostList))}`,
    ].join('\n'),
  );
}

function membersOf({ hosts }: HostList): Host[] {
  return hosts.filter(hasJoined).map(({ host, port, disks }) => ({
    host,
    port,
    disks: disks.filter(({ state }) => state === 'member').map(({ path }) => path),
  }));
}
