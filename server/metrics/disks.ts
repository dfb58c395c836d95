import { Counter, type Registry } from 'prom-client';
import type { DiskObserver } from '../../base/files/disk_observer.ts';
import { diskOf, type Disk } from '../../base/files/free_space.ts';
import { readGauge, type Sample } from './instruments.ts';
import { QuickHistogram } from './quick_histogram.ts';
import { sharedReading } from './reading.ts';

/** From a read in the page cache to a disk that hangs. */
const latencyBuckets = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.25, 1, 5, 30];

/** Metrics of the directories in which this process stores data. Their names come from the config. */
export class DiskMeters {
  readonly #spaces = new Map<string, () => Promise<Disk | undefined>>();
  readonly #seconds: QuickHistogram;
  readonly #errors: Counter;
  readonly #damage: Counter;

  constructor(registry: Registry) {
    const registers = [registry];
    const labelNames = ['disk', 'operation'];
    this.#seconds = new QuickHistogram(registry, {
      name: 's3d_disk_operation_seconds',
      help: 'Time of a read, write or sync (fsync, or a write that is durable at once), with the wait for a thread',
      labelNames,
      buckets: latencyBuckets,
    });
    this.#errors = new Counter({
      name: 's3d_disk_errors_total',
      help: 'Reads, writes and syncs that failed',
      labelNames,
      registers,
    });
    this.#damage = new Counter({
      name: 's3d_disk_damage_found_total',
      help: 'Shards found damaged by a read, a scrub or a start; on the filesystem backend, reads and scrubs that found damage',
      labelNames: ['disk'],
      registers,
    });
    readGauge(registry, {
      name: 's3d_disk_available_bytes',
      help: 'Free space of the file system with this directory, as far as s3d may use it',
      labelNames: ['disk'],
      read: () => this.#measure('freeBytes'),
    });
    readGauge(registry, {
      name: 's3d_disk_size_bytes',
      help: 'Size of the file system with this directory',
      labelNames: ['disk'],
      read: () => this.#measure('sizeBytes'),
    });
  }

  /** Shows the space of a directory's file system under a name such as `node-2`. */
  watchSpace(disk: string, directory: string): void {
    this.#spaces.set(
      disk,
      sharedReading(() => diskOf(directory)),
    );
  }

  /** Ends `watchSpace` for a disk that was let go. Its path may lead to the system disk from now on. */
  forgetSpace(disk: string): void {
    this.#spaces.delete(disk);
  }

  /** Shows the space as `watchSpace` does, and returns the observer for the operations in the directory. */
  watch(disk: string, directory: string): DiskObserver {
    this.watchSpace(disk, directory);
    const labels = {
      read: { disk, operation: 'read' },
      write: { disk, operation: 'write' },
      sync: { disk, operation: 'sync' },
    };
    const observe = {
      read: this.#seconds.observer(labels.read),
      write: this.#seconds.observer(labels.write),
      sync: this.#seconds.observer(labels.sync),
    };
    // Prometheus sees the first error as an increase only if the series was there before.
    for (const ofOperation of Object.values(labels)) this.#errors.inc(ofOperation, 0);
    this.#damage.inc({ disk }, 0);
    return {
      timed: async (operation, run) => {
        const startMs = performance.now();
        try {
          return await run();
        } catch (error) {
          this.#errors.inc(labels[operation]);
          throw error;
        } finally {
          observe[operation]((performance.now() - startMs) / 1000);
        }
      },
      foundDamage: () => this.#damage.inc({ disk }),
    };
  }

  #measure(field: keyof Disk): Promise<Sample[]> {
    return Promise.all(
      [...this.#spaces].map(async ([disk, read]): Promise<Sample> => [{ disk }, (await read())?.[field]]),
    );
  }
}
