import { counted } from '../../../base/text/counted.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { confirm } from '../../cli/confirm.ts';
import { follow } from '../../cli/follow.ts';
import { AdminClient } from '../client/admin_client.ts';
import { AnsweredError } from '../client/https_call.ts';

const systemFolder = "MinIO's system folder";

/** `s3d admin migrate free`. */
export async function free(call: Call): Promise<number> {
  const [named] = call.args;
  if ([named !== undefined, call.has('all'), call.has('as-copied')].filter(Boolean).length !== 1)
    throw call.mistake('name one bucket, or give -all or -as-copied');
  const acceptsLosses = call.has('accept-losses');
  if (acceptsLosses && named !== undefined) throw call.mistake('-accept-losses needs -all or -as-copied');
  const client = await AdminClient.open(call);
  const { minio_disks: disks, migrations } = await client.call('GET /migrations');
  // After -as-copied, s3d may have been quicker than the operator.
  if (disks === undefined && call.has('all') && migrations.some(({ remote }) => remote === 'minio:disks')) {
    call.output.result({ bucket: null, freed: true }, "all of MinIO's files are freed");
    return exitCodes.ok;
  }
  if (disks === undefined)
    throw new UsageError('this store has no files of MinIO to free', { kind: 'not_found' });
  // The first freed bucket ends the way back, so the operator must know of losses before it.
  for (const warning of disks.warnings) call.output.warn(warning);
  for (const { problem, remedy, before_freeing: isDue } of disks.steps)
    if (isDue === true) call.output.warn(`${problem}; ${remedy}`);
  if (call.has('as-copied')) return freeAsCopied(call, client);
  const left = disks.buckets.filter(({ stage }) => stage !== 'freed').map(({ bucket }) => bucket);
  const what =
    named === undefined
      ? `${counted(left.length, 'bucket')}, and then its users, settings and unfinished uploads`
      : `bucket ${named}`;
  const asked = named === undefined ? left : [named];
  const isUnfinished = (name: string): boolean =>
    migrations.some(({ bucket, state }) => bucket === name && state !== 'finished');
  // Nobody should have to confirm what is then refused. With -yes, the store gives its reason for each bucket.
  if (!call.has('yes') && asked.length > 0 && asked.every(isUnfinished))
    throw new UsageError(
      `nothing was deleted, because the migration of ${asked.join(', ')} is not finished; run 's3d admin migrate finish' first`,
      { kind: 'refused' },
    );
  await requireConsent(call, `Delete MinIO's files of ${what}? MinIO can never serve them again.`);

  let code: number = exitCodes.ok;
  for (const bucket of named === undefined ? [...left, null] : [named]) {
    if (bucket === null && code !== exitCodes.ok) break;
    const name = bucket ?? systemFolder;
    const body = bucket === null && acceptsLosses ? { bucket, accept_losses: true } : { bucket };
    try {
      const interrupted = await follow(call.output, {
        again: `s3d admin migrate free ${named ?? '-all'}${acceptsLosses ? ' -accept-losses' : ''}`,
        read: async () => {
          const { done, progress } = await client.call('POST /migrations/free', { body });
          return { stage: done ? 'done' : 'running', text: `${name}: ${progress ?? ''}` };
        },
      });
      if (interrupted !== undefined) return interrupted;
      call.output.result({ bucket, freed: true }, `${name}: freed`);
    } catch (error) {
      if (!(error instanceof UsageError && error.kind === 'refused')) throw error;
      call.output.warn(`${name} stays: ${error instanceof AnsweredError ? error.reason : error.message}`);
      code = exitCodes.failure;
    }
  }
  return code;
}

async function freeAsCopied(call: Call, client: AdminClient): Promise<number> {
  const noWayBack = 'there is no way back to MinIO, which would serve only a part of each bucket';
  await requireConsent(
    call,
    `Delete MinIO's files of each key once it is copied, and after the finish its users, settings and unfinished uploads? Then ${noWayBack}.`,
  );
  await client.call('POST /migrations/free-as-copied', {
    body: { accept_losses: call.has('accept-losses') },
  });
  call.output.result({ frees_as_copied: true }, [
    `MinIO's files are now freed key by key; ${noWayBack}`,
    "a backup of the metadata lacks the objects that are freed after it, so run 's3d admin db backup' after the finish",
    "'s3d admin migrate finish -wait' follows the move to its end",
  ]);
  return exitCodes.ok;
}

async function requireConsent(call: Call, question: string): Promise<void> {
  if (!call.has('yes') && !(await confirm(question)))
    throw new UsageError('nothing was deleted; to confirm it, type yes or give -yes', { kind: 'refused' });
}
