import type { EngineOptions } from '../../backend/engine/engine.ts';
import type { Settings } from '../config/settings.ts';
import { notificationParts } from './notifications.ts';
import { quotaParts, type ReadUsages } from './quotas.ts';
import { GatewayReplication } from './replication.ts';

/**
 * Returns the observers and background workers that react to changes of objects: they send event notifications,
 * count the usage of buckets and replicate them. They are the same for both backends.
 */
export function changeObservers(
  settings: Settings,
  options: Parameters<typeof notificationParts>[1],
): {
  readonly observing: Required<Pick<EngineOptions, 'observers' | 'workers'>>;
  readonly usages: ReadUsages;
  readonly replication: GatewayReplication;
} {
  const notifications = notificationParts(settings, options);
  const { usages, ...quotas } = quotaParts(options);
  const replication = new GatewayReplication();
  return {
    usages,
    replication,
    observing: {
      observers: [...notifications.observers, ...quotas.observers],
      workers: [...notifications.workers, ...quotas.workers, replication.open],
    },
  };
}
