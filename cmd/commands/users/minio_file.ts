import { visibleLine } from '../../../base/text/visible_text.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';

const maxZipBytes = 4 * 1024 * 1024;

/** No JSON text begins with these letters. */
export function isZip(bytes: Buffer): boolean {
  return bytes.toString('latin1', 0, 2) === 'PK';
}

/** Imports the zip of `mc admin cluster iam export`, which the gateway unpacks and checks. */
export async function importMinioUsers(call: Call, zip: Buffer): Promise<void> {
  if (zip.length > maxZipBytes)
    throw new UsageError(`${call.arg(0)}: a zip can have at most 4 MiB`, { kind: 'refused' });
  const isDryRun = call.has('dry-run');
  const body = {
    zip: zip.toString('base64'),
    account_id: call.text('account'),
    root_user: call.text('minio-root'),
    overwrite: call.has('overwrite'),
    dry_run: isDryRun,
  };
  const answer = await (await AdminClient.open(call)).call('POST /users/import/minio', { body });
  const would = isDryRun ? 'would be ' : '';
  const kinds = Object.entries({ policy: answer.policies, group: answer.groups, user: answer });
  const count = (effect: 'created' | 'replaced' | 'unchanged'): number =>
    kinds.flatMap(([, names]) => names[effect]).length;
  call.output.result(answer, [
    ...kinds.flatMap(([kind, { created, replaced }]) => [
      ...created.map((name) => `${kind} ${name} ${would}created`),
      ...replaced.map((name) => `${kind} ${name} ${would}replaced`),
    ]),
    `account: ${answer.account_id}`,
    `${count('created')} ${would}created, ${count('replaced')} ${would}replaced, ${count('unchanged')} unchanged`,
  ]);
  for (const { kind, name, reason } of answer.differences)
    call.output.warn(visibleLine(`${kind} '${name}': ${reason}`));
  for (const line of answer.warnings) call.output.warn(line);
  for (const line of answer.kept) call.output.warn(`kept: ${line}`);
  for (const line of answer.widened) call.output.warn(`${isDryRun ? 'would give ' : ''}more access: ${line}`);
}
