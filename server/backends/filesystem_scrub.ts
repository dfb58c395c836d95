import { randomUUID } from 'node:crypto';
import type { Registry } from 'prom-client';
import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import type { Scrubbing } from '../../admin/maintenance/ports.ts';
import { readScrubOrder, writeScrubOrder } from '../../backend/distributed/repair/operator_rows.ts';
import { remainingDamage } from '../../backend/engine/content/damage_check.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import type { ContentDirectory } from '../../backend/filesystem/content_directory.ts';
import { ContentFiles } from '../../backend/filesystem/file_data_store.ts';
import { FileCheck } from '../../backend/filesystem/scrub/file_check.ts';
import { FileScrubber } from '../../backend/filesystem/scrub/file_scrubber.ts';
import { healthReading } from '../features/feature.ts';
import { sharedReading } from '../metrics/reading.ts';
import { fileScrubMetrics } from '../metrics/shard_stores.ts';
import type { ProcessContext } from '../process/context.ts';
import type { JobBoard } from '../process/job_board.ts';

interface Parts {
  readonly engine: EngineContext;
  readonly directory: ContentDirectory;
  readonly jobs: JobBoard;
  readonly registry: Registry;
}

/** Starts the scrubber of the content files, and the search for missing ones. Commands see the folder as node 0. */
export async function startFileScrub(
  { settings, shutdown }: ProcessContext,
  { engine, directory, jobs, registry }: Parts,
): Promise<Scrubbing & { readonly warnings: () => Promise<Problem[]> }> {
  const { state } = engine;
  const check = new FileCheck(engine, new ContentFiles(directory, {}));
  jobs.add(check.job);
  shutdown.add('the check of the files', () => check.close());
  await check.start();

  const scrubber = await FileScrubber.open(engine, {
    settings: () => ({ rate: settings.current.scrub.rate, intervalMs: settings.current.scrub.interval }),
    order: await readScrubOrder(state),
    isInDoubt: () => check.isInDoubt,
  });
  const orderScrub: Scrubbing['orderScrub'] = async (order) => {
    const request = order === 'start' ? randomUUID() : undefined;
    await writeScrubOrder(state, { isPaused: order === 'pause', request });
    scrubber.follow(await readScrubOrder(state));
  };
  jobs.add(scrubber.job);
  jobs.link('scrub', {
    pause: {
      read: async () => scrubber.status().state === 'paused',
      write: (isPaused) => orderScrub(isPaused ? 'pause' : 'resume'),
    },
    makeDue: () => orderScrub('start'),
  });
  fileScrubMetrics(registry, scrubber);
  shutdown.add('the scrubber', () => scrubber.close());
  scrubber.start();

  const warnings = sharedReading(
    async () => (await Promise.all([check.warnings(), scrubber.warnings()])).flat(),
    {
      ...healthReading,
      keepMs: () => 1000,
    },
  );
  return {
    orderScrub,
    scrub: async () => {
      const status = scrubber.status();
      const { rate, interval: intervalMs } = settings.current.scrub;
      return {
        isPaused: status.state === 'paused',
        bytesPerSecond: Math.round(scrubber.busyRate),
        isAutomatic: rate === 'auto',
        intervalMs,
        hasFiles: true,
        nodes: [{ id: 0, ...status, damagedShards: (await remainingDamage(engine)).length }],
      };
    },
    warnings: async () => (await warnings()) ?? [unread('the folder with the content')],
  };
}
