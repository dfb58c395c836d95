import { dialectNames } from '../../../base/dialect/dialect.ts';
import type { DialectPreview, Effect } from '../../../control/dialect/shapes.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { confirm } from '../../cli/confirm.ts';
import { AdminClient } from '../client/admin_client.ts';

/** `s3d admin dialect`. */
export async function showDialect(call: Call): Promise<void> {
  const status = await (await AdminClient.open(call)).call('GET /dialect');
  call.output.listing(status, [status.dialect]);
  for (const note of status.notes) call.output.warn(note);
}

/** `s3d admin dialect set`. */
export async function setDialect(call: Call): Promise<void> {
  const dialect = dialectNames.find((name) => name === call.arg(0));
  if (dialect === undefined)
    throw call.mistake(`expected ${dialectNames.join(' or ')}, got '${call.arg(0)}'`);
  const client = await AdminClient.open(call);
  const preview = await client.call('GET /dialect/preview', { query: { dialect } });
  const lines = [...tableLines(preview), ...preview.effects.flatMap(effectLines)];
  if (call.has('dry-run')) {
    call.output.listing(preview, lines);
    return;
  }
  if (call.output.isJson) for (const line of lines) call.output.report(line);
  else call.output.listing(preview, lines);
  const accept = [...new Set(preview.effects.map(({ kind }) => kind))];
  if (
    preview.differences.length > 0 &&
    !call.has('yes') &&
    !(await confirm(`Change the dialect to ${dialect}?`))
  )
    throw new UsageError('the dialect stays as it is; -yes changes it without a question', {
      kind: 'refused',
    });
  const status = await client.call('PUT /dialect', { body: { dialect, accept } });
  call.output.result({ ...status, effects: preview.effects }, `every gateway uses the dialect ${dialect}`);
  for (const note of status.notes) call.output.warn(note);
}

function tableLines({ to, differences, effects, paired_site: site }: DialectPreview): string[] {
  if (differences.length === 0) return [`The dialect is ${to} already, so nothing changes.`];
  return [
    `With the dialect ${to}, these requests get other answers:`,
    ...differences.flatMap(({ request, before, after }) => [
      `  ${request}`,
      `    now:  ${withoutLinks(before)}`,
      `    then: ${withoutLinks(after)}`,
    ]),
    '',
    ...(site === null ? [] : [`The paired site ${site} changes too.`]),
    ...(to === 'minio' ? ['Releases before 0.17 refuse to run a store with this dialect.'] : []),
    effects.length === 0 ? 'The search of this store has found nothing else that changes.' : 'In this store:',
  ];
}

/** The table is also a page of the manual, whose links lead nowhere in a terminal. */
function withoutLinks(text: string): string {
  return text.replaceAll(/\[([^[\]]+)\]\([^()]+\)/g, '$1');
}

function effectLines({ kind, what, count, examples, site }: Effect): string[] {
  return [
    `  ${kind}${site === undefined ? '' : ` at ${site}`}: ${what} (${count})`,
    ...examples.map((example) => `    ${example}`),
    ...(count > examples.length ? [`    and ${count - examples.length} more`] : []),
  ];
}
