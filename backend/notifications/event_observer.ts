import type { Logger } from '../../base/logger.ts';
import type { Operation } from '../../s3db/database.ts';
import type { ChangeRows, ReportedEvent } from '../object_changes.ts';
import type { GlobalState } from '../state/global_state.ts';
import {
  destinationOfArn,
  findDestination,
  hasMinioFormat,
  notificationRulesOf,
  ruleMatches,
  type NotificationRule,
} from './configuration.ts';
import { eventJson } from './event_json.ts';
import { eventForIndex } from './index_events.ts';
import { minioEventJson, type MinioSite } from './minio_event.ts';
import { QueueOrder } from './queue_order.ts';
import { queuedEvents } from './queue_rows.ts';

interface EventObserverOptions {
  readonly state: GlobalState;
  readonly clock: () => number;
  readonly region: string;
  /** Value of `eventSource` in S3's format. Default: `aws:s3`. */
  readonly source?: string;
  readonly site?: MinioSite;
  /** Type of each destination that this thread has heard of, by its name. */
  readonly types?: ReadonlyMap<string, string>;
  readonly hasDestination: (name: string) => Promise<boolean>;
  /** Returns whether a rule's destination has the format `namespace`. Default: none has. */
  readonly isIndex?: (rule: NotificationRule) => boolean;
  readonly randomBytes: (length: number) => Uint8Array;
  readonly logger: Pick<Logger, 'warn'>;
  /** Counts an event that has no destination. */
  readonly onDrop?: () => void;
}

/**
 * Returns an observer that queues the events requested by a bucket's owner. The queue rows are in the same batch as the
 * change, so an event is queued if and only if its change was committed.
 */
export function eventObserver(options: EventObserverOptions): (change: ReportedEvent) => Promise<ChangeRows> {
  const order = new QueueOrder(options);
  return async (change) => {
    const setting = change.bucket.settings.get('notification');
    if (setting === undefined) return { operations: [] };
    // The source of a migration has told of its objects when they were written.
    if (change.foreign === 'import' || change.foreign === 'content') return { operations: [] };
    // Both sites of a pair have the same rules, and the one that took the write has told of it.
    if (change.isFromSite === true || change.isDiscard === true) return { operations: [] };
    const operations: Operation[] = [];
    const told = new Set<string>();
    for (const rule of notificationRulesOf(setting)) {
      const event = options.isIndex?.(rule) === true ? eventForIndex(change) : change;
      if (event === undefined || !ruleMatches(rule, event)) continue;
      const destination = await destinationOf(rule, options);
      if (destination === undefined) {
        // The destination was removed from the configuration after the bucket's owner had chosen it.
        options.logger.warn(
          { bucket: change.bucket.name, arn: rule.arn },
          'an event was dropped: its destination is no longer configured',
        );
        options.onDrop?.();
        continue;
      }
      // MinIO's rules may overlap.
      if (told.has(destination.name)) continue;
      told.add(destination.name);
      const key = await order.nextKey(destination.name);
      const context = { rule, region: options.region, source: options.source, site: options.site };
      const body = (hasMinioFormat(rule) ? minioEventJson : eventJson)(event, context);
      operations.push(queuedEvents.withKey(key).put({ body }));
    }
    return { operations };
  };
}

async function destinationOf(
  rule: NotificationRule,
  { types, hasDestination }: EventObserverOptions,
): Promise<ReturnType<typeof destinationOfArn>> {
  const named = destinationOfArn(rule.arn);
  if (named === undefined) return undefined;
  const name = types && findDestination(rule, types);
  if (name !== undefined) return { ...named, name };
  // A destination of another type has the name, and must not get these events.
  if (rule.isMinio === true && types?.has(named.name) === true) return undefined;
  return (await hasDestination(named.name)) ? named : undefined;
}
