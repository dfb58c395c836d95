import { randomBytes } from 'node:crypto';
import { timeText } from '../../s3db/backup/archive/catalog.ts';
import { exitCodes, UsageError } from '../../server/errors.ts';
import type { Call } from '../../cmd/cli/call.ts';
import { recordRestore } from '../database/replay.ts';
import { buildDraft } from './draft.ts';
import type { Host } from './host.ts';
import { founderOf, install, installFiles } from './install.ts';
import { planLayout } from './layout.ts';
import { agreed } from '../../cmd/commands/recover/question.ts';
import { declined, describeLayout, hostJson, nextSteps } from '../../cmd/commands/recover/report.ts';
import { findSource, isRestore } from './source.ts';
import { surveyReplicas } from './survey_replicas.ts';

/** Recovers a store whose disks are all on this machine. */
export async function recoverMachine(call: Call, host: Host): Promise<number> {
  const { output } = call;
  const { nodes } = host;
  const replicas = await surveyReplicas(host, output.warn);
  const choice = await findSource(call, { host, nodes, replicas });
  const { source, former, keeps } = choice;
  const unknown = keeps.find(({ slot }) => !host.config.db.some(({ id }) => id === slot));
  if (unknown !== undefined) {
    throw new UsageError(
      `${unknown.directory} holds database ${unknown.slot}, which ${host.config.file} lacks; add its [[db]], or give -secret-file to get back the list of added replicas`,
    );
  }
  const layout = planLayout(host, keeps);
  const isNew = keeps.length === 0;
  if (isNew) founderOf(layout);
  if (host.config.embeds_database === true && layout.entries.some(({ role }) => role === 'db'))
    throw new UsageError(
      `the database must get another folder, so add a [[db]] for it to ${host.config.file}`,
    );
  const draft = await buildDraft(call, { host, nodes, choice, released: host.config.released_nodes ?? [] });
  try {
    const mayLackNewer =
      !choice.hasMajority && !isRestore(call) && (layout.missing.length > 0 || layout.lacksReplicaDisk);
    const warnings = [
      ...choice.warnings,
      ...(mayLackNewer
        ? ['the missing disks may hold a newer state; if one of them can still be mounted, do that first']
        : []),
      ...draft.warnings,
    ];
    for (const line of [...describeLayout(host, layout), ...choice.lines]) output.note(line);
    if (!output.isJson) output.listing({}, draft.lines);
    for (const warning of warnings) output.note(`warning: ${warning}`);
    if (!(await agreed(call, 'Recover the store?'))) return declined(call);
    output.progress('writing the database');
    const database = keeps[0]?.clusterId ?? randomBytes(16).toString('hex');
    const renamed = await install(host, { layout, database, former, draft: isNew ? draft : undefined });
    if (source.kind === 'archive' && source.archive.isExternal)
      await recordRestore(source.archive.files, output.note);
    const file = await draft.saveUnreadable();
    output.result(
      {
        ...hostJson(call, { host, layout }),
        source: isNew ? source.kind : 'majority',
        database,
        time: timeText(choice.timeMs),
        content: draft.content,
        versions: draft.counts.versions,
        unreadable: { count: draft.counts.unreadable, first: draft.unreadable, file },
        set_aside: renamed,
        warnings,
        steps: draft.steps,
      },
      [
        ...(file === null ? [] : [`${file} lists all versions that can't be read.`]),
        ...(renamed.length === 0 ? [] : [`The old replicas are kept in ${renamed.join(', ')}.`]),
        ...nextSteps(call, { host, layout }),
        ...draft.steps,
        ...(isNew && host.config.archive.target !== undefined
          ? ['Give the external archiver a new directory or prefix.']
          : []),
      ],
    );
    return exitCodes.ok;
  } finally {
    await draft.close();
  }
}

/** Brings back the files of a host whose metadata is in PostgreSQL. */
export async function recoverFiles(call: Call, host: Host): Promise<number> {
  if (['backup', 'to', 'archive', 'database'].some((flag) => call.has(flag))) {
    throw new UsageError(
      `${host.config.file} keeps the metadata in PostgreSQL; restore it with that server's own tools, or with 's3d admin db restore FILE'`,
    );
  }
  const layout = planLayout(host, []);
  for (const line of describeLayout(host, layout)) call.output.note(line);
  call.output.note('The metadata is in PostgreSQL, so it is neither checked nor changed.');
  if (!(await agreed(call, "Recover this host's files?"))) return declined(call);
  await installFiles(host, layout);
  call.output.result(
    { ...hostJson(call, { host, layout }), source: 'postgres' },
    nextSteps(call, { host, layout }),
  );
  return exitCodes.ok;
}
