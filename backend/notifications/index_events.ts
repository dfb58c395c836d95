import type { ReportedEvent } from '../object_changes.ts';

/**
 * Returns a change as a destination with the format `namespace` must hear of it, or undefined if it must not. Such an
 * index keeps a key for a new delete marker, and removes it when any version is deleted. So if only a pair has turned
 * versioning on, it gets the events of a bucket without versioning.
 */
export function eventForIndex(change: ReportedEvent): ReportedEvent | undefined {
  if (change.bucket.isVersionedByPair !== true) return change;
  if (change.event.endsWith(':DeleteMarkerCreated'))
    return { ...change, event: change.event.replace('MarkerCreated', '') };
  return change.isUnlisted === true ? undefined : change;
}
