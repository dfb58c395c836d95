import type { CodeStatus } from '../../../admin/code/api.ts';
import { codeText, parseCodeText } from '../../../backend/distributed/erasure/codec.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { confirm } from '../../cli/confirm.ts';
import { follow } from '../../cli/follow.ts';
import { AdminClient } from '../client/admin_client.ts';

/** `s3d admin code status`. */
export async function showCode(call: Call): Promise<number> {
  const client = await AdminClient.open(call);
  const interrupted = call.has('wait') ? await waitForRecode(call, client) : undefined;
  if (interrupted !== undefined) return interrupted;
  const status = await client.call('GET /code');
  call.output.listing(status, statusLines(status));
  return exitCodes.ok;
}

/** `s3d admin code set`. */
export async function setCode(call: Call): Promise<void> {
  const code = parseCodeText(call.arg(0));
  if (code === undefined)
    throw call.mistake(`expected DATA+PARITY such as 4+2, with at most 256 shards, got '${call.arg(0)}'`);
  const client = await AdminClient.open(call);
  const { losses } = await client.call('PUT /code', { body: { ...code, dry_run: true } });
  if (losses.length > 0) {
    call.output.warn(`with ${codeText(code)}, ${losses.join(', and ')}`);
    if (!call.has('yes') && !(await confirm('Set this code anyway?')))
      throw new UsageError('the code stays as it is; -yes accepts less protection', { kind: 'refused' });
  }
  await client.call('PUT /code', { body: { ...code, less_protection: losses.length > 0 } });
  const status = await client.call('GET /code');
  call.output.result(status, statusLines(status));
}

/** `s3d admin code recode`. */
export async function recode(call: Call): Promise<number> {
  const answer = await (await AdminClient.open(call)).call('POST /code/recode');
  call.output.warn(
    "old copies are kept only for the newest backup of the metadata and those that [backup] retains, so other earlier backups can't bring recoded objects back; make a new backup when recoding is done",
  );
  if (call.has('wait')) return showCode(call);
  call.output.result(answer, "old objects are being recoded; 's3d admin code status' shows the progress");
  return exitCodes.ok;
}

function waitForRecode(call: Call, client: AdminClient): Promise<number | undefined> {
  return follow(call.output, {
    again: 's3d admin code status -wait',
    read: async () => {
      const { recode: job } = await client.call('GET /code');
      if (job === null)
        throw new UsageError("nothing is being recoded; 's3d admin code recode' begins that", {
          kind: 'refused',
        });
      if (job.state === 'paused')
        throw new UsageError("recoding waits for 's3d admin jobs resume recode'", { kind: 'refused' });
      return { stage: job.state === 'done' ? 'done' : 'running', text: progressText(job) };
    },
  });
}

function statusLines({ code, source, former, suggested, recode: job }: CodeStatus): string[] {
  const step = job === null ? "; 's3d admin code recode' rewrites them" : '';
  return [
    `new objects get the code ${codeText(code)}${source === 'file' ? ', by [rs] in the config' : ''}`,
    ...(former.length === 0 ? [] : [`old objects may have ${former.map(codeText).join(' or ')}${step}`]),
    ...(job === null ? [] : [progressText(job)]),
    ...(suggested === null
      ? []
      : [`the disks allow a better code: 's3d admin code set ${codeText(suggested)}'`]),
  ];
}

function progressText({
  state,
  versions,
  bytes,
  checked,
  left,
  problem,
}: NonNullable<CodeStatus['recode']>): string {
  return [
    `recoding is ${state}: ${counted(versions, 'version')} with ${readableBytes(bytes)} rewritten`,
    ...(checked === 0 ? [] : [`${checked} checked in this pass`]),
    ...(left === 0 ? [] : [`${left} left for another pass`]),
    ...(problem === null ? [] : [problem]),
  ].join('; ');
}
