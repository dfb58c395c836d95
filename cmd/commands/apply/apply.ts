import type { Applied, Change, ChangedField } from '../../../admin/apply/api.ts';
import { readDeclaration } from '../../../control/apply/file.ts';
import { DeclarationError, inFile } from '../../../base/text/declaration_problems.ts';
import { hasCode } from '../../../base/system_errors.ts';
import { counted } from '../../../base/text/counted.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { AdminClient } from '../client/admin_client.ts';
import { readStoreAccess } from '../client/store_access.ts';

/** The gateway answers when all is done, and the largest declaration has thousands of steps. */
const silenceMs = 300_000;

export async function apply(call: Call): Promise<number> {
  const file = call.arg(0);
  const declaration = await readDeclaration(file, call.env).catch((error: unknown) => {
    if (!(error instanceof DeclarationError)) throw error;
    throw new UsageError(inFile(file, error.message), {
      kind: hasCode(error.cause, 'ENOENT') ? 'not_found' : 'refused',
    });
  });
  const access = { ...(await readStoreAccess(call, 'admin')), silenceMs };
  const client = new AdminClient(access);
  const body = { declaration, dry_run: call.has('dry-run'), prune: call.has('prune') };
  const applied = await client.call('POST /apply', { body }).catch((error: unknown) => {
    if (!(error instanceof UsageError) || error.kind !== 'refused') throw error;
    const problems = error.message.replace(/ \(\d{3}\)$/, '');
    throw new UsageError(`${inFile(file, problems)}\nnothing was changed`, { kind: error.kind });
  });
  call.output.listing(applied, lines(applied));
  for (const warning of applied.warnings) call.output.warn(warning);
  const { failure } = applied;
  if (failure === undefined) return exitCodes.ok;
  call.output.warn(
    `${file}: ${failure.place}: ${failure.message}\nthis step may have had its effect; run the command again to do the rest`,
  );
  return exitCodes.failure;
}

function lines({ changes, leftovers, dry_run: isDryRun, failure }: Applied): string[] {
  const made = changes.filter(({ done }) => done).length;
  const all = counted(changes.length, 'change');
  const total = isDryRun
    ? `${all} would be made`
    : failure === undefined
      ? `${all} made`
      : `${made} of ${all} made`;
  return [
    ...changes.flatMap((change) => changeLines(change, isDryRun)),
    ...leftovers.map(
      ({ place, kept }) =>
        `not in the file: ${place} (${kept === undefined ? '-prune removes it' : `kept: ${kept}`})`,
    ),
    changes.length === 0 ? 'nothing changes' : total,
  ];
}

function changeLines({ action, place, fields, done }: Change, isDryRun: boolean): string[] {
  const verb = done ? `${action}d` : isDryRun ? `would ${action}` : `did not ${action}`;
  return [`${verb} ${place}`, ...fields.map((field) => `    ${fieldLine(field)}`)];
}

function fieldLine({ field, from, to }: ChangedField): string {
  const name = field === '' ? '' : `${field} = `;
  if (from === undefined) return `+ ${name}${to}`;
  return to === undefined ? `- ${name}${from}` : `~ ${name}${from} -> ${to}`;
}
