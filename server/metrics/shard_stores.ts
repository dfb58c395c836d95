import type { Registry } from 'prom-client';
import type { FileScrubber } from '../../backend/filesystem/scrub/file_scrubber.ts';
import type { ShardStore } from '../../shards/store/shard_store.ts';
import { readCounter, readGauge } from './instruments.ts';

type Read = (store: ShardStore) => number;

const scrubCounters = [
  ['scrub_bytes', 'Bytes that scrubs have checked', 'scrubbedBytes'],
  ['scrub_passes', 'Scrubs that were completed', 'scrubs'],
  [
    'scrub_damaged_ranges',
    'Damaged ranges, or damaged and missing files, that scrubs have found',
    'damagedRanges',
  ],
] as const;
const remainingHelp = 'Bytes that the current scrub has yet to check; 0 between scrubs';

const counters: readonly (readonly [name: string, help: string, read: Read])[] = [
  ['compaction_segments', 'Segments that were compacted', (s) => s.activity.compactedSegments],
  ['compaction_moved_bytes', 'Live bytes that compaction has copied', (s) => s.activity.movedBytes],
  ['compaction_freed_bytes', 'Bytes that compaction has freed', (s) => s.activity.freedBytes],
  ...scrubCounters.map(([name, help, field]) => [name, help, (s: ShardStore) => s.activity[field]] as const),
];

const gauges: typeof counters = [
  ['compaction_dead_bytes', 'Bytes of segments that belong to no live shard', deadBytes],
  ['scrub_remaining_bytes', remainingHelp, (s) => s.activity.unscrubbedBytes(s.log.segments)],
  ['node_damaged_shards', 'Shards that are known to be damaged and wait for repair', (s) => s.damagedCount],
];

const registered = new WeakMap<Registry, Map<number, ShardStore>>();

/** Registers the metrics of compaction, scrub and damage once. Returns the map of the stores that they show, by node. */
export function shardStoreMetrics(registry: Registry): Map<number, ShardStore> {
  const known = registered.get(registry);
  if (known !== undefined) return known;
  const nodes = new Map<number, ShardStore>();
  registered.set(registry, nodes);
  const metric = (name: string, help: string, read: Read): Parameters<typeof readGauge>[1] => ({
    name,
    help,
    labelNames: ['node'],
    read: () => [...nodes].map(([node, store]) => [{ node }, read(store)]),
  });
  for (const [name, help, read] of counters) readCounter(registry, metric(`s3d_${name}_total`, help, read));
  for (const [name, help, read] of gauges) readGauge(registry, metric(`s3d_${name}`, help, read));
  return nodes;
}

/** Registers the metrics of the scrub for the filesystem backend, whose folder is node 0. */
export function fileScrubMetrics(
  registry: Registry,
  scrubber: Pick<FileScrubber, 'activity' | 'status'>,
): void {
  const metric = (name: string, help: string, read: () => number): Parameters<typeof readGauge>[1] => ({
    name,
    help,
    labelNames: ['node'],
    read: () => [[{ node: 0 }, read()]],
  });
  for (const [name, help, field] of scrubCounters)
    readCounter(
      registry,
      metric(`s3d_${name}_total`, help, () => scrubber.activity[field]),
    );
  const remaining = (): number => {
    const { totalBytes, checkedBytes } = scrubber.status();
    return totalBytes - checkedBytes;
  };
  readGauge(registry, metric('s3d_scrub_remaining_bytes', remainingHelp, remaining));
}

function deadBytes({ log, index }: ShardStore): number {
  return log.segments.reduce((sum, { id, sizeBytes }) => sum + sizeBytes - index.liveBytesOf(id), 0);
}
