import type { VNode } from 'preact';
import type { FailedDisk, Finding, FindingList } from '../../admin/cluster/api.ts';
import type { Loaded } from '../ui/hooks.ts';
import { Icon } from '../ui/icon.tsx';
import { When } from '../ui/loaded.tsx';
import { Badge, Sentence } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { toneOf, verdictOf } from './attention.tsx';
import { failedDiskOf, groupsOf, plainly } from './finding_groups.ts';

const verdicts = {
  good: ['Everything is fine', 'Reads and writes work, and nothing needs you.'],
  unknown: ['The state of the store is unknown', 'Take no disk out until it is known.'],
  warn: ['The store works, but needs attention', 'Requests are served. Look after the points below.'],
  disk: [
    'A disk has failed',
    'Requests are served, but with less protection. Mount it again, or replace it.',
  ],
  bad: ['Requests are failing', 'Begin with the first point below.'],
} as const;
const badges = { good: 'Note', unknown: 'Unknown', warn: 'Warning', disk: 'Failed disk', bad: 'Error' };
const maxProblems = 3;
const shownAtFirst = 6;

/** The pages that do what a finding's command does. The first that it names wins. */
const pages: readonly (readonly [command: string, title: string, href: string])[] = [
  ['admin audit', 'Review orphans', hrefOf('cluster/disks', { show: 'orphans' })],
  ['admin migrate', 'Show the move', hrefOf('remotes/move')],
  ['admin replication', 'Show replication', hrefOf('remotes/replication')],
  ['admin remote', 'Show remotes', hrefOf('remotes')],
  ['admin jobs', 'Open jobs', hrefOf('cluster/jobs')],
  ['admin heal', 'Watch the repair', hrefOf('cluster/disks', { show: 'repair' })],
  ['admin node', 'Show disks', hrefOf('cluster/disks')],
  ['admin db status', 'Show replicas', hrefOf('cluster', { show: 'replicas' })],
  ['admin logs', 'Read the log', hrefOf('activity/logs')],
];

interface Props {
  readonly onReplace: (disk: FailedDisk) => void;
}

/** Shows the verdict, and below it what is wrong. */
export function Verdict({ loaded, onReplace }: Props & { readonly loaded: Loaded<FindingList> }): VNode {
  if (loaded.error !== undefined && !loaded.isDenied) {
    return (
      <section class="card stack" aria-label="Health">
        <Headline
          tone="bad"
          title="The store can't be checked"
          hint="Check that s3d and its metadata database run. This page keeps trying."
        />
        <Sentence class="notice bad" text={loaded.error} />
      </section>
    );
  }
  return (
    <When loaded={loaded}>
      {(list) => {
        const verdict = verdictOf(list.findings);
        const groups = groupsOf(list.findings);
        const rest = groups.slice(shownAtFirst);
        return (
          <section class="card stack" aria-label="Health">
            <Headline
              tone={toneOf(verdict)}
              title={verdicts[verdict][0]}
              hint={list.summary ?? verdicts[verdict][1]}
            />
            <Findings groups={groups.slice(0, shownAtFirst)} onReplace={onReplace} />
            {rest.length > 0 && (
              <details>
                <summary>{rest.length} more</summary>
                <Findings groups={rest} onReplace={onReplace} />
              </details>
            )}
          </section>
        );
      }}
    </When>
  );
}

function Headline(props: { readonly tone: string; readonly title: string; readonly hint: string }): VNode {
  return (
    <div class="verdict bar" role="status">
      <span class={`notice ${props.tone}`}>
        <Icon name={props.tone === 'good' ? 'check' : 'activity'} />
      </span>
      <div class="grow">
        <h2>{props.title}</h2>
        <p>{props.hint}</p>
      </div>
    </div>
  );
}

function Findings({ groups, onReplace }: Props & { readonly groups: readonly Finding[][] }): VNode | null {
  if (groups.length === 0) return null;
  return (
    <ul class="problems">
      {groups.map((group) => {
        const [finding] = group as [Finding];
        const { problem, commands } = finding;
        const [disk, verdict] = [failedDiskOf(finding), verdictOf(group)];
        const remedy =
          disk === undefined
            ? finding.remedy
            : 'mount the disk again, and it is used by itself; or replace it';
        const page = pages.find(([command]) => [problem, ...commands].some((text) => text.includes(command)));
        return (
          <li class="bar">
            <Badge tone={verdict === 'good' ? 'quiet' : toneOf(verdict)}>{badges[verdict]}</Badge>
            <div class="grow">
              {group.slice(0, maxProblems).map((one) => (
                <Sentence text={plainly(one.problem)} />
              ))}
              {group.length > maxProblems && (
                <details>
                  <summary>{group.length - maxProblems} more of this kind</summary>
                  {group.slice(maxProblems).map((one) => (
                    <Sentence text={one.problem} />
                  ))}
                </details>
              )}
              {finding.effect !== undefined && <Sentence text={finding.effect} />}
              {remedy !== undefined && <Sentence class="quiet" text={remedy} />}
            </div>
            {disk !== undefined ? (
              <button type="button" class="primary" onClick={() => onReplace(disk)}>
                Replace disk
              </button>
            ) : (
              page !== undefined && (
                <a class="button" href={page[2]}>
                  {page[1]}
                </a>
              )
            )}
          </li>
        );
      })}
    </ul>
  );
}
