import type { Config } from './config.ts';

type Units = readonly (readonly [name: string, factor: number])[];

const byteUnits: Units = [
  ['GiB', 1024 ** 3],
  ['MiB', 1024 ** 2],
  ['KiB', 1024],
  ['B', 1],
];
const timeUnits: Units = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1000],
  ['ms', 1],
];

const size = (bytes: number): string => (bytes === 0 ? '0' : withUnit(bytes, byteUnits));
const rate = (bytes: number): string => `${withUnit(bytes, byteUnits)}/s`;
const duration = (ms: number): string => (ms === 0 ? '0s' : withUnit(ms, timeUnits));

/**
 * Keys that may change while s3d runs, as `table.key`. Each function returns the value as it is written in a file. Code
 * that uses such a key reads it from `Settings.current` each time, or follows `Settings.onChange`.
 */
export const runtimeKeys: Readonly<Record<string, (config: Config) => unknown>> = {
  'cache.size': ({ cache }) => size(cache.size),
  'cache.ttl': ({ cache }) => duration(cache.ttl),
  'compaction.rate': ({ compaction }) => rate(compaction.rate),
  'gc.delay': ({ gc }) => duration(gc.delay),
  'gc.ratio': ({ gc }) => gc.ratio,
  'integrity.verify_objects': ({ integrity }) => integrity.verify_objects,
  'logging.body_size': ({ logging }) => size(logging.body_size),
  'logging.requests': ({ logging }) => logging.requests,
  'logging.rules': ({ logging }) => logging.rules,
  'objects.chunk_size': ({ objects }) => size(objects.chunk_size),
  'objects.max_object_size': ({ objects }) => size(objects.max_object_size),
  'repair.rate': ({ repair }) => rate(repair.rate),
  'scrub.interval': ({ scrub }) => duration(scrub.interval),
  'scrub.rate': ({ scrub }) => rate(scrub.rate),
};

/** Writes a value with the largest unit that needs no rounding. */
function withUnit(value: number, units: Units): string {
  const [name, factor] = units.find((unit) => value % unit[1] === 0) ?? units.at(-1) ?? ['', 1];
  return `${value / factor}${name}`;
}
