/** The status of a pair of sites in words, for the command and the console. The types are parts of those in control/sites/shapes.ts. */
import { readableBytes } from './byte_sizes.ts';
import { counted } from './counted.ts';
import { readableDuration } from './durations.ts';

interface Failure {
  readonly bucket: string;
  readonly key: string;
  readonly version_id: string;
  readonly error: string;
}

interface Side {
  readonly writes: 'open' | 'fenced' | 'opening';
  readonly is_confirmed: boolean;
  readonly lacks: {
    readonly at: string;
    readonly versions: number;
    readonly bytes: number;
    readonly failed: number;
    /** A gateway before release 0.20 omits them. */
    readonly failures?: readonly Failure[];
    readonly oldest_age_seconds: number;
    readonly is_complete: boolean;
  } | null;
  readonly compared: Readonly<Record<'equal' | 'different' | 'unknown', number>> | null;
  readonly problems: readonly string[];
}

interface Pair<State extends Side = Side> {
  readonly name: string;
  readonly error: string | null;
  readonly identities_equal: boolean | null;
  readonly compare_interval_seconds: number;
  readonly here: State;
  readonly there: State;
}

const writes = { open: 'taken', fenced: 'fenced', opening: 'fenced until it has caught up' };

export function sidesOf<State extends Side>(pair: Pair<State>): (readonly [string, State])[] {
  return [
    ['this site', pair.here],
    [pair.name, pair.there],
  ];
}

export function writesText(side: Side): string {
  return `${writes[side.writes]}${side.is_confirmed ? '' : ' (not known to be in force)'}`;
}

export function equalityText(isEqual: boolean | null): string {
  return isEqual === null ? 'unknown' : isEqual ? 'equal' : 'not equal yet';
}

export function comparedText(pair: Pair, { compared }: Side): string {
  if (pair.compare_interval_seconds === 0) return 'off';
  if (compared === null) return 'unknown';
  return `${compared.equal} of ${counted(compared.equal + compared.different + compared.unknown, 'bucket')} equal`;
}

export function lackText(pair: Pair, side: Side, { timeText = (at: string): string => at } = {}): string {
  const { lacks } = side;
  if (lacks === null) return 'an unknown number of versions';
  const oldest = readableDuration(lacks.oldest_age_seconds);
  const amount =
    lacks.versions === 0
      ? 'no version'
      : `${counted(lacks.versions, 'version')} (${readableBytes(lacks.bytes)}, the oldest for ${oldest})`;
  if (side === pair.here && pair.identities_equal === null) {
    const since = lacks.is_complete ? timeText(lacks.at) : 'an unknown time';
    return `${lacks.versions === 0 ? '' : `${amount}, and `}whatever ${pair.name} has accepted since ${since}`;
  }
  return lacks.is_complete ? amount : `${amount} so far; more are being looked for`;
}

export function unsendableText({ bucket, key, version_id: id, error }: Failure): string {
  return `${bucket}/${key} (version ${id}): ${error}`;
}

/** Returns what the operator must look at. `details` names where a site shows the state of each bucket. */
export function troublesOf(
  pair: Pair,
  { withComparisons = true, details = "'s3d admin replication status'" } = {},
): string[] {
  const ofSides = sidesOf(pair).flatMap(([name, { problems, lacks, compared }]) => [
    ...problems.map((problem) => `at ${name}: ${problem}`),
    ...(lacks !== null && lacks.failed > 0
      ? [
          `${counted(lacks.failed, 'version')} can't be sent to ${name}; ${details} at ${name === pair.name ? 'this site' : pair.name} says why`,
          ...(lacks.failures ?? []).map(unsendableText),
        ]
      : []),
    ...(withComparisons && compared !== null && compared.different > 0
      ? [
          `${name} has found differences in ${counted(compared.different, 'bucket')}; its ${details} lists them`,
        ]
      : []),
  ]);
  return pair.error === null ? ofSides : [pair.error, ...ofSides];
}

export function oldVersionsText({
  expire_versions_days: days,
}: {
  readonly expire_versions_days: number;
}): string {
  return days > 0
    ? `go after ${counted(days, 'day')}, unless the owner or a release before 0.20 has turned versioning on`
    : 'stay until a lifecycle rule expires them';
}

/** Parses the age for old versions, such as `7d`. Returns 0 for `off`, and NaN for a mistake. */
export function parseExpiryDays(text: string): number {
  return text === 'off' ? 0 : Number(/^([1-9]\d{0,4}) ?d$/.exec(text)?.[1]);
}

export const restoredText =
  'this site has gone back to a backup or a snapshot; it may lack more than is listed until both sites have checked all versions';

export const olderReleaseText =
  'has a release before 0.20. Until it is upgraded, a deleted version or marker can stay current at one site';
