import { minioEventName, nameWithType, passesFilter } from './minio_rules.ts';

/** Rule of a bucket's `notification` setting, which is a JSON array of rules. */
export interface NotificationRule {
  readonly id: string;
  /** Kind of the XML element in which S3 clients define the rule. */
  readonly kind: NotificationKind;
  readonly arn: string;
  /** Event names such as `s3:ObjectCreated:*`. */
  readonly events: readonly string[];
  readonly prefix: string;
  readonly suffix: string;
  /** Names of the filters in the client's spelling and order. Earlier releases don't store them. */
  readonly filterNames?: readonly string[];
  /** Whether it has MinIO's events, filters and messages, in either dialect. It needs format 10. */
  readonly isMinio?: true;
}

export type NotificationKind = 'topic' | 'queue' | 'function';

/** Events that s3d produces, by S3's names. `*` selects all events of a family. */
const families: Readonly<Record<string, readonly string[]>> = {
  ObjectCreated: ['Put', 'Post', 'Copy', 'CompleteMultipartUpload'],
  Replication: ['OperationFailedReplication', 'OperationCompletedReplication'],
  ObjectRemoved: ['Delete', 'DeleteMarkerCreated'],
  LifecycleExpiration: ['Delete', 'DeleteMarkerCreated'],
};

/**
 * S3 events that s3d never produces. Configurations that ask for them are refused, because no event would ever arrive.
 */
const otherFamilies =
  /^s3:(?:ReducedRedundancyLostObject|TestEvent|(?:ObjectRestore|Replication|ObjectTagging|ObjectAcl|LifecycleTransition|IntelligentTiering|ObjectAnnotation)(?::.*)?)$/;

export function isKnownEvent(name: string): boolean {
  const [, family = '', kind = ''] = /^s3:([A-Za-z]+):([A-Za-z]+|\*)$/.exec(name) ?? [];
  const kinds = Object.hasOwn(families, family) ? families[family] : undefined;
  return kinds !== undefined && (kind === '*' || kinds.includes(kind));
}

export function isForeignEvent(name: string): boolean {
  return otherFamilies.test(name);
}

export function notificationRulesOf(setting: string): readonly NotificationRule[] {
  return JSON.parse(setting) as readonly NotificationRule[];
}

/** Returns whether the rule matches this event on this key. */
export function ruleMatches(
  rule: NotificationRule,
  change: { readonly event: string; readonly key: string },
): boolean {
  const names = [`s3:${change.event}`, ...(hasMinioFormat(rule) ? [minioEventName(change.event)] : [])];
  if (!rule.events.some((asked) => names.some((name) => eventMatches(asked, name)))) return false;
  if (rule.isMinio === true) return passesFilter(change.key, rule);
  return change.key.startsWith(rule.prefix) && change.key.endsWith(rule.suffix);
}

/** Returns whether a rule's events have MinIO's names and messages. */
export function hasMinioFormat({ isMinio, arn }: NotificationRule): boolean {
  return isMinio === true || brokerTypes.includes(arn.slice(arn.lastIndexOf(':') + 1));
}

export function eventMatches(asked: string, event: string): boolean {
  return asked === event || (asked.endsWith(':*') && event.startsWith(asked.slice(0, -1)));
}

/** Returns whether one event could match both rules. S3 refuses such configurations. */
export function rulesOverlap(one: NotificationRule, other: NotificationRule): boolean {
  const sameEvent = one.events.some((a) =>
    other.events.some((b) => eventMatches(a, b) || eventMatches(b, a)),
  );
  const samePrefix = one.prefix.startsWith(other.prefix) || other.prefix.startsWith(one.prefix);
  const sameSuffix = one.suffix.endsWith(other.suffix) || other.suffix.endsWith(one.suffix);
  return sameEvent && samePrefix && sameSuffix;
}

/** Types of the destinations that get events in MinIO's format. */
export const brokerTypes: readonly string[] = ['kafka', 'amqp', 'mqtt', 'redis', 'postgresql'];

/**
 * Parses an ARN of the form `arn:s3d:sqs::NAME:TYPE`. Also accepts `sns` and `lambda` as the service, and any region,
 * because S3 clients accept them too. It may begin with `arn:minio`, as in scripts for MinIO.
 */
export function destinationOfArn(arn: string): { readonly name: string; readonly type: string } | undefined {
  const [, name, type] =
    /^arn:(?:s3d|minio):(?:sqs|sns|lambda):[\w-]*:([A-Za-z0-9_-]{1,64}):([a-z]+)$/.exec(arn) ?? [];
  return name === undefined || type === undefined ? undefined : { name, type };
}

/**
 * Returns the name of the destination that gets a rule's events, or undefined if there is none.
 * @param types type of each destination by its name
 */
export function findDestination(
  { arn, isMinio }: NotificationRule,
  types: ReadonlyMap<string, string>,
): string | undefined {
  const named = destinationOfArn(arn);
  if (named === undefined) return undefined;
  return [named.name, ...(isMinio === true ? [nameWithType(named)] : [])].find(
    (name) => types.get(name) === named.type,
  );
}
