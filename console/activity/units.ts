import { readableBytes } from '../../base/text/byte_sizes.ts';

const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

/** Formats the time of day with its seconds. */
export const clockFormat = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium' });

export const weekdayFormat = new Intl.DateTimeFormat(undefined, {
  weekday: 'short',
  hour: 'numeric',
  minute: '2-digit',
});

export function shortNumber(value: number): string {
  return short.format(value);
}

export function bytesPerSecond(bytes: number): string {
  return `${bytes < 10 ? shortNumber(bytes) + ' B' : readableBytes(bytes)}/s`;
}
