import { z } from 'zod';
import { parseAddress } from '../../base/http/address.ts';

const seed = z.string().transform((text, context) => {
  const address = parseAddress(text);
  if (address !== undefined) return address;
  context.addIssue({
    code: 'custom',
    message: `expected HOST:PORT of a database replica, such as "db1:6660"`,
  });
  return z.NEVER;
});

/** Schema of `[discovery]`. */
export const discoverySchema = z
  .strictObject({
    seeds: z.array(seed).max(64).default([]).describe('Replicas of a running cluster, as `HOST:PORT`'),
    access_key_id: z.string().min(1).optional().describe('Key of the database, without `[[db]]`'),
    secret_access_key: z.string().min(1).optional().describe('Its secret'),
    read_from: z
      .array(z.int().min(1).max(65_535))
      .optional()
      .describe('IDs of the read replicas that gateways read from. Default: those on the same host'),
  })
  .prefault({});

interface KeyPair {
  readonly access_key_id: string;
  readonly secret_access_key: string;
}

/** Part of the config that says how to find the database. */
interface Settings {
  readonly discovery: z.output<typeof discoverySchema>;
  readonly db: readonly (KeyPair & {
    readonly id: number;
    readonly leader: boolean;
    readonly read_replica?: boolean | undefined;
  })[];
}

/** Returns whether the config is for a cluster that runs already, and need not name all of its members. */
export function hasSeeds(config: Pick<Settings, 'discovery'>): boolean {
  return config.discovery.seeds.length > 0;
}

/** Returns whether the config is that of a machine of `s3d server` that no other host has joined. It has the whole store. */
export function isFirstHost({
  disks,
  discovery,
  node_host: own,
}: Pick<Settings, 'discovery'> & {
  readonly disks: { readonly copy_state: boolean };
  readonly node_host?: string | undefined;
}): boolean {
  return disks.copy_state && hasSeeds({ discovery }) && discovery.seeds.every(({ host }) => host === own);
}

/** Returns whether a process of a cluster knows of only one voter from its config, and so depends on that one. */
export function needsSeeds(config: Settings, { isWholeStore }: { readonly isWholeStore: boolean }): boolean {
  return (
    !isWholeStore && !hasSeeds(config) && config.db.filter((db) => db.read_replica !== true).length === 1
  );
}

/** Returns the key pair of the database. A checked config has one if it has a `[[db]]` or seeds. */
export function databaseKeys(config: Settings): KeyPair {
  const { access_key_id, secret_access_key } = config.db[0] ?? config.discovery;
  if (access_key_id === undefined || secret_access_key === undefined) {
    throw new Error('the config has no key pair for the database');
  }
  return { access_key_id, secret_access_key };
}

/** Checks the rules for `[discovery]` and read replicas that concern several keys. */
export function checkDiscovery(config: Settings, report: (key: string, text: string) => void): void {
  const { discovery, db } = config;
  const [first] = db;
  for (const key of ['access_key_id', 'secret_access_key'] as const) {
    if (first === undefined && hasSeeds(config) && discovery[key] === undefined) {
      report(`discovery.${key}`, "is missing; seeds need the key pair of the cluster's [[db]]");
    }
    if (first !== undefined && (discovery[key] ?? first[key]) !== first[key]) {
      report(`discovery.${key}`, 'differs from that in [[db]]; leave it out');
    }
  }
  for (const { id, leader, read_replica: isReadReplica = false } of db) {
    if (leader && isReadReplica)
      report('db', `id ${id} is a read replica, which can't lead; remove leader = true`);
    if (!isReadReplica && discovery.read_from?.includes(id) === true) {
      report('discovery.read_from', `the [[db]] with id ${id} lacks read_replica = true`);
    }
  }
  if (first !== undefined && !hasSeeds(config) && db.every((one) => one.read_replica === true)) {
    report('db', 'every [[db]] is a read replica; add the voters, or name one in [discovery] seeds');
  }
}
