import type { Answer } from '../../../admin/api.ts';
import { importLimits } from '../../../admin/users/import_limits.ts';
import { counted } from '../../../base/text/counted.ts';
import { createFile } from '../../../base/files/durable_files.ts';
import { whereJsonFails } from '../../../base/text/json_mistake.ts';
import { repeatedName } from '../../../base/text/repeated_name.ts';
import type { Call } from '../../cli/call.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient } from '../client/admin_client.ts';
import { fileError, readLimitedFile, textOfFile } from './files.ts';
import { importMinioUsers, isZip } from './minio_file.ts';
import { printWarnings } from './users.ts';

/** A file has blanks that the request lacks, so it may be larger than what the store accepts. */
const maxFileMiB = 4 * importLimits.bodyMiB;

/** The request has further fields, such as `overwrite`, which a file must not set. */
const fileFields = ['version', 'users', 'groups', 'roles', 'policies', 'providers', 'instance_profiles'];

export async function exportUsers(call: Call): Promise<void> {
  const file = call.arg(0);
  const secrets = call.has('secrets');
  const answer = await (await AdminClient.open(call)).call('POST /users/export', { body: { secrets } });
  await writeNewFile(file, `${JSON.stringify(answer, undefined, 2)}\n`);
  const { entities, bodyMiB } = importLimits;
  const request = JSON.stringify({ ...answer, overwrite: false, dry_run: false });
  if (
    Buffer.byteLength(request) > bodyMiB * 1024 * 1024 ||
    Object.values(answer).some((list) => Array.isArray(list) && list.length > entities)
  ) {
    call.output.warn(
      `one import takes ${entities} entries of each list and ${bodyMiB} MiB; to import ${file}, split it, and begin with the policies and groups`,
    );
  }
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
  const bytes = await readLimitedFile(call.arg(0), { maxMiB: maxFileMiB, advice: 'split the users' });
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
    ...(answer.others ?? []).map(({ kind, name, effect }) => `${kind} ${name} ${would}${effect}`),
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

async function writeNewFile(file: string, content: string): Promise<void> {
  await createFile(file, { content }).catch((error: unknown) => {
    throw fileError(file, error);
  });
}

/** The gateway checks the users. */
function parseUserFile(bytes: Buffer, file: string): Answer<'POST /users/export'> {
  const refusal = (problem: string): UsageError => new UsageError(`${file}: ${problem}`, { kind: 'refused' });
  const text = textOfFile(bytes, file);
  let content: unknown;
  try {
    content = JSON.parse(text);
  } catch {
    throw refusal(`not valid JSON${whereJsonFails(text)}`);
  }
  if (
    typeof content !== 'object' ||
    content === null ||
    !('version' in content && 'users' in content) ||
    !Object.keys(content).every((field) => fileFields.includes(field))
  ) {
    throw refusal('expected {"version": 1, "users": [...]}');
  }
  const repeated = repeatedName(text);
  if (repeated !== undefined) throw refusal(`the field '${repeated}' is there twice in one object`);
  return content as Answer<'POST /users/export'>;
}
