import type { SitePair } from '../../../admin/sites/api.ts';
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
} from '../../../base/text/site_status.ts';
import { columns } from '../../cli/columns.ts';

export function statusLines(pair: SitePair): string[] {
  const sides = sidesOf(pair);
  const onOff = (isOn: boolean): string => (isOn ? 'on' : 'off');
  return [
    `paired with ${pair.name} at ${pair.endpoint}${pair.is_ending ? '; the pair is being taken apart' : ''}`,
    ...columns([
      ['SITE', 'WRITES', 'COMPARED', 'LACKS'],
      ...sides.map(([name, side]) => [
        name,
        writesText(side),
        comparedText(pair, side),
        lackText(pair, side),
      ]),
    ]),
    `users and policies: ${equalityText(pair.identities_equal)}; buckets and settings: ${equalityText(pair.settings_equal)}`,
    `deletions of versions: ${onOff(pair.delete_versions)}; reads from the other site: ${onOff(pair.read_through)}`,
    `old versions: ${oldVersionsText(pair)}`,
    ...(pair.is_restored ? [restoredText] : []),
    ...(pair.has_older_release ? [`${pair.name} ${olderReleaseText}`] : []),
    ...pair.left_out.map((bucket) => `bucket ${bucket} serves a directory, and isn't replicated`),
    ...sides.flatMap(([, side]) =>
      side.conflicts.map(({ at, what }) => `changed at both sites, ${at}: ${what}`),
    ),
    ...troublesOf(pair),
  ];
}
