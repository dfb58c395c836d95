import { decodeMembers, membersKey } from '../../../backend/distributed/members/members.ts';
import { timeText } from '../../../s3db/backup/archive/catalog.ts';
import { ReplicaListFile } from '../../../s3db/client/replica_list_file.ts';
import { replicaListPath } from '../../../server/database/discovery.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import type { Call } from '../../../cmd/cli/call.ts';
import { recordRestore } from '../../database/replay.ts';
import { buildDraft, type Draft } from '../draft.ts';
import { install } from '../install.ts';
import { planLayout } from '../layout.ts';
import { agreed } from '../../../cmd/commands/recover/question.ts';
import { declined, describeLayout, hostJson, nextSteps } from '../../../cmd/commands/recover/report.ts';
import type { Choice } from '../source.ts';
import { decide, type Company, type Decision } from './decision.ts';
import { chooserOf, membersOf } from './host_survey.ts';
import type { Meeting } from './meeting.ts';

type Checked = Pick<Draft, 'counts' | 'content' | 'steps' | 'unreadable' | 'lines' | 'warnings'>;

/** Recovers a cluster whose hosts have met. Nothing changes until the operator has agreed on every one of them. */
export async function recoverTogether(call: Call, meeting: Meeting, company: Company): Promise<number> {
  const { output } = call;
  const { host, surveys, nodes } = company;
  const made = chooserOf(surveys).name === host.name ? await decide(call, company) : undefined;
  const decision = await fromOne(meeting.share(made?.decision, 'to choose the newest state'));
  const { builder, database, former, keeps } = decision;
  const members = membersOf(surveys, keeps);
  const isNew = keeps.length === 0;
  const layout = planLayout(host, keeps);
  const choice = builder === host.name ? (made?.choice ?? choiceOf(decision)) : undefined;
  const released = surveys.flatMap((survey) => survey.released);
  const draft = choice && (await buildDraft(call, { host, nodes, choice, released }));
  try {
    const checked = await fromOne(
      meeting.share(draft && (await check(draft, company)), 'to check the objects'),
    );
    const warnings = [...decision.warnings, ...checked.warnings];
    output.note(`This is ${host.name}. The hosts ${meeting.hosts.join(', ')} take part.`);
    for (const line of [...describeLayout(host, layout), ...decision.lines]) output.note(line);
    if (!output.isJson) output.listing({}, checked.lines);
    for (const warning of warnings) output.note(`warning: ${warning}`);
    if (!(await agreed(call, 'Recover the store?'))) {
      await meeting.leave('the answer was no, so nothing was changed');
      return declined(call);
    }
    await meeting.share(true, 'to get an answer');
    await meeting.requireNobodyElse();
    await meeting.share(true, 'to look for further hosts');
    const installHere = async (): Promise<string[]> => {
      const renamed = await install(host, {
        layout,
        database,
        former,
        members,
        draft: isNew ? draft : undefined,
      });
      // Replicas that aren't in this host's config could not be found otherwise.
      const list = { ...members, format: 1, cluster: database, former, version: 1 } as const;
      await new ReplicaListFile(replicaListPath(host.config), output.warn).save(list);
      return renamed;
    };
    // The others give up their replicas only when the new database is on a disk.
    const first = draft && (await installHere());
    if (choice?.source.kind === 'archive' && choice.source.archive.isExternal)
      await recordRestore(choice.source.archive.files, output.note);
    const file = await fromOne(meeting.share(await draft?.saveUnreadable(), 'to write the database'));
    const renamed = first ?? (await installHere());
    await meeting.share(true, 'to finish');
    output.result(
      {
        ...hostJson(call, { host, layout }),
        ...{ database, warnings, hosts: meeting.hosts, built_on: builder, set_aside: renamed },
        source: isNew ? decision.kind : 'majority',
        time: timeText(decision.timeMs),
        content: checked.content,
        steps: checked.steps,
        versions: checked.counts.versions,
        unreadable: { count: checked.counts.unreadable, first: checked.unreadable, file },
      },
      [
        ...(file === null ? [] : [`${file} on ${builder} lists all versions that can't be read.`]),
        ...(renamed.length === 0 ? [] : [`The old replicas are kept in ${renamed.join(', ')}.`]),
        ...nextSteps(call, { host, layout }),
        'Start all hosts together.',
        ...checked.steps,
      ],
    );
    return exitCodes.ok;
  } finally {
    await draft?.close();
  }
}

async function fromOne<T>(shared: Promise<(T | undefined)[]>): Promise<T> {
  const [value, another] = (await shared).filter((one) => one !== undefined);
  if (value === undefined || another !== undefined) throw new Error('exactly one host must do this step');
  return value;
}

function choiceOf({ replica, ...decision }: Decision): Choice {
  if (replica === undefined)
    throw new Error('only a replica is built by another host than the one that chose it');
  return { ...decision, source: { kind: 'replica', replica } };
}

/** @throws UsageError if the metadata has a host that nobody has waited for */
async function check(draft: Draft, { host, surveys, nodes, without }: Company): Promise<Checked> {
  const { state, counts, content, steps, unreadable, lines, warnings } = draft;
  const row = await state.get('state', membersKey);
  const known = [...without, ...surveys.map(({ name }) => name)];
  const forgotten = (row === undefined ? [] : decodeMembers(row).members)
    .filter(({ id }) => ![...nodes, ...host.config.nodes].some((node) => node.id === id))
    .find((member) => member.state !== 'removed' && !known.includes(member.host));
  if (forgotten === undefined) return { counts, content, steps, unreadable, lines, warnings };
  throw new UsageError(
    `${forgotten.host} belongs to the store too; run 's3d recover' on all hosts again, there first, or name it with -without if it is lost`,
    { kind: 'unavailable' },
  );
}
