import { resolve } from 'node:path';
import { counted } from '../../../base/text/counted.ts';
import { inText, shellQuote } from '../../../base/text/shell_quote.ts';
import type { Planned, Recovered } from '../../../provision/recover/operator.ts';
import { timeText } from '../../../s3db/backup/archive/catalog.ts';
import { s3dCommand } from '../../../server/config/command_line.ts';
import { readEnvironment } from '../../../server/config/environment.ts';
import { defaultConfigFile } from '../../../server/config/flags.ts';
import { diskFolder, mountPointOf, nameOf } from '../../../server/disks/directories.ts';
import type { Call } from '../../cli/call.ts';
import { isInside } from '../../../provision/plan/lists.ts';
import { ownMembers } from '../../../provision/plan/store_plan.ts';
import type { Host } from '../../../provision/recover/host.ts';
import type { Layout } from '../../../provision/recover/layout.ts';

export function givenBasePath(call: Call): string | undefined {
  return call.text('base-path') ?? readEnvironment(call.env, 'BASE_PATH')?.value;
}

export function printPlanned({ output }: Call, { host, layout, lines, checked }: Planned): void {
  for (const line of [...describeLayout(host, layout), ...lines]) output.note(line);
  if (checked === undefined) return;
  if (!output.isJson) output.listing({}, checked.lines);
  for (const warning of checked.warnings) output.note(`warning: ${warning}`);
}

export function printRecovered(call: Call, recovered: Recovered): void {
  const { file = null, renamed = [], cluster, advice } = recovered;
  const place = cluster === undefined ? '' : ` on ${cluster.builder}`;
  call.output.result(jsonOf(call, recovered), [
    ...(file === null ? [] : [`${file}${place} lists all versions that can't be read.`]),
    ...(renamed.length === 0 ? [] : [`The old replicas are kept in ${renamed.join(', ')}.`]),
    ...nextSteps(call, recovered),
    ...advice,
  ]);
}

/** Says which disks were found, and what will change on the host. */
function describeLayout({ config, name, nodes, missingFiles }: Host, layout: Layout): string[] {
  const missing = missingDisks(layout);
  const written = new Set(
    missingFiles.map(({ path }) => (isInside(path, config.base_path) ? config.base_path : path)),
  );
  return [
    `Found ${nodes.length} of ${counted(ownMembers(config.nodes, name).length, 'disk')} with shards.${missing.length === 0 ? '' : ` Missing: ${missing.join(', ')}.`}`,
    ...layout.entries.map((entry) => `The folder of ${nameOf(entry)} will be ${entry.path}.`),
    ...(written.size === 0
      ? []
      : [
          `Files from the recovery file will be written to ${[...written].join(' and ')}; -base-path and -config choose other places.`,
        ]),
  ];
}

export function nextSteps(call: Call, { host, layout }: Planned): string[] {
  const [disk, another] = missingDisks(layout);
  return [
    ...(host.sealed?.withheld ?? []).map(
      (what) => `This is never on the disks, so put it back if it is lost: ${what}`,
    ),
    ...(host.config.disks.copy_state
      ? ["Recovered. Start 's3d server' as before."]
      : ['Recovered. Start s3d in this folder with:', '', `  ${startCommand(call, host)}`, '']),
    ...(disk === undefined
      ? []
      : [
          `Then mount an empty disk at ${disk}, and run ${inText(replaceCommand(call, host, disk))}.${another === undefined ? '' : ' Do the same for each missing disk.'}`,
          "Uploads may fail until then; 's3d admin health' says whether they do.",
        ]),
  ];
}

/** Returns what `-json` prints, which leaves out the fields that are undefined. */
function jsonOf(call: Call, recovered: Recovered): object {
  const { host, layout, checked, cluster, file } = recovered;
  return {
    status: 'recovered',
    content: checked?.content ?? 'unchecked',
    warnings: checked?.warnings ?? [],
    steps: checked?.steps ?? [],
    config: resolve(host.config.file),
    start: startCommand(call, host),
    written: host.missingFiles.map(({ path }) => path),
    withheld: host.sealed?.withheld ?? [],
    missing_disks: missingDisks(layout),
    replicas: layout.replicas.map(({ id, path }) => ({ id, path })),
    source: recovered.source,
    database: recovered.database,
    time: checked && timeText(checked.timeMs),
    versions: checked?.counts.versions,
    unreadable: checked && { count: checked.counts.unreadable, first: checked.unreadable, file },
    set_aside: recovered.renamed,
    hosts: cluster?.hosts,
    built_on: cluster?.builder,
  };
}

function missingDisks({ missing }: Layout): string[] {
  const disks = missing.map(({ role, path }) => (role === 'node' ? diskFolder(path) : path));
  return disks
    .filter((disk) => !disks.some((other) => other !== disk && isInside(disk, other)))
    .map(mountPointOf);
}

function replaceCommand(call: Call, host: Host, disk: string): string {
  const shared = ['-config', '-base-path', '-node-host'];
  const flags = startFlags(call, host).filter(
    (word, at, all) => shared.includes(word) || shared.includes(all[at - 1] ?? ''),
  );
  return `s3d disk replace ${[disk, ...flags].map(shellQuote).join(' ')}`;
}

function startCommand(call: Call, host: Host): string {
  if (!host.config.disks.copy_state) return s3dCommand(...startFlags(call, host));
  return s3dCommand('server', ...host.config.nodes.map(({ path }) => mountPointOf(path)));
}

function startFlags(call: Call, { config, name, sealed, missingFiles }: Host): string[] {
  // The config of `s3d server` is gone after this command, and the commands find the next one by themselves.
  if (config.disks.copy_state) return [];
  const flags = sealed?.flags ?? (name === undefined ? [] : ['-node-host', name]);
  const isInConfig = missingFiles.some(({ path }) => path === resolve(config.file));
  const needsBasePath = !isInConfig && (givenBasePath(call) !== undefined || flags.includes('-base-path'));
  return [
    ...(resolve(config.file) === resolve(defaultConfigFile) ? [] : ['-config', config.file]),
    ...(needsBasePath ? ['-base-path', config.base_path] : []),
    ...flags.filter((word, at) => word !== '-base-path' && flags[at - 1] !== '-base-path'),
  ];
}
