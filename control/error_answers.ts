/** Turns errors into answers for administrators and for a paired site. */
import { AuthError, StepsExceededError } from '../auth/errors.ts';
import { TierRefusedError } from '../backend/engine/tiers/tiers.ts';
import { BackendError, type BackendErrorCode } from '../backend/errors.ts';
import { RemoteError } from '../backend/remotes/remote.ts';
import { OwnAccessDeniedError } from '../iam/login/own_access.ts';
import { ProviderError } from '../iam/providers/errors.ts';
import { SealedSecretError } from '../iam/store/sealed_secret.ts';
import { UserRefusedError } from '../iam/store/user_refusals.ts';
import { S3Error } from '../s3/errors.ts';
import { OldStateError, UnavailableError, UnknownOutcomeError } from '../s3db/errors.ts';
import { ControlRefusedError } from './refused_error.ts';

type Status = 400 | 403 | 404 | 409 | 412 | 500 | 501 | 503;

const backendStatuses = {
  AccessDenied: 403,
  NoSuchBucket: 404,
  NoSuchKey: 404,
  NoSuchUpload: 404,
  NoSuchVersion: 404,
  BucketAlreadyExists: 409,
  BucketAlreadyOwnedByYou: 409,
  BucketNotEmpty: 409,
  OperationAborted: 409,
  ConditionalRequestConflict: 409,
  PreconditionFailed: 412,
  InternalError: 500,
  NotImplemented: 501,
  ServiceUnavailable: 503,
  SlowDown: 503,
} satisfies Partial<Record<BackendErrorCode, Status>>;

/** The errors that clients are told about: the class, its usual status, and the codes that have another. */
const table: readonly (readonly [
  type: new (...args: never[]) => Error & { readonly code: string },
  usual: Status,
  others: Readonly<Record<string, Status>>,
])[] = [
  [BackendError, 400, backendStatuses],
  [TierRefusedError, 409, { NoSuchTier: 404 }],
  [AuthError, 400, { NotImplemented: 501 }],
  [S3Error, 400, { NotImplemented: 501 }],
  [RemoteError, 409, { NoSuchRemote: 404 }],
  [OwnAccessDeniedError, 403, {}],
  [ProviderError, 403, { NoSuchProvider: 404, Unavailable: 503 }],
  [
    ControlRefusedError,
    409,
    { InvalidArgument: 400, EntityTooLarge: 400, NoSuchJob: 404, NoSuchConnection: 404, NoSuchEvent: 404 },
  ],
  [
    UserRefusedError,
    409,
    { InvalidArgument: 400, MalformedPolicy: 400, NoSuchEntity: 404, NoSuchUser: 404, NoSuchKey: 404 },
  ],
];

/** @param isForAnybody hides the reason of a database's failure, which can name its hosts */
export function answerOf(
  error: Error,
  { isForAnybody }: { readonly isForAnybody: boolean },
): { readonly status: Status; readonly code: string; readonly message: string } {
  const { message } = error;
  if (error instanceof RemoteError && error.isTransient) return { status: 503, code: error.code, message };
  for (const [type, usual, others] of table) {
    if (error instanceof type) return { status: others[error.code] ?? usual, code: error.code, message };
  }
  if (error instanceof StepsExceededError) return { status: 409, code: 'PolicyTooComplex', message };
  if (error instanceof SealedSecretError) return { status: 409, code: 'InvalidSecret', message };
  if (error instanceof OldStateError) return { status: 503, code: 'ServiceUnavailable', message };
  if (error instanceof UnavailableError || error instanceof UnknownOutcomeError)
    return {
      status: 503,
      code: 'ServiceUnavailable',
      message: `the metadata database does not answer${isForAnybody ? '; try again' : `: ${message}`}`,
    };
  return { status: 500, code: 'InternalError', message: 'the request failed; see the log for the reason' };
}
