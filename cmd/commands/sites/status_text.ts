import type { SitePair, SiteState } from '../../../admin/sites/api.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import { readableDuration } from '../../../base/text/durations.ts';
import { columns } from '../../cli/columns.ts';

const writesText = { open: 'taken', fenced: 'fenced', opening: 'fenced until it has caught up' };

export function statusLines(pair: SitePair): string[] {
  const sides = sidesOf(pair);
  const equality = (isEqual: boolean | null): string =>
    isEqual === null ? 'unknown' : isEqual ? 'equal' : 'not equal yet';
  const onOff = (isOn: boolean): string => (isOn ? 'on' : 'off');
  return [
    `paired with ${pair.name} at ${pair.endpoint}${pair.is_ending ? '; the pair is being taken apart' : ''}`,
    ...columns([
      ['SITE', 'WRITES', 'COMPARED', 'LACKS'],
      ...sides.map(([name, side]) => [
        name,
        `${writesText[side.writes]}${side.is_confirmed ? '' : ' (not confirmed)'}`,
        comparedText(pair, side),
        lackText(pair, side),
      ]),
    ]),
    `users and policies: ${equality(pair.identities_equal)}; buckets and settings: ${equality(pair.settings_equal)}`,
    `deletions of versions: ${onOff(pair.delete_versions)}; reads from the other site: ${onOff(pair.read_through)}`,
    ...pair.left_out.map((bucket) => `bucket ${bucket} serves a directory, and isn't replicated`),
    ...sides.flatMap(([, side]) =>
      side.conflicts.map(({ at, what }) => `changed at both sites, ${at}: ${what}`),
    ),
    ...troublesOf(pair),
  ];
}

export function lackText(pair: SitePair, side: SiteState): string {
  const { lacks } = side;
  if (lacks === null) return 'an unknown number of versions';
  const oldest = readableDuration(lacks.oldest_age_seconds);
  const amount =
    lacks.versions === 0
      ? 'no version'
      : `${counted(lacks.versions, 'version')} (${readableBytes(lacks.bytes)}, the oldest for ${oldest})`;
  if (side === pair.here && pair.identities_equal === null)
    return `${amount} as of ${lacks.at}, and any later ones`;
  return lacks.is_complete ? amount : `${amount} so far; more are being looked for`;
}

/** Returns what the operator must look at. */
export function troublesOf(pair: SitePair, { withComparisons = true } = {}): string[] {
  const ofSides = sidesOf(pair).flatMap(([name, { problems, lacks, compared }]) => [
    ...problems.map((problem) => `at ${name}: ${problem}`),
    ...(lacks !== null && lacks.failed > 0
      ? [
          `${counted(lacks.failed, 'version')} can't be sent to ${name}; the other one's 's3d admin replication status' says why`,
        ]
      : []),
    ...(withComparisons && compared !== null && compared.different > 0
      ? [
          `${name} has found differences in ${counted(compared.different, 'bucket')}; its 's3d admin replication status' lists them`,
        ]
      : []),
  ]);
  return pair.error === null ? ofSides : [pair.error, ...ofSides];
}

function sidesOf(pair: SitePair): (readonly [string, SiteState])[] {
  return [
    ['this site', pair.here],
    [pair.name, pair.there],
  ];
}

function comparedText(pair: SitePair, { compared }: SiteState): string {
  if (pair.compare_interval_seconds === 0) return 'off';
  if (compared === null) return 'unknown';
  return `${compared.equal} of ${counted(compared.equal + compared.different + compared.unknown, 'bucket')} equal`;
}
