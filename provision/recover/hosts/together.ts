import { decodeMembers, membersKey } from '../../../backend/distributed/members/members.ts';
import { ReplicaListFile } from '../../../s3db/client/replica_list_file.ts';
import { replicaListPath } from '../../../server/database/discovery.ts';
import { UsageError } from '../../../server/errors.ts';
import { recordRestore } from '../../database/replay.ts';
import { buildDraft, withFreedFiles, type Draft, type Checked } from '../draft.ts';
import { install } from '../install.ts';
import { planLayout } from '../layout.ts';
import type { Recovery } from '../operator.ts';
import type { Choice } from '../source.ts';
import { decide, type Company, type Decision } from './decision.ts';
import { chooserOf, membersOf } from './host_survey.ts';
import type { Meeting } from './meeting.ts';

/** Recovers a cluster whose hosts have met. Nothing changes until the operator has agreed on every one of them. */
export async function recoverTogether(
  options: Recovery,
  meeting: Meeting,
  company: Company,
): Promise<boolean> {
  const { host, surveys, nodes } = company;
  const made = chooserOf(surveys).name === host.name ? await decide(options, company) : undefined;
  const decision = await fromOne(meeting.share(made?.decision, 'to choose the newest state'));
  const { builder, database, former, keeps, lines, timeMs } = decision;
  const members = membersOf(surveys, keeps);
  const isNew = keeps.length === 0;
  const layout = planLayout(host, keeps);
  const choice = builder === host.name ? (made?.choice ?? choiceOf(decision)) : undefined;
  const released = surveys.flatMap((survey) => survey.released);
  const draft = choice && (await buildDraft(options, { host, nodes, choice, released }));
  try {
    const checked = await withFreedFiles(
      await fromOne(meeting.share(draft && (await check(draft, company)), 'to check the objects')),
      host,
    );
    const warnings = [...decision.warnings, ...checked.warnings];
    options.reporter.note(`This is ${host.name}. The hosts ${meeting.hosts.join(', ')} take part.`);
    const planned = { host, layout, lines, checked: { ...checked, warnings, timeMs } };
    if (!(await options.confirm('Recover the store?', planned))) {
      await meeting.leave('the answer was no, so nothing was changed');
      return false;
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
      await new ReplicaListFile(replicaListPath(host.config), options.reporter.warn).save(list);
      return renamed;
    };
    // The others give up their replicas only when the new database is on a disk.
    const first = draft && (await installHere());
    if (choice?.source.kind === 'archive' && choice.source.archive.isExternal)
      await recordRestore(choice.source.archive.files, options.reporter);
    const file = await fromOne(meeting.share(await draft?.saveUnreadable(), 'to write the database'));
    const renamed = first ?? (await installHere());
    await meeting.share(true, 'to finish');
    const source = isNew ? decision.kind : 'majority';
    const cluster = { hosts: meeting.hosts, builder };
    const advice = ['Start all hosts together.', ...checked.steps];
    options.onRecovered({ ...planned, source, database, renamed, file, cluster, advice });
    return true;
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
  const { state, counts, content, steps, unreadable, lines, warnings, move } = draft;
  const row = await state.get('state', membersKey);
  const known = [...without, ...surveys.map(({ name }) => name)];
  const forgotten = (row === undefined ? [] : decodeMembers(row).members)
    .filter(({ id }) => ![...nodes, ...host.config.nodes].some((node) => node.id === id))
    .find((member) => member.state !== 'removed' && !known.includes(member.host));
  if (forgotten === undefined) return { counts, content, steps, unreadable, lines, warnings, move };
  throw new UsageError(
    `${forgotten.host} belongs to the store too; run 's3d recover' on all hosts again, there first, or name it with -without if it is lost`,
    { kind: 'unavailable' },
  );
}
