/** One line for the migrations of several buckets, which the command and the console both show. */
import { readableBytes } from './byte_sizes.ts';
import { counted } from './counted.ts';
import { readableSeconds } from './durations.ts';

/** The fields of `Migration` in the admin API. A gateway of an earlier release lacks the optional ones. */
export interface MovingBucket {
  readonly remote: string;
  readonly state: 'copying' | 'copied' | 'verifying' | 'verified' | 'different' | 'finished';
  readonly paused: boolean;
  readonly versions: number;
  readonly bytes: number;
  readonly checked: number;
  readonly total_versions?: number | null;
  readonly total_bytes?: number | null;
  readonly seconds_left?: number | null;
  readonly bytes_per_second?: number | null;
}

export interface MoveProgress {
  readonly phase: 'copying' | 'verifying';
  /** From 0 to 1; undefined while the total isn't known. */
  readonly share: number | undefined;
  /** The most useful figures come first, because a narrow terminal cuts off the end. */
  readonly text: string;
}

/** Returns undefined if no bucket is being copied or verified. */
export function moveProgress(all: readonly MovingBucket[]): MoveProgress | undefined {
  // A finished bucket counts until its remote is done, so that the share doesn't fall when it is finished.
  const remotes = new Set(all.filter(({ state }) => state !== 'finished').map(({ remote }) => remote));
  const buckets = all.filter(({ remote }) => remotes.has(remote));
  const busy = buckets.filter(({ state }) => state === 'copying' || state === 'verifying');
  const running = busy.filter(({ paused }) => !paused);
  if (busy.length === 0) return undefined;
  const isCopying = (running.length > 0 ? running : busy).some(({ state }) => state === 'copying');
  return isCopying ? copying(buckets) : verifying(buckets.filter(({ state }) => state !== 'copying'));
}

function copying(buckets: readonly MovingBucket[]): MoveProgress {
  const open = buckets.filter(({ state }) => state === 'copying');
  const uncounted = open.filter(({ total_versions }) => typeof total_versions !== 'number').length;
  const versions = sum(buckets.map((one) => one.versions));
  const bytes = sum(buckets.map((one) => one.bytes));
  const totalVersions = sum(buckets.map((one) => one.total_versions ?? one.versions));
  const totalBytes = sum(buckets.map((one) => one.total_bytes ?? one.bytes));
  const pace = [...rateText(open), ...timeText(open)];
  if (uncounted > 0) {
    const total = totalBytes > bytes ? `at least ${readableBytes(totalBytes)}` : 'an unknown total';
    const rest = [versionsText(versions), `${counted(uncounted, 'bucket')} not counted yet`];
    const text = [`${readableBytes(bytes)} of ${total}`, ...pace, ...rest].join(', ');
    return { phase: 'copying', share: undefined, text };
  }
  const sizes = `${readableBytes(bytes)} of ${readableBytes(totalBytes)}`;
  return {
    phase: 'copying',
    // Versions count too, because they may all be empty.
    share: shareOf(bytes + versions, totalBytes + totalVersions),
    text: [sizes, ...pace, `${versions.toLocaleString('en')} of ${versionsText(totalVersions)}`].join(', '),
  };
}

/** Buckets take turns of the same length, and each one's rate is that of its own turns. So rates don't add up. */
function rateText(open: readonly MovingBucket[]): string[] {
  const rates = open.flatMap(({ bytes_per_second }) => bytes_per_second ?? []);
  return rates.length === 0 ? [] : [`${readableBytes(Math.round(sum(rates) / rates.length))}/s`];
}

function timeText(open: readonly MovingBucket[]): string[] {
  const times = open.filter((one) => one.versions !== one.total_versions).map((one) => one.seconds_left);
  const known = times.flatMap((seconds) => seconds ?? []);
  if (known.length === 0) return [];
  return [`${known.length < times.length ? 'at least ' : ''}${readableSeconds(sum(known))} left`];
}

function verifying(buckets: readonly MovingBucket[]): MoveProgress {
  const totalOf = (one: MovingBucket): number => Math.max(one.total_versions ?? one.versions, one.checked);
  const isPending = ({ state }: MovingBucket): boolean => state === 'copied' || state === 'verifying';
  const total = sum(buckets.map(totalOf));
  const checked = sum(buckets.map((one) => (isPending(one) ? one.checked : totalOf(one))));
  return {
    phase: 'verifying',
    share: shareOf(checked, total),
    text: `${checked.toLocaleString('en')} of ${versionsText(total)} compared with the source`,
  };
}

function versionsText(count: number): string {
  return `${count.toLocaleString('en')} ${count === 1 ? 'version' : 'versions'}`;
}

function shareOf(done: number, total: number): number {
  return total === 0 ? 1 : done / total;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0);
}
