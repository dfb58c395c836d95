import { hash, randomBytes } from 'node:crypto';
import { RequestError } from '../../../s3/client/errors.ts';
import { readableMs } from '../../../base/text/durations.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { element, parent, root } from '../../../s3/xml/write.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { exitCodes, UsageError, type FailureKind } from '../../../server/errors.ts';
import { BucketClient } from '../../../s3/client/bucket_client.ts';
import { TransferError } from '../../../control/export/errors.ts';
import { readStoreAccess } from '../client/store_access.ts';
import { milliseconds, wholeNumber } from './arguments.ts';
import { keyOf, SpeedLoad, type LoadLimits, type PhaseResult } from './speed_load.ts';

const mebibyte = 1024 ** 2;
/** Each request holds its object in memory. */
const maxMemoryBytes = 1024 * mebibyte;
/** Limits the time of the cleanup. */
const maxObjects = 100_000;
const keysPerDeletion = 1000;
/** Signals that end the test early, with the exit codes that shells use for them. */
const signals = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 } as const;

/** `s3d admin speedtest`. */
export async function speedtest(call: Call): Promise<number> {
  const { output } = call;
  const limits = await readLimits(call);
  const access = await readStoreAccess(call, 's3');
  const bucket = `s3d-speedtest-${randomBytes(8).toString('hex')}`;
  const client = new BucketClient(access, bucket);
  const stop = new AbortController();
  const clients = access.urls.map((url) => new BucketClient({ ...access, urls: [url] }, bucket));
  const load = new SpeedLoad({ ...limits, clients, stop: stop.signal });
  const interrupt = (signal: keyof typeof signals): void => {
    if (stop.signal.aborted) return;
    stop.abort(signals[signal]);
    // Without a listener, the next Ctrl-C ends the process.
    process.off('SIGINT', interrupt);
    output.warn(`deleting the bucket ${bucket}; another Ctrl-C leaves it behind`);
  };
  for (const signal of Object.keys(signals)) process.on(signal, interrupt);
  let isRemoved = true;
  let mayExist = false;
  try {
    await Promise.all(clients.map(requireAbsent));
    mayExist = true;
    await client.send({ method: 'PUT' }).catch((error: unknown) => {
      mayExist = error instanceof RequestError && error.isTransient;
      throw error;
    });
    output.progress(`writing to the bucket ${bucket}`);
    const put = await load.put();
    if (!stop.signal.aborted) output.progress(`reading ${put.requests} objects`);
    const get = await load.get();
    if (!stop.signal.aborted) printResult(call, { limits, put, get });
  } catch (error) {
    if (!(error instanceof TransferError || error instanceof RequestError)) throw error;
    throw new UsageError(error.message, { kind: kindOf(error) });
  } finally {
    if (mayExist) isRemoved = await removeBucket(call, { client, objects: load.begunObjects });
    for (const signal of Object.keys(signals)) process.off(signal, interrupt);
  }
  if (stop.signal.aborted) return stop.signal.reason as number;
  return isRemoved ? exitCodes.ok : exitCodes.failure;
}

async function readLimits(call: Call): Promise<LoadLimits> {
  const sizeBytes = call.bytes('size') ?? mebibyte;
  const maxBytes = call.bytes('max-bytes') ?? 1024 * mebibyte;
  const concurrency = wholeNumber(call, 'concurrency', { min: 1, max: 256 }) ?? 8;
  const durationMs = (await milliseconds(call, 'duration', { min: 100, max: 3_600_000 })) ?? 10_000;
  if (sizeBytes < 8 || sizeBytes > 256 * mebibyte) throw call.mistake('-size must be from 8B to 256MiB');
  if (maxBytes < sizeBytes) throw call.mistake('-max-bytes must be at least -size');
  if (sizeBytes * concurrency > maxMemoryBytes)
    throw call.mistake('-size times -concurrency must be at most 1GiB');
  return {
    sizeBytes,
    concurrency,
    durationMs,
    maxRequests: Math.min(Math.floor(maxBytes / sizeBytes), maxObjects),
  };
}

/** Also shows a wrong address or key before anything was made that would have to be deleted. */
async function requireAbsent(client: BucketClient): Promise<void> {
  try {
    await client.send({ method: 'GET', query: { location: '' } });
  } catch (error) {
    if (error instanceof RequestError && error.code === 'NoSuchBucket') return;
    throw error;
  }
  throw new TransferError(`the bucket ${client.bucket} exists already`);
}

/** Deletes only the keys that the test has written. Returns whether the bucket is gone, and warns if it isn't. */
async function removeBucket(
  { output }: Call,
  { client, objects }: { readonly client: BucketClient; readonly objects: number },
): Promise<boolean> {
  try {
    for (let from = 0; from < objects; from += keysPerDeletion) {
      const keys = Array.from({ length: Math.min(keysPerDeletion, objects - from) }, (_, at) =>
        keyOf(from + at),
      );
      const list = keys.map((key) => parent('Object', element('Key', key)));
      const body = Buffer.from(root('Delete', element('Quiet', 'true'), ...list));
      const headers = { 'content-md5': hash('md5', body, 'base64') };
      await client.retrying(() => client.send({ method: 'POST', query: { delete: '' }, headers, body }));
    }
    await client.retrying(() => client.send({ method: 'DELETE' }));
    return true;
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (error instanceof RequestError && error.code === 'NoSuchBucket') return true;
    output.warn(
      `the bucket may be left: ${error.message}\ndelete it with: aws s3 rb --force s3://${client.bucket}`,
    );
    return false;
  }
}

function kindOf(error: Error): FailureKind {
  if (!(error instanceof RequestError)) return 'failure';
  if (error.code === 'NoAnswer') return 'unreachable';
  if (['AccessDenied', 'InvalidAccessKeyId', 'SignatureDoesNotMatch'].includes(error.code)) return 'denied';
  return error.isTransient ? 'unavailable' : 'refused';
}

function printResult(
  { output }: Call,
  { limits, put, get }: { readonly limits: LoadLimits; readonly put: PhaseResult; readonly get: PhaseResult },
): void {
  const rows = Object.entries({ PUT: put, GET: get }).map(([name, phase]) => [
    name,
    `${readableBytes(phase.bytes_per_s)}/s`,
    String(phase.requests_per_s),
    readableMs(phase.p50_ms),
    readableMs(phase.p99_ms),
    `${phase.requests} in ${phase.seconds.toFixed(1)} s`,
  ]);
  output.result({ size_bytes: limits.sizeBytes, concurrency: limits.concurrency, put, get }, [
    ...columns([['', 'throughput', 'objects/s', 'p50', 'p99', 'requests'], ...rows]),
    `objects of ${readableBytes(limits.sizeBytes)}, ${limits.concurrency} at a time; every byte that was read is right`,
  ]);
}
