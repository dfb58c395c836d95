import type { VNode } from 'preact';
import type { SitePair, SiteState } from '../../admin/sites/api.ts';
import { durationText } from '../../base/text/durations.ts';
import {
  comparedText,
  equalityText,
  lackText,
  oldVersionsText,
  olderReleaseText,
  restoredText,
  sidesOf,
  troublesOf,
  writesText,
} from '../../base/text/site_status.ts';
import { counted, readableTime } from '../ui/format.ts';
import { Badge, Card, Facts, Name, Table, type Tone } from '../ui/parts.tsx';

/** Shows how far each site is behind, and which takes writes. */
export function Status({ pair }: { readonly pair: SitePair }): VNode {
  const troubles = troublesOf(pair, { details: 'page "Replication"' });
  const conflicts = sidesOf(pair)
    .flatMap(([site, side]) => side.conflicts.map((conflict) => ({ ...conflict, site })))
    .toSorted((a, b) => b.at.localeCompare(a.at));
  const [writers, tone] = writersOf(pair);
  return (
    <>
      <p class={`notice ${tone}`} role="status">
        {writers}
      </p>
      {troubles.length > 0 && (
        <ul class="notice bad stack" aria-label="Problems">
          {troubles.map((trouble) => (
            <li>
              <Name text={trouble} />
            </li>
          ))}
        </ul>
      )}
      <div class="cards">
        <SideCard title="This site" pair={pair} side={pair.here} />
        <SideCard title={pair.name} pair={pair} side={pair.there} />
        <Card title="The pair" isWide>
          <Facts rows={pairRows(pair)} />
        </Card>
      </div>
      {conflicts.length > 0 && (
        <Table
          title="Changed at both sites"
          columns={['Time', 'Found at', 'What']}
          rows={conflicts.map(({ at, site, what }) => [readableTime(at), site, <Name text={what} />])}
        />
      )}
    </>
  );
}

export function lackOf(pair: SitePair, side: SiteState): string {
  return lackText(pair, side, { timeText: readableTime });
}

function isAnswering(pair: SitePair): boolean {
  return pair.identities_equal !== null;
}

function writersOf(pair: SitePair): readonly [string, Tone] {
  const { name, here, there } = pair;
  if (pair.is_ending) return ['The pair is being taken apart.', 'warn'];
  if (pair.needs_confirmation)
    return [
      `This store was copied, moved or restored. It sends nothing to ${name} until it is confirmed.`,
      'bad',
    ];
  if (here.writes === 'open' && there.writes === 'fenced' && here.is_confirmed && there.is_confirmed) {
    const arrival = here.has_caught_up
      ? 'This site has taken over, with every write'
      : here.has_all_sendable
        ? 'This site has taken over. Except for the problems below, it has every write'
        : 'This site may still lack writes';
    return [`This site takes writes. ${name} is fenced. ${arrival} that ${name} had accepted.`, 'warn'];
  }
  const state = (site: string, { writes, is_confirmed: isConfirmed }: SiteState): string => {
    if (writes === 'opening') return `${site} takes writes once it has caught up.`;
    if (writes === 'open')
      return isConfirmed ? `${site} takes writes.` : `${site} isn't known to take writes.`;
    return isConfirmed
      ? `${site} is fenced.`
      : `${site} hasn't confirmed its fence, and may still take writes.`;
  };
  return [here, there].every((side) => side.writes === 'open' && side.is_confirmed)
    ? ['Both sites take writes.', 'quiet']
    : [`${state('This site', here)} ${state(name, there)}`, 'warn'];
}

function badgeOf(pair: SitePair, side: SiteState): readonly [string, Tone] {
  const { lacks, compared, problems } = side;
  if (problems.length > 0 || (lacks?.failed ?? 0) > 0) return ['Failing', 'bad'];
  if ((compared?.different ?? 0) > 0) return ['Different', 'bad'];
  if (pair.error !== null || !isAnswering(pair) || lacks === null) return ['Unknown', 'warn'];
  if (!lacks.is_complete || !side.has_caught_up) return ['Catching up', 'warn'];
  return lacks.versions > 0 ? ['Behind', 'warn'] : ['Nothing waits', 'good'];
}

function SideCard(props: {
  readonly title: string;
  readonly pair: SitePair;
  readonly side: SiteState;
}): VNode {
  const { pair, side } = props;
  const [verdict, tone] = badgeOf(pair, side);
  // The lists of a site that doesn't answer are empty, which must not read as "none".
  const isKnown = side === pair.here || isAnswering(pair);
  const count = ({ length }: readonly unknown[]): string =>
    isKnown ? (length === 0 ? 'none' : String(length)) : 'unknown';
  const open = pair.compare_interval_seconds === 0 ? 0 : (side.compared?.unknown ?? 0);
  return (
    <Card title={props.title} actions={<Badge tone={tone}>{verdict}</Badge>}>
      <Facts
        rows={[
          ['Writes', writesText(side)],
          ['Lacks', `${isKnown ? '' : 'unknown; as far as this site knows, '}${lackOf(pair, side)}`],
          ['Compared', comparedText(pair, side) + (open > 0 ? `, ${open} not known` : '')],
          ['Problems', count(side.problems)],
          ['Conflicts', count(side.conflicts)],
        ]}
      />
    </Card>
  );
}

function pairRows(pair: SitePair): (readonly [string, string])[] {
  const { compare_interval_seconds: seconds, left_out: leftOut } = pair;
  const share = pair.compare_sample.toLocaleString('en', { style: 'percent', maximumSignificantDigits: 3 });
  const served = `${counted(leftOut.length, 'bucket')} serving a directory: ${leftOut.join(', ')}`;
  return [
    ['Other site', `${pair.name} at ${pair.endpoint}, paired ${readableTime(pair.paired_at)}`],
    ...(pair.is_restored ? [['Restore', restoredText] as const] : []),
    ...(pair.has_older_release ? [['Release', `${pair.name} ${olderReleaseText}`] as const] : []),
    ['Last exchange', pair.last_exchange_at === null ? 'none yet' : readableTime(pair.last_exchange_at)],
    ['Users, policies', equalityText(pair.identities_equal)],
    ['Buckets, settings', equalityText(pair.settings_equal)],
    [
      'Deleted versions',
      pair.delete_versions ? 'are deleted at both sites' : 'are kept at the other site, as old versions',
    ],
    ['Old versions', oldVersionsText(pair)],
    [
      'Reads',
      pair.read_through ? "get what hasn't arrived from the other site" : 'see only what has arrived',
    ],
    [
      'Comparisons',
      seconds === 0
        ? 'off'
        : `every ${durationText(seconds * 1000)}, with the bytes of ${share} of the versions`,
    ],
    ...(leftOut.length === 0 ? [] : [['Not replicated', served] as const]),
  ];
}
