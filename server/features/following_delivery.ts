import { isDeepStrictEqual } from 'node:util';
import type { EngineWorker } from '../../backend/engine/engine.ts';
import type { DeliveryWorker } from '../../backend/notifications/delivery_worker.ts';
import type { Logger } from '../../base/logger.ts';
import type { Config } from '../config/config.ts';
import type { Settings } from '../config/settings.ts';
import type { JobBoard } from '../process/job_board.ts';

interface FollowingOptions {
  readonly settings: Settings;
  readonly jobs: Pick<JobBoard, 'add'>;
  readonly logger: Logger;
  readonly open: (destinations: Config['notifications']) => DeliveryWorker;
}

/** Runs a delivery worker for the destinations that are in effect, and replaces it when they change. */
export class FollowingDelivery implements EngineWorker {
  readonly #options: FollowingOptions;
  #destinations: Config['notifications'] = [];
  #stop: (() => Promise<void>) | undefined;
  #changes: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(options: FollowingOptions) {
    this.#options = options;
  }

  start(): void {
    const { settings, logger } = this.#options;
    this.#begin(settings.current.notifications);
    settings.onChange(() => {
      this.#changes = this.#changes
        .then(() => this.#follow())
        .catch((error: unknown) =>
          logger.error({ err: error }, 'could not change the destinations of events'),
        );
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#changes;
    await this.#stop?.();
  }

  async #follow(): Promise<void> {
    const { notifications } = this.#options.settings.current;
    if (this.#isClosed || isDeepStrictEqual(notifications, this.#destinations)) return;
    try {
      await this.#stop?.();
    } finally {
      this.#begin(notifications);
    }
  }

  #begin(destinations: Config['notifications']): void {
    this.#destinations = destinations;
    this.#stop = undefined;
    if (destinations.length === 0) return;
    const worker = this.#options.open(destinations);
    const removeJob = this.#options.jobs.add(worker.job);
    worker.start();
    this.#stop = () => worker.close().finally(removeJob);
  }
}
