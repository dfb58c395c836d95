import { dirname, resolve } from 'node:path';
import { recoverFolder } from '../../../provision/recover/folder/recover_folder.ts';
import type { RecoverOptions } from '../../../provision/recover/options.ts';
import { timeText } from '../../../s3db/backup/archive/catalog.ts';
import { s3dCommand } from '../../../server/config/command_line.ts';
import type { Config } from '../../../server/config/config.ts';
import { defaultConfigFile } from '../../../server/config/flags.ts';
import type { Call } from '../../cli/call.ts';
import { agreed } from './question.ts';
import { givenBasePath } from './report.ts';

/** Runs `s3d recover` for a store of the filesystem backend. Returns false if the operator declines. */
export async function recoverOneFolder(
  call: Call,
  {
    options,
    config,
    isServer,
  }: { readonly options: RecoverOptions; readonly config: Config; readonly isServer: boolean },
): Promise<boolean> {
  const { output } = call;
  const unused = ['without', 'node-host', 'secret-file'].find((flag) => call.has(flag));
  if (unused !== undefined) throw call.mistake(`-${unused}: ${config.file} is for a store in one folder`);
  const recovered = await recoverFolder(
    {
      ...options,
      confirm: (question, { lines, checked, warnings }) => {
        for (const line of lines) output.note(line);
        if (!output.isJson) output.listing({}, checked);
        for (const warning of warnings) output.note(`warning: ${warning}`);
        return agreed(call, question);
      },
    },
    config,
  );
  if (recovered === undefined) return false;
  const { content, warnings, steps, source, timeMs, counts, file, setAside, halted } = recovered;
  const start = isServer
    ? s3dCommand('server', dirname(config.base_path))
    : s3dCommand(
        ...(resolve(config.file) === resolve(defaultConfigFile) ? [] : ['-config', config.file]),
        ...(givenBasePath(call) === undefined ? [] : ['-base-path', config.base_path]),
      );
  const json = {
    status: 'recovered',
    content,
    warnings,
    steps,
    config: resolve(config.file),
    start,
    written: [],
    withheld: [],
    missing_disks: [],
    replicas: [],
    source,
    time: timeMs === undefined ? undefined : timeText(timeMs),
    versions: counts.versions,
    unreadable: { count: counts.unreadable, first: recovered.unreadable, file },
    set_aside: setAside,
    halted,
  };
  output.result(json, [
    ...(file === null ? [] : [`${file} lists all versions that can't be read.`]),
    ...(setAside.length === 0 ? [] : [`The old metadata is kept in ${setAside.join(' and ')}.`]),
    ...(isServer
      ? ["Recovered. Start 's3d server' as before."]
      : ['Recovered. Start s3d in this folder with:', '', `  ${start}`, '']),
    ...(halted === undefined ? [] : [`Deletion is halted: ${halted}.`]),
    ...steps,
  ]);
  return true;
}
