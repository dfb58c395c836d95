import { copyMetadata } from '../../../provision/database/copy.ts';
import { shellQuote } from '../../../server/config/command_line.ts';
import type { Config } from '../../../server/config/config.ts';
import { withEmbeddedDatabase } from '../../../server/config/embedded_database.ts';
import { parseFlags } from '../../../server/config/flags.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';

/** Runs `s3d admin db copy`. */
export async function copy(call: Call): Promise<void> {
  const { output } = call;
  const [from, to] = await Promise.all([configOf(call, 'from'), configOf(call, 'to')]);
  await copyMetadata({ from, to, caFile: call.text('tls-ca'), reporter: output }, ({ rows, contents }) => {
    output.result({ rows, contents }, [
      `${rows} rows are copied and checked, contents ${contents}`,
      `start all nodes with ${to.file}; nothing is deleted until 's3d admin audit resume -config ${shellQuote(to.file)}'`,
    ]);
  });
}

async function configOf(call: Call, flag: 'from' | 'to'): Promise<Config> {
  const file = call.text(flag);
  if (file === undefined || file.includes('://')) {
    throw new UsageError(
      `admin db copy: -${flag} expects a config file: the one in use for -from, and the future one for -to`,
    );
  }
  const config = await loadConfig(file, { basePath: call.text('base-path') });
  if (config.backend === 'filesystem')
    throw new UsageError(`${file}: the filesystem backend has no database to copy`);
  return withEmbeddedDatabase(parseFlags([], {}), config);
}
