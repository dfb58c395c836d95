/** Measures what it costs to find the location of content: `node tests/bench/micro/location_cache.ts` */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { cacheDefaults } from '../../../backend/content/cache/options.ts';
import { DistributedState } from '../../../backend/distributed/distributed_state.ts';
import { encodeLocator } from '../../../backend/distributed/locator.ts';
import { contentOf } from '../../../backend/engine/content/find_content.ts';
import { ContentRowCache } from '../../../backend/engine/rows/content_row_cache.ts';
import { encodeContent } from '../../../backend/engine/rows/content_row.ts';
import { TestCluster } from '../../../s3db/testing/test_cluster.ts';

const rows = 1000;
const rounds = 4000;

export interface Percentiles {
  readonly p50: number;
  readonly p99: number;
}

/**
 * Measures lookups of 1,000 locations. A hit is too short to time, so each of its samples is the mean of 1,000 hits. A
 * miss is a linearizable read over HTTPS from three replicas, which run in this process.
 */
export async function measureLocationCache(): Promise<{
  readonly hitUs: Percentiles;
  readonly missMs: Percentiles;
}> {
  const ids = Array.from({ length: rows }, () => new Uint8Array(randomBytes(32)));
  const contents = new ContentRowCache(cacheDefaults.locationBytes, 1_800_000);
  const missMs = await timeMisses(ids, contents);
  const hitUs = Array.from({ length: rounds }, () => {
    const startMs = performance.now();
    for (const id of ids) assert(contents.get(id));
    return ((performance.now() - startMs) * 1000) / rows;
  });
  // The first half lets the compiler warm up.
  return { hitUs: percentiles(hitUs.slice(rounds / 2)), missMs: percentiles(missMs) };
}

async function timeMisses(ids: readonly Uint8Array[], contents: ContentRowCache): Promise<number[]> {
  const cluster = await TestCluster.start({ size: 3, driver: 'http2' });
  const state = new DistributedState(await cluster.client());
  try {
    await state.batch({
      conditions: [],
      operations: ids.map((key) => ({ type: 'put', table: 'objects', key, value: rowOf(key) })),
    });
    const samples: number[] = [];
    for (const id of ids) {
      const startMs = performance.now();
      assert(await contentOf({ state, contents }, id));
      samples.push(performance.now() - startMs);
    }
    return samples;
  } finally {
    await state.close();
    await cluster.close();
  }
}

function rowOf(contentId: Uint8Array): Uint8Array {
  const geometry = { sizeBytes: 4 << 20, data: 3, parity: 2, blockSizeBytes: 256 << 10 };
  const locator = encodeLocator({ ...geometry, contentId, layout: 0, placement: [0, 1, 2, 3, 4] });
  return encodeContent({ sizeBytes: geometry.sizeBytes, locator });
}

function percentiles(samples: readonly number[]): Percentiles {
  const sorted = samples.toSorted((a, b) => a - b);
  const at = (share: number): number => sorted[Math.floor(sorted.length * share)]!;
  return { p50: at(0.5), p99: at(0.99) };
}

if (import.meta.main) {
  const { hitUs, missMs } = await measureLocationCache();
  process.stdout.write(
    `location cache hit   p50 ${hitUs.p50.toFixed(2)} µs  p99 ${hitUs.p99.toFixed(2)} µs  target 0.32 µs\n`,
  );
  process.stdout.write(
    `location cache miss  p50 ${missMs.p50.toFixed(2)} ms  p99 ${missMs.p99.toFixed(2)} ms  target 5 ms\n`,
  );
}
