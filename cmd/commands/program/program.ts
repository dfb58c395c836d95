import type { Call } from '../../cli/call.ts';
import { isNamedMinio } from '../../cli/minio_name.ts';
import { completions, completionScripts } from './completion.ts';
import { helpText } from '../../cli/help.ts';
import { manPage } from '../../cli/manual.ts';
import { findCommand } from '../../cli/parse.ts';
import { readVersion } from '../../../server/version.ts';

export async function help(call: Call): Promise<void> {
  const { group, next } = findCommand(call.commands, call.args);
  if (next !== undefined) throw call.mistake(`'${[...group, next].join(' ')}' is not a command of s3d`);
  const text = helpText(call.commands, group);
  call.output.verbatim({ help: text }, text);
}

export async function version({ output, env }: Call): Promise<void> {
  const own = await readVersion();
  // Scripts take the third word of MinIO's line.
  const name = isNamedMinio(env) ? `minio version s3d-${own}` : `s3d ${own}`;
  const { isal } = await import('../../../base/runtime/isal.ts');
  output.result(
    { version: own, node: process.version, has_isal: isal !== undefined },
    `${name} (Node ${process.version})`,
  );
}

export async function man({ output, commands }: Call): Promise<void> {
  const page = manPage(commands, await readVersion());
  output.verbatim({ page }, page);
}

export async function completionScript({ output, verb }: Call): Promise<void> {
  const script = completionScripts.get(verb) ?? '';
  output.verbatim({ script }, script);
}

export async function completeWords({ output, trailing, commands }: Call): Promise<void> {
  const words = completions(commands, trailing);
  output.result({ words }, words);
}
