import { randomBytes } from 'node:crypto';
import { mayBeOtherHalf } from '../../server/cluster/old_state/halves.ts';
import { UsageError } from '../../server/errors.ts';
import { recordRestore } from '../database/replay.ts';
import { buildDraft, withFreedFiles } from './draft.ts';
import type { Host } from './host.ts';
import { founderOf, install, installFiles } from './install.ts';
import { planLayout } from './layout.ts';
import type { Recovery } from './operator.ts';
import { findSource, isRestore } from './source.ts';
import { surveyReplicas } from './survey_replicas.ts';

/** Recovers a store whose disks are all on this machine. Returns false if the operator declines. */
export async function recoverMachine(options: Recovery, host: Host): Promise<boolean> {
  const { nodes } = host;
  const replicas = await surveyReplicas(host, options.reporter.warn);
  const choice = await findSource(options, { host, nodes, replicas });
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
  const draft = await buildDraft(options, {
    host,
    nodes,
    choice,
    released: host.config.released_nodes ?? [],
  });
  try {
    const mayLackNewer =
      !choice.hasMajority &&
      !isRestore(options.wanted) &&
      (layout.missing.length > 0 || layout.lacksReplicaDisk);
    const warnings = [
      ...choice.warnings,
      ...(mayLackNewer
        ? ['the missing disks may hold a newer state; if one of them can still be mounted, do that first']
        : []),
      ...(!choice.hasMajority && wouldRunAlone(host)
        ? [
            'the missing disks have most replicas, and would go on as a second store if s3d were started on them alone; never do that, because you would have to give up the changes of one of the two',
          ]
        : []),
      ...draft.warnings,
    ];
    const checked = { ...(await withFreedFiles({ ...draft, warnings }, host)), timeMs: choice.timeMs };
    const planned = { host, layout, lines: choice.lines, checked };
    if (!(await options.confirm('Recover the store?', planned))) return false;
    options.reporter.progress('writing the database');
    const database = keeps[0]?.clusterId ?? randomBytes(16).toString('hex');
    const renamed = await install(host, { layout, database, former, draft: isNew ? draft : undefined });
    if (source.kind === 'archive' && source.archive.isExternal)
      await recordRestore(source.archive.files, options.reporter);
    const file = await draft.saveUnreadable();
    const advice = [...draft.steps];
    if (isNew && host.config.archive.target !== undefined)
      advice.push('Give the external archiver a new directory or prefix.');
    const kind = isNew ? source.kind : 'majority';
    options.onRecovered({ ...planned, source: kind, database, renamed, file, advice });
    return true;
  } finally {
    await draft.close();
  }
}

/** Returns whether the missing disks would take writes without waiting for those that are here. */
function wouldRunAlone({ config, nodes, found }: Host): boolean {
  const here = config.nodes.filter(({ id }) => nodes.some((node) => node.id === id));
  const voters = config.db.filter((db) => db.read_replica !== true);
  const away = voters.filter(({ id }) => !found.replicas.some(({ slot }) => slot === id));
  return (
    2 * here.length < config.nodes.length &&
    2 * away.length > voters.length &&
    !mayBeOtherHalf(here, { all: config.nodes, code: config.rs })
  );
}

/** Brings back the files of a host whose metadata is in PostgreSQL. */
export async function recoverFiles(options: Recovery, host: Host): Promise<boolean> {
  if (options.wanted.text !== '') {
    throw new UsageError(
      `${host.config.file} keeps the metadata in PostgreSQL; restore it with that server's own tools, or with 's3d admin db restore FILE'`,
    );
  }
  const layout = planLayout(host, []);
  const lines = ['The metadata is in PostgreSQL, so it is neither checked nor changed.'];
  if (!(await options.confirm("Recover this host's files?", { host, layout, lines }))) return false;
  await installFiles(host, layout);
  options.onRecovered({ host, layout, lines, source: 'postgres', advice: [] });
  return true;
}
