import { createReadStream } from 'node:fs';
import type { RemoteFields, RemoteTest } from '../../../admin/remotes/api.ts';
import { parseBytes, readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import { readPemFile } from '../../../base/files/text_file.ts';
import { given } from '../../../base/given.ts';
import { pastedCharacter } from '../../../base/text/pasted_characters.ts';
import { readWhole } from '../../../base/bytes/read_whole.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { AdminClient, change } from '../client/admin_client.ts';
import { fileError, textOfFile } from '../users/files.ts';

/** `s3d admin remote add`. */
export async function addRemote(call: Call): Promise<void> {
  // The parser has checked that the required flags are there.
  const body = { name: call.arg(0), ...((await readFields(call)) as RemoteFields) };
  const client = await AdminClient.open(call.without('access-key'));
  reportChange(call, { test: await client.call('POST /remotes', { body }), done: 'added' });
}

/** `s3d admin remote set`. */
export async function setRemote(call: Call): Promise<void> {
  const body = await readFields(call);
  if (Object.keys(body).length === 0) throw call.mistake('give a flag for what should change');
  const client = await AdminClient.open(call.without('access-key'));
  const test = await client.call('PATCH /remotes/{name}', { path: { name: call.arg(0) }, body });
  reportChange(call, { test, done: 'changed' });
}

/** `s3d admin remote list`. */
export async function listRemotes(call: Call): Promise<void> {
  const answer = await (await AdminClient.open(call)).call('GET /remotes');
  const rows = answer.remotes.map((remote) => [
    remote.name,
    remote.endpoint,
    remote.region,
    remote.access_key_id,
    remote.bandwidth === null ? 'unlimited' : `${readableBytes(remote.bandwidth)}/s`,
    remote.used_by.join(', ') || '-',
  ]);
  const header = ['NAME', 'ENDPOINT', 'REGION', 'ACCESS KEY', 'BANDWIDTH', 'USED BY'];
  call.output.listing(answer, rows.length === 0 ? 'there are no remotes' : columns([header, ...rows]));
}

/** `s3d admin remote test`. */
export async function testRemote(call: Call): Promise<number> {
  const name = call.arg(0);
  const bucket = call.text('bucket');
  const client = await AdminClient.open(call);
  const test = await client.call('POST /remotes/{name}/test', { path: { name }, query: { bucket } });
  const seen = bucket === undefined ? counted(test.buckets.length, 'bucket') : `bucket ${bucket}`;
  const success = test.ok ? [`remote ${name} works; its key sees ${seen}`] : [];
  call.output.listing(test, [...success, ...problemLines(test)]);
  return test.ok ? exitCodes.ok : exitCodes.failure;
}

/** `s3d admin remote remove`. */
export function removeRemote(call: Call): Promise<void> {
  const name = call.arg(0);
  return change(call, 'DELETE /remotes/{name}', { path: { name }, done: `remote ${name} was removed` });
}

function reportChange(call: Call, { test, done }: { test: RemoteTest; done: string }): void {
  const outcome = test.ok
    ? `; its key sees ${counted(test.buckets.length, 'bucket')}`
    : ", but its test failed; 's3d admin remote set' changes it";
  call.output.listing(test, `remote ${call.arg(0)} was ${done}${outcome}`);
  for (const line of problemLines(test)) call.output.report(`s3d: ${line}`);
}

function problemLines({ problem, advice, notes = [] }: RemoteTest): string[] {
  return [problem, advice, ...notes].filter((line) => line !== null);
}

export async function readFields(call: Call): Promise<Partial<RemoteFields>> {
  const secretFile = call.text('secret-file');
  const caFile = call.text('ca');
  return given({
    endpoint: call.text('endpoint'),
    access_key_id: call.text('access-key'),
    region: call.text('region'),
    bandwidth: bandwidthOf(call),
    secret_access_key: secretFile === undefined ? undefined : await readSecret(secretFile),
    ca: caFile === undefined ? undefined : await readAuthority(caFile),
  });
}

function bandwidthOf(call: Call): number | null | undefined {
  const text = call.text('bandwidth');
  if (text === undefined) return undefined;
  if (text === 'unlimited') return null;
  const bytes = parseBytes(text.replace(/\/s$/, ''));
  if (bytes === undefined)
    throw call.mistake(`-bandwidth expects a rate such as 50MiB/s, or unlimited, got '${text}'`);
  return bytes;
}

export async function readAuthority(file: string): Promise<string | null> {
  if (file === 'system') return null;
  return readPemFile(file).catch((error: unknown) => Promise.reject(fileError(file, error)));
}

async function readSecret(file: string): Promise<string> {
  // Messages don't name the file, because people give the secret itself by mistake.
  const name = 'the file of -secret-file';
  const limit = { bytes: 64 * 1024, error: () => new Error('it is too long') };
  const bytes = await readWhole(file === '-' ? process.stdin : createReadStream(file), limit).catch(
    (error: unknown) => Promise.reject(fileError(name, error)),
  );
  const secret = textOfFile(bytes, name).trim();
  if (secret === '' || /[\r\n]/.test(secret))
    throw new UsageError(`${name} must have one line, with only the secret`, { kind: 'refused' });
  const pasted = pastedCharacter(secret);
  if (pasted !== undefined) throw new UsageError(`${name} has ${pasted}`, { kind: 'refused' });
  return secret;
}
