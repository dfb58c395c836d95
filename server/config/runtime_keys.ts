import { durationText } from '../../base/text/durations.ts';
import { UsageError } from '../errors.ts';
import type { Config } from './config.ts';
import { usesPostgres } from './postgres.ts';

const byteUnits = [
  ['GiB', 1024 ** 3],
  ['MiB', 1024 ** 2],
  ['KiB', 1024],
] as const;

const size = (bytes: number): string => (bytes === 0 ? '0' : withUnit(bytes));
const rate = (bytes: number | 'auto'): string => (bytes === 'auto' ? bytes : `${withUnit(bytes)}/s`);
const duration = (ms: number): string => (ms === 0 ? '0s' : durationText(ms));

/**
 * Keys that may change while s3d runs, as `table.key`. Each function returns the value as it is written in a file. Code
 * that uses such a key reads it from `Settings.current` each time, or follows `Settings.onChange`.
 */
export const runtimeKeys: Readonly<Record<string, (config: Config) => unknown>> = {
  'archive.disks': ({ archive }) => archive.disks,
  'cache.size': ({ cache }) => size(cache.size),
  'cache.ttl': ({ cache }) => duration(cache.ttl),
  'compaction.rate': ({ compaction }) => rate(compaction.rate),
  'compression.algorithm': ({ compression }) => compression.algorithm,
  'gc.delay': ({ gc }) => duration(gc.delay),
  'gc.ratio': ({ gc }) => gc.ratio,
  'integrity.verify_objects': ({ integrity }) => integrity.verify_objects,
  'logging.body_size': ({ logging }) => size(logging.body_size),
  'logging.requests': ({ logging }) => logging.requests,
  'logging.rules': ({ logging }) => logging.rules,
  'metadata.move_after': ({ metadata }) => duration(metadata.move_after),
  'metadata.move_replicas': ({ metadata }) => metadata.move_replicas,
  'metadata.replicas': ({ metadata }) => metadata.replicas,
  'objects.chunk_size': ({ objects }) => size(objects.chunk_size),
  'objects.max_object_size': ({ objects }) => size(objects.max_object_size),
  'repair.disk_rate': ({ repair }) => rate(repair.disk_rate),
  'repair.rate': ({ repair }) => rate(repair.rate),
  'scrub.interval': ({ scrub }) => duration(scrub.interval),
  'scrub.rate': ({ scrub }) => rate(scrub.rate),
};

/** Format version that every process must support before a key may change, because an older one would ignore it. */
export const formatOfKey: Readonly<Record<string, number>> = {
  'metadata.move_after': 7,
  'metadata.move_replicas': 7,
  'metadata.replicas': 7,
};

const keysForReplicas = ['archive.disks', 'metadata.move_replicas', 'metadata.replicas'];

/**
 * Refuses to turn on a protection that this store can't have. Only changes are checked: a file or a stored value with
 * such a setting must still start.
 */
export function requireEffect(config: Config, [key, value]: readonly [string, unknown]): void {
  if (!keysForReplicas.includes(key) || value === false || value === 0) return;
  if (config.backend !== 'filesystem' && !usesPostgres(config)) return;
  const store = usesPostgres(config) ? 'PostgreSQL' : 'the filesystem backend';
  throw new UsageError(
    `${key}: has no effect with ${store}, where s3d runs no database replicas; back up the metadata instead`,
  );
}

/** Writes a size with the largest unit that needs no rounding. */
function withUnit(bytes: number): string {
  const [name, factor] = byteUnits.find((unit) => bytes % unit[1] === 0) ?? ['B', 1];
  return `${bytes / factor}${name}`;
}
