import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import { readableSeconds } from '../../../base/text/durations.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { confirm } from '../../cli/confirm.ts';
import { AdminClient } from '../client/admin_client.ts';
import { parseSeconds, splitPlace } from './arguments.ts';

/** `s3d admin undo enable`. */
export async function enable(call: Call): Promise<void> {
  const answer = await (await AdminClient.open(call)).call('POST /undo/enable');
  call.output.result(
    answer,
    "all buckets now keep what is deleted; 's3d admin undo status' shows for how long",
  );
}

/** `s3d admin undo window`. */
export async function setWindow(call: Call): Promise<void> {
  const [{ path, prefix }, text] = [splitPlace(call.arg(0)), call.arg(1)];
  if (prefix !== '') throw call.mistake('a window is for a whole bucket, so leave out the prefix');
  const seconds = text === 'default' ? null : ['off', '0'].includes(text) ? 0 : parseSeconds(text);
  if (seconds === undefined)
    throw call.mistake(`expected a duration such as 7d, 'default' or 'off', got '${text}'`);
  const client = await AdminClient.open(call);
  const { buckets, default_window_s: defaultS } = await client.call('GET /undo', { query: path });
  const deleted = call.has('deleted') || buckets.every((one) => one.deleted !== null);
  const meant = buckets.filter((one) => (one.deleted !== null) === deleted);
  const shortened = meant.filter((one) => (seconds ?? defaultS) < one.window_s);
  const kept = shortened.reduce((sum, one) => sum + one.kept_versions, 0);
  if (kept > 0 && !call.has('yes')) {
    const question = `The bucket keeps ${counted(kept, 'object')}. Those outside the new window are gone for good. Go on?`;
    if (!(await confirm(question)))
      throw new UsageError('a shorter window frees kept objects for good; -yes sets it without a question', {
        kind: 'refused',
      });
  }
  const answer = await client.call('PUT /undo/buckets/{bucket}/window', {
    path,
    body: { window_s: seconds, deleted },
  });
  const name = deleted ? `the deleted bucket ${path.bucket}` : path.bucket;
  const length = readableSeconds(seconds ?? defaultS);
  const how =
    seconds === null ? `${length}, or less while disks are full` : `${length}, even if disks fill up`;
  call.output.result(
    answer,
    seconds === 0 ? `${name} keeps nothing` : `${name} keeps what is deleted for ${how}`,
  );
  if (meant.length < buckets.length && !deleted)
    call.output.warn('a deleted bucket with this name has a window of its own; -deleted sets that one');
}

/** `s3d admin undo list`. */
export async function listKept(call: Call): Promise<void> {
  const { path, prefix } = splitPlace(call.arg(0));
  const client = await AdminClient.open(call);
  let isEmpty = true;
  for (const { id } of (await client.call('GET /undo', { query: path })).buckets) {
    for (let query: { id: string; prefix: string; after?: string } = { id, prefix }; ;) {
      const { versions, next } = await client.call('GET /undo/buckets/{bucket}/kept', { path, query });
      for (const one of versions) {
        isEmpty = false;
        const what = (one.overwritten ? 'overwritten' : 'deleted').padEnd(11);
        call.output.listing(
          one,
          `${one.ended}  ${what}  ${readableBytes(one.size).padStart(10)}  ${one.key}`,
        );
      }
      if (next === null) break;
      query = { id, prefix, after: next };
    }
  }
  if (isEmpty)
    call.output.report(
      'Nothing is kept there. Versions below a delete marker are not listed, but an undo brings them back too.',
    );
}

/** `s3d admin undo erase`. */
export async function erase(call: Call): Promise<void> {
  const { path, prefix: key } = splitPlace(call.arg(0));
  if (key === '') throw call.mistake('expected BUCKET/KEY');
  const client = await AdminClient.open(call);
  if (
    !call.has('yes') &&
    !(await confirm(
      `No undo can bring ${JSON.stringify(key)} back. Erase all its versions in ${path.bucket}?`,
    ))
  )
    throw new UsageError('nothing is erased; -yes does it without a question', { kind: 'refused' });
  const erased = await client.call('POST /undo/buckets/{bucket}/erase', { path, body: { key } });
  const { versions, kept_versions: kept, copies } = erased;
  if (versions + kept === 0)
    throw new UsageError(`${path.bucket} has no version of this key, and keeps none`, { kind: 'not_found' });
  const remain = [
    ...copies.map((copy) => `${copy.bucket}/${copy.key}`),
    ...(erased.more_copies ? ["possibly others, whose names the store can't tell"] : []),
  ];
  call.output.listing(erased, [
    `Erased ${counted(versions, 'present version')} and ${counted(kept, 'kept version')}.`,
    ...(remain.length === 0
      ? ['The bytes are freed within minutes, unless the last backup of the metadata needs them.']
      : [
          'The bytes stay until these present or kept copies are erased too:',
          ...remain.map((line) => `  ${line}`),
        ]),
    ...(erased.replicated ? ['The bucket is replicated. Erase the key in the other stores too.'] : []),
  ]);
}
