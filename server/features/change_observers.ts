import type { EngineOptions } from '../../backend/engine/engine.ts';
import { recordChange } from '../../backend/migration/tombstones.ts';
import type { ProcessContext } from '../process/context.ts';
import { GatewayMigration } from './migration.ts';
import { notificationParts } from './events.ts';
import { quotaParts, type ReadUsages } from './quotas.ts';
import { GatewayReplication } from './replication.ts';

/**
 * Returns the observers and background workers that react to changes of objects: they send event notifications,
 * count the usage of buckets, and replicate and migrate them. They are the same for both backends.
 */
export function changeObservers(
  { settings, threads, mainThread }: Pick<ProcessContext, 'settings' | 'threads' | 'mainThread'>,
  options: Parameters<typeof notificationParts>[1],
): {
  readonly observing: Required<Pick<EngineOptions, 'observers' | 'workers'>>;
  readonly migration: GatewayMigration;
  readonly usages: ReadUsages;
  readonly replication: GatewayReplication;
} {
  const notifications = notificationParts(settings, options);
  const { usages, ...quotas } = quotaParts({ ...options, threads: (threads ?? mainThread)?.gateways });
  const replication = new GatewayReplication();
  const migration = new GatewayMigration();
  return {
    usages,
    migration,
    replication,
    observing: {
      observers: [...notifications.observers, ...quotas.observers, () => recordChange],
      workers: [...notifications.workers, ...quotas.workers, replication.open, migration.open],
    },
  };
}
