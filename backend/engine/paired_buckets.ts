/** The engine's view of a pair of sites. control/sites/README.md describes the pair, and FORMAT.md beside it the rows. */
import { hash } from 'node:crypto';
import { given } from '../../base/given.ts';
import type { Bucket, BucketSetting } from '../backend.ts';
import { BackendError } from '../errors.ts';
import type { RemoteUses } from '../remotes/remote.ts';
import type { ReplicationConfiguration } from '../replication_configuration.ts';
import { boolean, integer, mapOf, number, oneOf, optional, text } from '../state/fields.ts';
import type { GlobalState } from '../state/global_state.ts';
import { defineRow } from '../state/row.ts';

/** `opening` is fenced until the site has what the other one had accepted. */
const standings = ['open', 'fenced', 'opening'] as const;

export interface Pair {
  /** Name of the other site, and of the remote that leads to it. */
  readonly remote: string;
  readonly pairedMs: number;
  /** When this site began the pair after an earlier one had ended. What was deleted before then isn't passed on. */
  readonly beganMs?: number | undefined;
  readonly deleteVersions: boolean;
  readonly readThrough: boolean;
  readonly comparison?: ReplicationConfiguration['comparison'] | undefined;
  /** See `ReplicationConfiguration`. */
  readonly expireVersionsDays?: number | undefined;
  /** The operator's last word on which site takes writes. Both sites follow the latest one that they know. */
  readonly order: {
    readonly atMs: number;
    readonly id: string;
    readonly here: (typeof standings)[number];
    readonly there: (typeof standings)[number];
    /** Whether a site opens without what can't be sent to it. */
    readonly isAccepted?: boolean | undefined;
  };
  /** Whether the pair is being taken apart. */
  readonly isEnding?: boolean | undefined;
}

export const pairRow = defineRow<Pair>({
  key: 'site:pair',
  kind: 'pair of sites',
  version: 1,
  fields: {
    remote: text,
    pairedMs: integer,
    beganMs: optional(integer),
    deleteVersions: boolean,
    readThrough: boolean,
    comparison: optional(mapOf({ intervalMs: integer, sampleShare: number })),
    order: mapOf<Pair['order']>({
      atMs: integer,
      id: text,
      here: oneOf(standings),
      there: oneOf(standings),
      isAccepted: optional(boolean),
    }),
    isEnding: optional(boolean),
    expireVersionsDays: optional(integer),
  },
});

export async function pairBeganMs(state: GlobalState): Promise<number> {
  return (await pairRow.read(state))?.beganMs ?? 0;
}

/** The settings that decide who may read a bucket's versions. */
export const accessSettings: readonly BucketSetting[] = ['policy', 'acl', 'public-access-block', 'ownership'];

/** Returns a hash that two sites have in common if their buckets are open to the same callers. */
export function accessTerms(textOf: (setting: BucketSetting) => unknown): string {
  return hash('sha256', JSON.stringify(accessSettings.map(textOf)), 'base64url').slice(0, 22);
}

export function termsOf({ settings }: Pick<Bucket, 'settings'>): string {
  return accessTerms((setting) => settings.get(setting));
}

/**
 * @param terms those under which the other site has sent something that shows a version here
 * @throws BackendError SiteSettingsDiffer if the bucket has others by now
 */
export function requireTerms(bucket: Pick<Bucket, 'settings'>, terms: readonly string[] | undefined): void {
  if (!meetsTerms(bucket, terms))
    throw new BackendError(
      'SiteSettingsDiffer',
      "The version waits until both sites have the same settings for the bucket's access.",
    );
}

/**
 * Returns whether a request only asks if its version was deleted. All others name the terms of both sites, and learn of a
 * deletion only under those, because their sender then uncovers an older version.
 */
export function isProbe(terms: readonly string[] | undefined): boolean {
  return terms?.length === 1;
}

export function meetsTerms(bucket: Pick<Bucket, 'settings'>, terms: readonly string[] | undefined): boolean {
  return terms?.includes(termsOf(bucket)) !== false;
}

export const pairUses: RemoteUses = async (state, remote) =>
  (await pairRow.read(state))?.remote === remote ? ['the pair of sites'] : [];

/** Returns the settings that a pair gives to each of its buckets. */
export function settingsOfPair(pair: Pair, bucket: string): [BucketSetting, string][] {
  const replication: ReplicationConfiguration = {
    remote: pair.remote,
    pairedMs: pair.pairedMs,
    ...(pair.readThrough && { readThrough: true }),
    ...given({ comparison: pair.comparison, expireVersionsDays: pair.expireVersionsDays }),
    rules: [
      {
        id: 'paired-site',
        isEnabled: true,
        priority: 1,
        prefix: '',
        tags: [],
        destination: bucket,
        deleteMarkers: true,
        ...(pair.deleteVersions && { deleteVersions: true }),
        existingObjects: true,
        replicaModifications: true,
      },
    ],
  };
  return [
    ['site', pair.order.here === 'open' ? 'open' : 'fenced'],
    ['versioning', 'Enabled'],
    ['replication', JSON.stringify(replication)],
  ];
}
