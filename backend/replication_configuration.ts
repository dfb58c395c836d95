import { rememberLast } from '../base/remember_last.ts';
import type { Bucket, Tags } from './requests/buckets.ts';
import { isUnversioned, unversionedKeysOf, type UnversionedKeys } from './unversioned_keys.ts';

/** The bucket setting `replication`, which is stored as JSON. */
export interface ReplicationConfiguration {
  readonly remote: string;
  /** Whether the client wrote the remote's ARN with `arn:aws:`. */
  readonly hasAwsArn?: true;
  readonly rules: readonly ReplicationRule[];
  /** Time at which the two sites were last paired. Only pairing sets it. */
  readonly pairedMs?: number;
  /** Whether the other s3d answers reads of versions that it has yet to send here. Only pairing sets it. */
  readonly readThrough?: true;
  /**
   * Schedule for comparing each route with its destination. `sampleShare` is the share of versions, from 0 to 1, whose
   * bytes are compared too. Only pairing sets it.
   */
  readonly comparison?: { readonly intervalMs: number; readonly sampleShare: number };
  /** Days after which old versions go if the bucket `isVersionedByPair`. Only pairing sets it. Format 13. */
  readonly expireVersionsDays?: number;
}

export interface ReplicationRule {
  readonly id: string;
  readonly isEnabled: boolean;
  /** Of the matching rules with one destination, the highest decides. Absent in S3's older form without `Filter`. */
  readonly priority?: number;
  readonly prefix: string;
  readonly tags: readonly (readonly [key: string, value: string])[];
  /** Name of the bucket in the remote. */
  readonly destination: string;
  /** Class of the replicas. Default: the destination's default, because classes differ between stores. */
  readonly storageClass?: string;
  /** The destination's key for objects with SSE-KMS. Default: its default key. */
  readonly kmsKeyId?: string;
  readonly deleteMarkers: boolean;
  /** Whether a client's deletion of a version or delete marker is passed on to another s3d. Default: false. Format 9. */
  readonly deleteVersions?: boolean;
  /** Whether versions from before the rule are replicated. Default: false. */
  readonly existingObjects?: boolean;
  /** Whether changes to the tags and locks of replicas are sent back. Default: false. */
  readonly replicaModifications?: boolean;
  readonly spelling?: RuleSpelling;
  /** Keys whose `null` versions the rule leaves out. This isn't stored: `rulesOf` takes it from the bucket. */
  readonly unversioned?: UnversionedKeys;
}

/** Elements of a rule that change nothing. Declarative tools expect to read them back. */
export interface RuleSpelling {
  /** An `And` around fewer than two conditions. */
  readonly hasNeedlessAnd?: true;
  readonly hasEmptyPrefix?: true;
  readonly disabledMetrics?: { readonly minutes?: number };
  readonly disabledTime?: { readonly minutes?: number };
}

/** A bucket of this store together with one bucket to which it replicates. */
export interface Route {
  readonly bucket: string;
  readonly remote: string;
  readonly destination: string;
}

/** What waits for a route. `RouteStatus` explains the fields. */
export interface RouteQueue extends Route {
  readonly backlog: number;
  readonly backlogBytes: number;
  readonly failed: number;
  readonly isBackfilling: boolean;
  readonly isUnconfirmed: boolean;
}

/** What clients of S3 can learn about the replication of a bucket. */
export interface ReplicationReports {
  /** @throws BackendError NoSuchBucket */
  status(bucket: string): Promise<readonly RouteQueue[]>;
  /**
   * Asks each destination whether it can take replicas, without writing to it.
   * @throws RemoteError if one can't; BackendError InvalidRequest without an enabled rule
   */
  check(bucket: string, signal: AbortSignal): Promise<void>;
}

/** Version fields by which rules select. */
interface Candidate {
  readonly versionId?: string;
  readonly tags?: Tags | undefined;
  readonly deleteMarker?: true;
  readonly isExpiry?: true;
}

type Configured = Pick<Bucket, 'name' | 'settings'>;

const parse = rememberLast((text: string) => JSON.parse(text) as ReplicationConfiguration);

export function replicationOf(bucket: Pick<Bucket, 'settings'>): ReplicationConfiguration | undefined {
  const text = bucket.settings.get('replication');
  return text === undefined ? undefined : parse(text);
}

/** Account in whose name the other site of a pair signs. It owns nothing. */
export const siteAccountId = 's3d:site';

/** Returns whether the bucket belongs to a pair of sites, which then owns its rules. */
export function isPaired(bucket: Pick<Bucket, 'settings'>): boolean {
  return bucket.settings.has('site');
}

/** Returns whether only the other site may change the bucket's objects. */
export function isFenced(bucket: Pick<Bucket, 'settings'>): boolean {
  return bucket.settings.get('site') === 'fenced';
}

/** Returns whether the other site may answer reads. The source of a migration comes before it. */
export function readsThrough(bucket: Pick<Bucket, 'settings'>): boolean {
  return replicationOf(bucket)?.readThrough === true && !bucket.settings.has('migration');
}

/** Returns a route for each destination of the bucket's enabled rules. */
export function routesOf(bucket: Configured): Route[] {
  const configuration = replicationOf(bucket);
  if (configuration === undefined) return [];
  const { remote, rules } = configuration;
  const destinations = new Set(rules.filter((rule) => rule.isEnabled).map((rule) => rule.destination));
  return [...destinations].map((destination) => ({ bucket: bucket.name, remote, destination }));
}

/** Returns the route's enabled rules. */
export function rulesOf(bucket: Configured | undefined, route: Route): ReplicationRule[] {
  const configuration = bucket && replicationOf(bucket);
  if (configuration?.remote !== route.remote) return [];
  const rules = configuration.rules.filter(
    (rule) => rule.isEnabled && rule.destination === route.destination,
  );
  const unversioned = bucket && unversionedKeysOf(bucket);
  return unversioned === undefined ? rules : rules.map((rule) => ({ ...rule, unversioned }));
}

/** Returns which of a route's rules replicates the version, if any does. */
export function ruleFor(
  rules: readonly ReplicationRule[],
  { key, row }: { readonly key: string; readonly row: Candidate },
): ReplicationRule | undefined {
  const [rule] = rules
    .filter(({ prefix }) => key.startsWith(prefix))
    .filter(({ tags }) => tags.every(([name, value]) => row.tags?.get(name) === value))
    .sort((a, b) => (b.priority ?? 0) - (a.priority ?? 0));
  if (row.versionId === 'null' && isUnversioned(rule?.unversioned, key)) return undefined;
  if (row.deleteMarker !== true) return rule;
  return rule?.deleteMarkers === true && row.isExpiry !== true ? rule : undefined;
}

/** Returns whether a route's rules pass on the deletion of a version or marker. */
export function deletesVersion(
  rules: readonly ReplicationRule[],
  { key, tags }: { readonly key: string; readonly tags?: Tags | undefined },
): boolean {
  return ruleFor(rules, { key, row: { tags } })?.deleteVersions === true;
}

/** Returns whether that holds for any version of a key. The tags of a deleted version are no longer known. */
export function mayDeleteVersions(rules: readonly ReplicationRule[], key: string): boolean {
  const widened = rules.map((rule) => (rule.deleteVersions === true ? { ...rule, tags: [] } : rule));
  return deletesVersion(widened, { key });
}
