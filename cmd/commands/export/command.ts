import { open } from 'node:fs/promises';
import type { Readable } from 'node:stream';
import type { Call } from '../../cli/call.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import { readStoreAccess } from '../client/store_access.ts';
import { ArchiveReader } from '../../../control/export/archive_reader.ts';
import { BucketClient } from '../../../s3/client/bucket_client.ts';
import { OutputRefusedError } from '../../../control/export/errors.ts';
import { exportBucket } from '../../../control/export/export_bucket.ts';
import { streamOutput, withFileOutput, type ExportOutput } from '../../../control/export/export_output.ts';
import { importBucket } from '../../../control/export/import_bucket.ts';
import { Progress } from '../../../control/export/progress.ts';
import { readVersioning } from '../../../control/export/versions.ts';

/** Exit code of a command that ran to its end, but reported versions that it could not transfer. */
const incomplete = 2;

/**
 * Runs `s3d export`.
 * @returns the exit code
 */
export async function exportArchive(call: Call): Promise<number> {
  const { bucket, path } = readWords(call, () => process.stdout.isTTY);
  if (path === undefined && call.output.isJson)
    throw call.mistake('-json needs a FILE, because the archive takes standard output');
  const access = await readStoreAccess(call, 's3');
  const client = new BucketClient(access, bucket);
  const versioned = (await readVersioning(client)) !== undefined;
  return withProgress(call, (progress) => {
    const run = (output: ExportOutput): Promise<void> =>
      exportBucket(output, { client, progress, versioned });
    const source = `bucket ${bucket} at ${access.urls.join(', ')}`;
    return path === undefined ? run(streamOutput(process.stdout)) : withFileOutput({ path, source }, run);
  }).catch((error: unknown) => {
    throw error instanceof OutputRefusedError ? new UsageError(`export: ${error.message}`) : error;
  });
}

/**
 * Runs `s3d import`.
 * @returns the exit code
 */
export async function importArchive(call: Call): Promise<number> {
  const { bucket, path } = readWords(call, () => process.stdin.isTTY);
  const client = new BucketClient(await readStoreAccess(call, 's3'), bucket);
  const defaultEncryption = call.has('default-encryption');
  return withProgress(call, async (progress) => {
    const file = path === undefined ? undefined : await open(path);
    const input: Readable = file?.createReadStream() ?? process.stdin;
    try {
      const stats = await file?.stat();
      if (stats?.isFile() === true) progress.totalBytes = stats.size;
      await importBucket(new ArchiveReader(progress.counting(input)), {
        client,
        progress,
        defaultEncryption,
        withoutLocks: call.has('without-locks'),
      });
    } finally {
      input.destroy();
    }
  });
}

function readWords(
  call: Call,
  isTerminal: () => boolean,
): { readonly bucket: string; readonly path: string | undefined } {
  const [bucket = '', path = '-'] = call.args;
  if (path === '') throw call.mistake('FILE is empty');
  if (!/^[A-Za-z0-9][\w.-]*$/.test(bucket)) throw call.mistake(`'${bucket}' is not the name of a bucket`);
  if (path === '-' && isTerminal())
    throw call.mistake("name a FILE or use a pipe; a terminal can't carry an archive");
  return { bucket, path: path === '-' ? undefined : path };
}

async function withProgress(
  { verb, output }: Call,
  run: (progress: Progress) => Promise<void>,
): Promise<number> {
  using progress = new Progress(
    (line) => output.report(`${verb}: ${line}`),
    (line, share) => output.progress(`${verb}: ${line}`, share),
  );
  await run(progress);
  const complete = progress.counts.problems === 0;
  progress.report(`${complete ? 'done' : 'incomplete'}: ${progress.summary()}`);
  output.result({ complete, ...progress.counts }, []);
  return complete ? exitCodes.ok : incomplete;
}
