import type { Logger } from '../../base/logger.ts';
import type { Registry } from 'prom-client';
import type { EngineOptions } from '../../backend/engine/engine.ts';
import type { Config } from '../config/config.ts';
import { notificationParts } from './notifications.ts';
import { quotaParts, type ReadUsages } from './quotas.ts';

/**
 * Returns the observers and background workers that react to changes of objects: they send event notifications and
 * count the usage of buckets. They are the same for both backends.
 */
export function changeObservers(
  config: Config,
  options: { readonly logger: Logger; readonly registry: Registry; readonly holder: string },
): {
  readonly observing: Required<Pick<EngineOptions, 'observers' | 'workers'>>;
  readonly usages: ReadUsages;
} {
  const notifications = notificationParts(config, options);
  const { usages, ...quotas } = quotaParts(options);
  return {
    usages,
    observing: {
      observers: [...notifications.observers, ...quotas.observers],
      workers: [...notifications.workers, ...quotas.workers],
    },
  };
}
