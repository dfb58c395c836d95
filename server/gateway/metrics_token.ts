import { stat } from 'node:fs/promises';
import { readTextFile, TextEncodingError } from '../../base/files/text_file.ts';
import { bearerToken } from '../../admin/http/bearer_token.ts';
import { CertificateError } from '../certificates/errors.ts';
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
 * Does the same as `metricsReaders` for the REST listeners of database replicas. If the file can't be used, it logs a warning
 * and accepts no token: a host with only a database may lack the file, and the quorum matters more than its metrics.
 */
export async function databaseMetricsReaders({
  config,
  roles,
  logger,
  onReload,
}: Pick<ProcessContext, 'config' | 'roles' | 'logger' | 'onReload'>): Promise<
  (authorization: string | undefined) => boolean
> {
  const file = config.admin.metrics_token_file;
  let isReader = bearerToken(undefined);
  if (file === '' || roles.dbs.length === 0) return isReader;
  const read = async (): Promise<void> => {
    isReader = bearerToken(await loadMetricsToken(file));
  };
  try {
    await read();
  } catch (error) {
    if (!(error instanceof UsageError || error instanceof CertificateError)) throw error;
    logger.warn(
      { reason: error.message },
      'the database accepts no metrics token; correct the file and send SIGHUP',
    );
  }
  onReload('metrics token of the database', read);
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
    if (error instanceof TextEncodingError) throw new UsageError(error.message);
    const code = (error as NodeJS.ErrnoException).code ?? String(error);
    throw new UsageError(`${file}: [admin] metrics_token_file can't be read (${code})`, { cause: error });
  }
}
