/** The meaning that MinIO gives to the rules of a bucket. */

/** MinIO's events for requests that make or remove no version, by operation. */
export const eventsOfRequests: ReadonlyMap<string, string> = new Map([
  ['GetObject', 'ObjectAccessed:Get'],
  ['HeadObject', 'ObjectAccessed:Head'],
  ['GetObjectAttributes', 'ObjectAccessed:Attributes'],
  ['GetObjectRetention', 'ObjectAccessed:GetRetention'],
  ['GetObjectLegalHold', 'ObjectAccessed:GetLegalHold'],
  ['PutObjectRetention', 'ObjectCreated:PutRetention'],
  ['PutObjectLegalHold', 'ObjectCreated:PutLegalHold'],
  ['PutObjectTagging', 'ObjectCreated:PutTagging'],
  ['DeleteObjectTagging', 'ObjectCreated:DeleteTagging'],
]);

/** MinIO's events that s3d never sends. A rule may name them, because mc writes all rules back to change one. */
export const unsentEvents: ReadonlySet<string> = new Set(
  Object.entries({
    BucketCreated: '*',
    BucketRemoved: '*',
    LifecycleDelMarkerExpiration: 'Delete',
    ObjectRemoved: 'DeleteAllVersions NoOP',
    ObjectRestore: '* Post Completed',
    ObjectTransition: '* Complete Failed',
    Replication: 'OperationMissedThreshold OperationNotTracked OperationReplicatedAfterThreshold',
    Scanner: 'BigPrefix LargeVersions ManyVersions',
  }).flatMap(([family, kinds]) => kinds.split(' ').map((kind) => `s3:${family}:${kind}`)),
);

/** Returns whether MinIO has this name beside those of S3. */
export function isMinioEvent(name: string): boolean {
  const sent = ['ObjectAccessed:*', ...eventsOfRequests.values()];
  return unsentEvents.has(name) || sent.some((event) => name === `s3:${event}`);
}

/** Returns MinIO's name of an event. It reports what a lifecycle rule removes like any other deletion. */
export function minioEventName(event: string): string {
  return `s3:${event.replace('LifecycleExpiration:', 'ObjectRemoved:')}`;
}

/** Returns whether a key passes a filter, in which `*` stands for any text. */
export function passesFilter(
  key: string,
  { prefix, suffix }: Readonly<Record<'prefix' | 'suffix', string>>,
): boolean {
  const [first = '', ...middle] = `${prefix}*${suffix}`.split('*');
  const last = middle.pop() ?? '';
  let end = first.length;
  for (const part of middle) {
    const at = key.indexOf(part, end);
    if (at < 0) return false;
    end = at + part.length;
  }
  return key.startsWith(first) && key.endsWith(last) && end <= key.length - last.length;
}

/** In MinIO, destinations of different types can share a name. Here, all but the first get this one. */
export function nameWithType({ name, type }: Readonly<Record<'name' | 'type', string>>): string {
  return `${name}-${type}`;
}

/** Returns whether an event reports a read. Its name may have the prefix `s3:`. */
export function isReadEvent(event: string): boolean {
  return event.includes('ObjectAccessed:');
}
