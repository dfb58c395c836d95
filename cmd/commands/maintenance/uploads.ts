import type { UploadPage } from '../../../admin/buckets/api.ts';
import { readableSeconds } from '../../../base/text/durations.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../../base/text/counted.ts';
import type { Call } from '../../cli/call.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient } from '../client/admin_client.ts';
import { allBuckets } from './buckets.ts';
import { bucketPath } from './bucket_path.ts';

type ReadPage = (
  client: AdminClient,
  place: { readonly bucket: string; readonly marker: string | undefined },
) => Promise<UploadPage>;

export function listUploads(call: Call): Promise<void> {
  const prefix = call.text('prefix');
  return printUploads(call, {
    outcome: 'unfinished',
    read: (client, { bucket, marker }) =>
      client.call('GET /buckets/{bucket}/uploads', { path: bucketPath(bucket), query: { prefix, marker } }),
  });
}

export async function cleanUploads(call: Call): Promise<void> {
  const ageMs = (await call.durationMs('older-than')) ?? 0;
  if (ageMs < 1000) throw call.mistake('-older-than must be at least 1s');
  const body = { older_than_s: ageMs / 1000, prefix: call.text('prefix'), dry_run: call.has('dry-run') };
  return printUploads(call, {
    outcome: body.dry_run ? 'would be aborted' : 'aborted',
    read: (client, { bucket, marker }) =>
      client.call('POST /buckets/{bucket}/uploads/clean', {
        path: bucketPath(bucket),
        body: { ...body, marker },
      }),
  });
}

/** Goes through the pages of the bucket that the command names, or of all buckets, and prints each upload and the sum. */
async function printUploads(
  call: Call,
  { read, outcome }: { readonly read: ReadPage; readonly outcome: string },
): Promise<void> {
  const client = await AdminClient.open(call);
  const total = { uploads: 0, bytes: 0, outcome };
  const [named] = call.args;
  for await (const { name: bucket } of named === undefined ? allBuckets(client) : [{ name: named }]) {
    let marker: string | undefined;
    do {
      const page = await read(client, { bucket, marker }).catch((error: unknown) => {
        const wasDeleted =
          named === undefined &&
          error instanceof UsageError &&
          error.kind === 'not_found' &&
          !error.message.includes('no such path');
        if (!wasDeleted) throw error;
        return { uploads: [], next_marker: null };
      });
      for (const upload of page.uploads) {
        total.uploads += 1;
        total.bytes += upload.bytes;
        const figures = `idle ${readableSeconds(upload.idle_s).padEnd(8)}  ${String(upload.parts).padStart(5)} parts  ${readableBytes(upload.bytes).padStart(10)}`;
        call.output.listing(
          { bucket, ...upload },
          `${upload.upload_id}  ${figures}  ${bucket}/${upload.key}`,
        );
      }
      marker = page.next_marker ?? undefined;
    } while (marker !== undefined);
  }
  call.output.result(
    { total },
    `${counted(total.uploads, 'upload')} with ${readableBytes(total.bytes)} ${outcome}`,
  );
}
