import type { Context } from 'hono';
import type { ContentfulStatusCode } from 'hono/utils/http-status';
import { z } from 'zod';
import { AuthError } from '../../auth/errors.ts';
import { BackendError, type BackendErrorCode } from '../../backend/errors.ts';
import { S3Error } from '../../s3/errors.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import { ControlRefusedError } from './refused_error.ts';

/** Returns the answer 503 if the error says that the store can't do the work now, and otherwise undefined. */
export function answerUnavailable(error: Error, c: Context): Response | undefined {
  if (error instanceof UnavailableError || error instanceof UnknownOutcomeError) {
    const message = `the metadata database does not answer: ${error.message}`;
    return c.json({ error: 'ServiceUnavailable', message }, 503);
  }
  if (!(error instanceof BackendError) || statusOf(error.code) !== 503) return undefined;
  return c.json({ error: error.code, message: error.message }, 503);
}

/** Answers a request that was refused, or that the store can't serve now. Throws unexpected errors again. */
export function answerRestError(error: Error, c: Context): Response {
  const unavailable = answerUnavailable(error, c);
  if (unavailable !== undefined) return unavailable;
  if (error instanceof z.ZodError) {
    const problems = error.issues.map((issue) => `${issue.path.join('.') || 'body'}: ${issue.message}`);
    return c.json({ error: 'InvalidArgument', message: problems.join('; ') }, 400);
  }
  if (error instanceof AuthError || error instanceof S3Error || error instanceof ControlRefusedError) {
    return c.json({ error: error.code, message: error.message }, error.code === 'NotImplemented' ? 501 : 400);
  }
  if (!(error instanceof BackendError)) throw error;
  return c.json({ error: error.code, message: error.message }, statusOf(error.code));
}

function statusOf(code: BackendErrorCode): ContentfulStatusCode {
  switch (code) {
    case 'AccessDenied':
      return 403;
    case 'NoSuchBucket':
    case 'NoSuchKey':
    case 'NoSuchUpload':
    case 'NoSuchVersion':
      return 404;
    case 'BucketAlreadyExists':
    case 'BucketAlreadyOwnedByYou':
    case 'BucketNotEmpty':
    case 'OperationAborted':
    case 'ConditionalRequestConflict':
      return 409;
    case 'PreconditionFailed':
      return 412;
    case 'InternalError':
      return 500;
    case 'NotImplemented':
      return 501;
    case 'ServiceUnavailable':
    case 'SlowDown':
      return 503;
    default:
      return 400;
  }
}
