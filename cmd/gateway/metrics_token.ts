import { stat } from 'node:fs/promises';
import { readTextFile } from '../../base/files/text_file.ts';
import { bearerToken } from '../../admin/bearer_token.ts';
import { requirePrivate } from '../certificates/files.ts';
import { shellQuote } from '../config/command_line.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from '../process/context.ts';

const minCharacters = 16;

/** Returns a function that checks an `Authorization` header for the metrics token. SIGHUP reads the token again. */
export async function metricsReaders({
  config,
  onReload,
}: Pick<ProcessContext, 'config' | 'onReload'>): Promise<(authorization: string | undefined) => boolean> {
  const file = config.admin.metrics_token_file;
  const read = async (): Promise<ReturnType<typeof bearerToken>> => bearerToken(await loadMetricsToken(file));
  let isReader = await read();
  if (file !== '') {
    onReload('metrics token', async () => {
      isReader = await read();
    });
  }
  return (authorization) => isReader(authorization);
}

/**
 * Reads the token that gives access to `/metrics` from the file `[admin] metrics_token_file`. Returns undefined if none
 * is configured.
 * @throws UsageError when the file can't be read, can be read by everyone, or contains no token of at least 16
 *   characters
 */
async function loadMetricsToken(file: string): Promise<string | undefined> {
  if (file === '') return undefined;
  const { mode, text } = await read(file);
  if ((mode & 0o007) !== 0) {
    throw new UsageError(
      `${file}: [admin] metrics_token_file can be read by everyone; run: chmod o= ${shellQuote(file)}`,
    );
  }
  await requirePrivate(file);
  const token = text.trim();
  if (token.length < minCharacters || /\s/.test(token)) {
    throw new UsageError(
      `${file}: [admin] metrics_token_file must hold one token of at least ${minCharacters} characters`,
    );
  }
  return token;
}

async function read(file: string): Promise<{ readonly mode: number; readonly text: string }> {
  try {
    return { mode: (await stat(file)).mode, text: await readTextFile(file) };
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? String(error);
    throw new UsageError(`${file}: [admin] metrics_token_file can't be read (${code})`);
  }
}
