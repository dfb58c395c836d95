import type { Bucket, Owner } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { readLoggingStatus, type LoggingTarget } from '../access_log/configuration.ts';
import { mayDeliver } from '../access_log/delivery.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';

/**
 * Checks that the target bucket accepts logs, then converts the document to the text that is stored in the settings.
 */
export async function readBucketLogging(xml: Uint8Array, call: Call): Promise<string | undefined> {
  const target = readLoggingStatus(xml);
  if (target === undefined) return undefined;
  const source = await call.services.backend.headBucket({
    bucket: call.bucket,
    signal: call.signal,
    authorize: () => undefined,
  });
  await checkTarget(call, { owner: source.owner, target });
  return JSON.stringify(target);
}

/**
 * Checks that the target bucket exists, belongs to the same account and accepts the logs. The target may be the logged
 * bucket itself: writing log objects isn't logged, so there is no endless loop.
 */
async function checkTarget(
  call: Call,
  logging: { readonly owner: Owner; readonly target: LoggingTarget },
): Promise<void> {
  const { owner, target } = logging;
  const found = await targetBucket(call, target.bucket);
  if (found === undefined) throw unusable('The target bucket for logging does not exist', target);
  if (found.owner.id !== owner.id) {
    throw unusable('The owner for the bucket to be logged and the target bucket must be the same.', target);
  }
  const source = { bucket: call.bucket, owner };
  if (mayDeliver(found, { source, prefix: target.prefix, policies: call.services.policies })) return;
  throw unusable(
    "You must let logging.s3.amazonaws.com put objects by the target bucket's policy, or give the log-delivery group " +
      'WRITE permission to it',
    target,
  );
}

async function targetBucket(call: Call, bucket: string): Promise<Bucket | undefined> {
  try {
    return await call.services.backend.headBucket({
      bucket,
      signal: call.signal,
      authorize: () => undefined,
    });
  } catch (error) {
    if (error instanceof BackendError && error.code === 'NoSuchBucket') return undefined;
    throw error;
  }
}

function unusable(message: string, target: LoggingTarget): S3Error {
  return new S3Error('InvalidTargetBucketForLogging', message, { TargetBucket: target.bucket });
}
