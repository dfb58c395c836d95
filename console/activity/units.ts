import { readableBytes } from '../../base/byte_sizes.ts';

const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

/** Formats the time of day with its seconds. */
export const clockFormat = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium' });

export function shortNumber(value: number): string {
  return short.format(value);
}

export function bytesPerSecond(bytes: number): string {
  return `${bytes < 10 ? shortNumber(bytes) + ' B' : readableBytes(bytes)}/s`;
}

export function latency(ms: number): string {
  return ms < 1000 ? `${shortNumber(ms)} ms` : `${shortNumber(ms / 1000)} s`;
}
