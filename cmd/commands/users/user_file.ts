import { open, readFile, rm, stat } from 'node:fs/promises';
import type { Answer } from '../../../admin/api.ts';
import { counted } from '../../../base/counted.ts';
import { hasCode } from '../../../base/files/system_errors.ts';
import { decodeText, TextEncodingError } from '../../../base/files/text_file.ts';
import { pastedInLine } from '../../../base/pasted_characters.ts';
import { repeatedName } from '../../../base/repeated_name.ts';
import type { Call } from '../../cli/call.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient } from '../client/admin_client.ts';
import { importMinioUsers, isZip } from './minio_file.ts';
import { printWarnings } from './users.ts';

/** A file has blanks that the request lacks, so it may be larger than the 4 MiB that the store accepts. */
const maxFileBytes = 16 * 1024 * 1024;

export async function exportUsers(call: Call): Promise<void> {
  const file = call.arg(0);
  const secrets = call.has('secrets');
  const answer = await (await AdminClient.open(call)).call('POST /users/export', { body: { secrets } });
  await writeNewFile(file, `${JSON.stringify(answer, undefined, 2)}\n`);
  const { users } = answer;
  const keys = users.flatMap((user) => user.keys ?? []).length;
  const note = secrets
    ? 'with their secrets'
    : 'without their secrets: another store needs an export with -secrets';
  call.output.result(
    { file, users: users.length, keys, secrets },
    `${file} has ${counted(users.length, 'user')} and ${counted(keys, 'key')}, ${note}`,
  );
}

export async function importUsers(call: Call): Promise<void> {
  const bytes = await readBytes(call.arg(0));
  if (isZip(bytes)) return importMinioUsers(call, bytes);
  if (call.has('account') || call.has('minio-root'))
    throw call.mistake(
      "-account and -minio-root are only for MinIO's zip; this file names each user's account",
    );
  const isDryRun = call.has('dry-run');
  const body = { ...parseUserFile(bytes, call.arg(0)), overwrite: call.has('overwrite'), dry_run: isDryRun };
  const answer = await (await AdminClient.open(call)).call('POST /users/import', { body });
  const { created, replaced, unchanged, widened, skipped_keys: skipped } = answer;
  const would = isDryRun ? 'would be ' : '';
  call.output.result(answer, [
    ...created.map((name) => `user ${name} ${would}created`),
    ...replaced.map((name) => `user ${name} ${would}replaced`),
    `${created.length} ${would}created, ${replaced.length} ${would}replaced, ${unchanged.length} unchanged`,
  ]);
  for (const id of skipped) call.output.warn(`key ${id} is left out: the file doesn't have its secret`);
  for (const line of widened ?? []) call.output.warn(`${isDryRun ? 'would give ' : ''}more access: ${line}`);
  if (widened === undefined && replaced.length > 0) {
    call.output.warn(
      'this gateway has an earlier version, which removes the policy, expires and disabled of each key that the ' +
        "file names without them; check them with 's3d admin key list'",
    );
  }
  printWarnings(call, answer);
}

/** Never writes into a file that exists, because others may be able to read that one. */
async function writeNewFile(file: string, text: string): Promise<void> {
  const handle = await open(file, 'wx', 0o600).catch((error: unknown) => {
    throw fileError(file, error);
  });
  try {
    await handle.writeFile(text);
    await handle.sync();
  } catch (error) {
    await rm(file);
    throw fileError(file, error);
  } finally {
    await handle.close();
  }
}

async function readBytes(file: string): Promise<Buffer> {
  const failed = (error: unknown): never => {
    throw fileError(file, error);
  };
  if ((await stat(file).catch(failed)).size > maxFileBytes)
    throw new UsageError(`${file}: larger than 16 MiB; split the users`, { kind: 'refused' });
  return readFile(file).catch(failed);
}

/** The gateway checks the users. */
function parseUserFile(bytes: Buffer, file: string): Answer<'POST /users/export'> {
  const refusal = (problem: string): UsageError => new UsageError(`${file}: ${problem}`, { kind: 'refused' });
  let text: string;
  try {
    text = decodeText(bytes, file);
  } catch (error) {
    throw fileError(file, error);
  }
  let content: unknown;
  try {
    content = JSON.parse(text);
  } catch (error) {
    // The parser's message can quote the text, which has secrets.
    const place = /\(line \d+ column \d+\)$/.exec(String(error instanceof Error ? error.message : error));
    // The parser names no place for an unexpected character, so all lines are searched.
    const pastedLine = text.split('\n').findIndex((line) => pastedInLine(line, 1) !== '') + 1;
    throw refusal(['not valid JSON', ...(place ?? [])].join(' ') + pastedInLine(text, pastedLine));
  }
  if (
    typeof content !== 'object' ||
    content === null ||
    Object.keys(content).sort().join() !== 'users,version'
  ) {
    throw refusal('expected {"version": 1, "users": [...]}');
  }
  const repeated = repeatedName(text);
  if (repeated !== undefined) throw refusal(`the field '${repeated}' is there twice in one object`);
  return content as Answer<'POST /users/export'>;
}

function fileError(file: string, error: unknown): UsageError {
  if (error instanceof TextEncodingError) return new UsageError(error.message, { kind: 'refused' });
  if (hasCode(error, 'EEXIST')) return new UsageError(`${file} exists; name a new file`, { kind: 'refused' });
  const { code = String(error) } = error as NodeJS.ErrnoException;
  return new UsageError(`${file} can't be used (${code})`, {
    kind: code === 'ENOENT' ? 'not_found' : 'failure',
    cause: error,
  });
}
