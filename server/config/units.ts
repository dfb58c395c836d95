/** Schemas of the config's sizes, rates and durations. They give bytes, bytes per second and milliseconds. */
import { z } from 'zod';
import { unitsMs } from '../../base/text/durations.ts';
import { parseBytes } from '../../base/text/byte_sizes.ts';

/**
 * Text with a unit. Numbers are read as text, so that `0` needs no quotes, and the message about a missing unit says what
 * is expected.
 */
const textWithUnit = (pattern: RegExp, message: string) =>
  z.preprocess(
    (value) => (typeof value === 'number' ? String(value) : value),
    z.string().regex(pattern, message),
  );

/** A fixed rate, or `auto` for one that follows the load. */
export const rate = textWithUnit(
  /^(auto|\d+(\.\d+)?\s*(B|KB|MB|GB|KiB|MiB|GiB)\/s)$/,
  'expected a rate such as "50MiB/s", or "auto"',
).transform((text) => (text === 'auto' ? text : (parseBytes(text.slice(0, -'/s'.length)) ?? Number.NaN)));

/** Returns the bytes per second of a fixed rate, and `automatic` for `auto`. */
export function rateOr(value: number | 'auto', automatic: number): number {
  return value === 'auto' ? automatic : value;
}

/** Size of small content. */
export const smallSize = textWithUnit(
  /^(0|\d+(\.\d+)?\s*([KMG]i?)?B)$/,
  'expected a size such as "4KiB" or "0"',
)
  .transform((text) => parseBytes(text) ?? Number.NaN)
  .refine((bytes) => bytes <= 65_536, 'expected at most "64KiB"');

/** Amount of disk space: a share of all nodes' disks, or a number of bytes. */
export const space = textWithUnit(
  /^(0|\d+(\.\d+)?\s*(%|MB|GB|TB|MiB|GiB|TiB))$/,
  'expected a share or size such as "10%", "500GiB" or "0"',
).transform((text) => {
  const isShare = text.endsWith('%');
  return isShare ? { share: Number(text.slice(0, -1)) / 100 } : { bytes: parseBytes(text) ?? Number.NaN };
});

export const duration = textWithUnit(
  /^\d+(\.\d+)?(ms|s|m|h|d)$/,
  'expected a duration such as "1h" or "30s"',
).transform(parseDuration);

/** Size from `least` to `most`, or 0 for the setting's default behavior. */
export const sizeOrZero = (least: string, most: string) => {
  const message = `expected a size from "${least}" to "${most}", or "0"`;
  return textWithUnit(/^(0|\d+(\.\d+)?\s*([KMGT]i?)?B)$/, message)
    .transform((text) => parseBytes(text) ?? Number.NaN)
    .refine(
      (bytes) => bytes === 0 || (bytes >= Number(parseBytes(least)) && bytes <= Number(parseBytes(most))),
      message,
    );
};

export const durationFrom = (least: string, most: string) =>
  duration.refine(
    (ms) => ms >= parseDuration(least) && ms <= parseDuration(most),
    `expected a duration from "${least}" to "${most}"`,
  );

/** Routine work that comes every five minutes would keep the disks awake during a longer time. */
export const sleepAfter = durationFrom('1s', '3m');

export const rateFrom = (least: string) =>
  rate.refine(
    (value) => rateOr(value, Infinity) >= Number(parseBytes(least)),
    `expected at least "${least}/s", or "auto"`,
  );

/** Rate of background work. At a lower one, a single segment would take hours. */
export const backgroundRate = rateFrom('64KiB');

/** Converts a duration such as `1h` to milliseconds. */
function parseDuration(text: string): number {
  const match = /^([\d.]+)([a-z]+)$/.exec(text);
  return Math.floor(Number(match?.[1]) * (unitsMs[match?.[2] ?? ''] ?? Number.NaN));
}
