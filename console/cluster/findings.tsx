import type { ComponentChildren, VNode } from 'preact';
import type { FailedDisk, Finding, FindingList } from '../../admin/cluster/api.ts';
import { counted } from '../ui/format.ts';
import type { Loaded } from '../ui/hooks.ts';
import { Icon, type IconName } from '../ui/icon.tsx';
import { When } from '../ui/loaded.tsx';
import { Badge, Sentence, type Tone } from '../ui/parts.tsx';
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
/** More would push the disks off the first screen. */
const shownAtFirst = 2;
const icons = { good: 'check', unknown: 'unknown', warn: 'warning', disk: 'close', bad: 'close' } as const;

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

/** Shows the verdict, and below it what is wrong. Its children are buttons, which are there in every state. */
export function Verdict(
  props: Props & { readonly loaded: Loaded<FindingList>; readonly children: ComponentChildren },
): VNode {
  const { loaded, onReplace, children } = props;
  const { value: list } = loaded;
  const error = loaded.isDenied ? undefined : loaded.error;
  return (
    <section class="card health" aria-label="Health">
      <div class="bar">
        {error === undefined ? (
          <div class="grow">
            <When loaded={loaded}>
              {({ findings, summary }) => {
                const verdict = verdictOf(findings);
                const [title, hint] = verdicts[verdict];
                return (
                  <Headline
                    tone={toneOf(verdict)}
                    icon={icons[verdict]}
                    title={title}
                    hint={summary ?? hint}
                  />
                );
              }}
            </When>
          </div>
        ) : (
          <div class="grow">
            <Headline
              tone="bad"
              icon="unknown"
              title="The store can't be checked"
              hint="Check that s3d and its metadata database run. This page keeps trying."
            />
          </div>
        )}
        {children}
      </div>
      {error !== undefined && <Sentence class="notice bad" text={error} />}
      {list !== undefined && <Findings groups={groupsOf(list.findings)} onReplace={onReplace} />}
    </section>
  );
}

function Headline(props: {
  readonly tone: Tone;
  readonly icon: IconName;
  readonly title: string;
  readonly hint: string;
}): VNode {
  return (
    <div class="verdict" role="status">
      <span class={`notice ${props.tone}`}>
        <Icon name={props.icon} />
      </span>
      <div class="grow">
        <h2>{props.title}</h2>
        <p>{props.hint}</p>
      </div>
    </div>
  );
}

/** Unfolds the first problem, and gives the next one a line. Notes get a line only if nothing is wrong. */
function Findings({ groups, onReplace }: Props & { readonly groups: readonly Finding[][] }): VNode {
  const problems = groups.filter((group) => verdictOf(group) !== 'good');
  const shown = (problems.length > 0 ? problems : groups).slice(0, shownAtFirst);
  const rest = groups.filter((group) => !shown.includes(group));
  const moreProblems = rest.filter((group) => problems.includes(group)).length;
  const counts = [
    ...(moreProblems > 0 ? [counted(moreProblems, 'more problem')] : []),
    ...(rest.length > moreProblems
      ? [counted(rest.length - moreProblems, problems.length > 0 ? 'note' : 'more note')]
      : []),
  ];
  const list = (some: readonly Finding[][]): VNode => (
    <ul class="problems">
      {some.map((group) => (
        <Problem group={group} isOpen={group === problems[0]} onReplace={onReplace} />
      ))}
    </ul>
  );
  return (
    <>
      {shown.length > 0 && list(shown)}
      {rest.length > 0 && (
        <details>
          <summary>{counts.join(' and ')}</summary>
          {list(rest)}
        </details>
      )}
    </>
  );
}

function Problem(props: Props & { readonly group: readonly Finding[]; readonly isOpen: boolean }): VNode {
  const { group, isOpen, onReplace } = props;
  const [finding, ...others] = group as [Finding, ...Finding[]];
  const { problem, commands } = finding;
  const [disk, verdict] = [failedDiskOf(finding), verdictOf(group)];
  const remedy =
    disk === undefined ? finding.remedy : 'mount the disk again, and it is used by itself; or replace it';
  const page = pages.find(([command]) => [problem, ...commands].some((text) => text.includes(command)));
  const lines = (some: readonly Finding[]): VNode[] =>
    some.map((one) => <Sentence text={plainly(one.problem)} />);
  return (
    <li>
      <Badge tone={verdict === 'good' ? 'quiet' : toneOf(verdict)}>
        {badges[verdict]}
        {others.length > 0 && ` ×${group.length}`}
      </Badge>
      <details class="problem" open={isOpen}>
        <summary>
          <Sentence text={plainly(problem)} />
          <Icon name="down" />
        </summary>
        {lines(others.slice(0, maxProblems - 1))}
        {group.length > maxProblems && (
          <details>
            <summary>{group.length - maxProblems} more of this kind</summary>
            {lines(group.slice(maxProblems))}
          </details>
        )}
        {finding.effect !== undefined && <Sentence text={finding.effect} />}
        {remedy !== undefined && <Sentence class="quiet" text={remedy} />}
      </details>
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
}
