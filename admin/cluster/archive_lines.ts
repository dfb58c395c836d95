import { readableSeconds } from '../../base/text/durations.ts';
import type { MetadataArchive } from './api.ts';

/** Returns a line such as "the metadata's archive on the disks is 1 s behind". */
export function archiveLine({ kind, state, lag_s: lag, reason }: MetadataArchive): string {
  const name = kind === 'disks' ? "the metadata's archive on the disks" : "the metadata's external archive";
  const distance =
    lag === null ? 'can restore nothing yet' : `is ${readableSeconds(Math.max(1, Math.round(lag)))} behind`;
  const text = {
    waiting: "can't begin",
    starting: 'is making its first copy',
    current: distance,
    behind: distance,
    failing: `keeps failing, and ${distance}`,
    yielded: `has stopped because the disks are nearly full, and ${distance}`,
  }[state];
  return `${name} ${text}${reason === undefined ? '' : `: ${reason}`}`;
}
