/** Scrubbing: its CPU time on real stores, and the days that 16 TB take at the default settings. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { configSchema } from '../../../../server/config/schema.ts';
import { rateOr } from '../../../../server/config/units.ts';
import { automaticScrubRate } from '../../../../shards/store/scrubber.ts';
import { ShardStore } from '../../../../shards/store/shard_store.ts';
import { Upkeep } from '../../../../shards/store/upkeep.ts';
import { bodyOf } from '../../../../transport/bodies.ts';
import type { ScrubReport } from '../../../../wal/scrub.ts';
import { cpuMsOf, type JobBenchmark } from '../figures.ts';

const diskBytes = 16e12;
const daySeconds = 86_400;
const putsAtOnce = 128;

export const benchmark: JobBenchmark = {
  needsOnlyMetadata: false,
  measure: async ({ objects, directory }) => {
    const small = await scrub(join(directory, 'small'), { shards: objects / 10, sizeBytes: 2048 });
    const large = await scrub(join(directory, 'large'), { shards: 512, sizeBytes: 400_000 });
    const { rate, interval: intervalMs } = configSchema.shape.scrub.parse({});
    const perSecond = rateOr(rate, automaticScrubRate('clients', { totalBytes: diskBytes, intervalMs }));
    const days = diskBytes / perSecond / daySeconds;
    const coreShare = ((large.cpuMs / 1000) * perSecond) / large.bytes;
    return [
      {
        name: 'scrubbing a node with a shard of every tenth object, 2 KiB each',
        growth: 'linear',
        cpuMs: small.cpuMs,
      },
      {
        name: 'scrubbing 512 shards of 400 kB',
        cpuMs: large.cpuMs,
        note:
          `by the default rate, 16 TB take ${days.toFixed(2)} days beside clients ` +
          `(target: ${intervalMs / 1000 / daySeconds}) and ${(coreShare * 100).toFixed(1)}% of a core`,
      },
    ];
  },
};

/** Fills a store, and lets its upkeep do the first scrub. */
async function scrub(
  directory: string,
  { shards, sizeBytes }: { readonly shards: number; readonly sizeBytes: number },
): Promise<{ readonly cpuMs: number; readonly bytes: number }> {
  await using store = await ShardStore.open({ directory, stamp: { clusterId: 'bench', nodeId: 0 } });
  const content = randomBytes(sizeBytes);
  const options = { epoch: 1n, blockSizeBytes: 256 * 1024 };
  for (let done = 0; done < shards; done += putsAtOnce) {
    await Promise.all(
      Array.from({ length: Math.min(putsAtOnce, shards - done) }, () =>
        store.put({ contentId: randomBytes(32), index: 0 }, options, bodyOf(content)),
      ),
    );
  }
  await store.checkpoint();
  const scrubbed = Promise.withResolvers<ScrubReport>();
  const cpuMs = await cpuMsOf(async () => {
    const upkeep = Upkeep.start(store, { directory, onScrubbed: scrubbed.resolve, onError: scrubbed.reject });
    await scrubbed.promise.finally(() => upkeep.stop());
  });
  return { cpuMs, bytes: (await scrubbed.promise).bytes };
}
