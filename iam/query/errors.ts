import { AuthError, PolicyError, StepsExceededError } from '../../auth/errors.ts';
import { BackendError } from '../../backend/errors.ts';
import { OldStateError, StorageFullError, UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import { TokenTooLargeError } from '../credentials/tokens.ts';
import type { Actor } from '../store/directory.ts';
import { UserRefusedError } from '../store/user_refusals.ts';

/** The error codes of IAM and STS, with the statuses that AWS gives them. */
const statuses = {
  AccessDenied: 403,
  DeleteConflict: 409,
  EntityAlreadyExists: 409,
  ExpiredToken: 403,
  ExpiredTokenException: 400,
  IDPCommunicationError: 400,
  IncompleteSignature: 400,
  InternalFailure: 500,
  InvalidAction: 400,
  InvalidClientTokenId: 403,
  InvalidIdentityToken: 400,
  InvalidInput: 400,
  InvalidParameterValue: 400,
  LimitExceeded: 409,
  MalformedPolicyDocument: 400,
  MalformedQueryString: 400,
  MissingAction: 400,
  MissingAuthenticationToken: 403,
  NoSuchEntity: 404,
  NotImplemented: 501,
  PackedPolicyTooLarge: 400,
  PasswordPolicyViolation: 400,
  RequestEntityTooLarge: 413,
  RequestExpired: 400,
  RequestTimeout: 408,
  ServiceUnavailable: 503,
  SignatureDoesNotMatch: 403,
  Throttling: 400,
  ValidationError: 400,
} as const;

type Code = keyof typeof statuses;

/** A refused call. The client gets the message, and the log the message of the cause. */
export class QueryError extends Error {
  override readonly name = 'QueryError';
  readonly code: Code;
  readonly status: number;

  constructor(code: Code, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
    this.status = statuses[code];
  }
}

/** A wrong password, or the login of somebody who may not sign in. It goes to the audit log. */
export class LoginRefusedError extends QueryError {
  /** The signer of the call, if it has one. */
  readonly actor: Actor | undefined;

  constructor(message: string, actor?: Actor) {
    super('AccessDenied', message);
    this.actor = actor;
  }
}

const ofDirectory: Readonly<Record<UserRefusedError['code'], Code>> = {
  AlreadyExists: 'EntityAlreadyExists',
  InvalidArgument: 'ValidationError',
  MalformedPolicy: 'MalformedPolicyDocument',
  LimitExceeded: 'LimitExceeded',
  DeleteConflict: 'DeleteConflict',
  NoSuchEntity: 'NoSuchEntity',
  NoSuchUser: 'NoSuchEntity',
  NoSuchKey: 'NoSuchEntity',
  TooManyKeys: 'LimitExceeded',
  Expired: 'InvalidInput',
  TooLarge: 'LimitExceeded',
  // Unlike ConcurrentModification, this makes every SDK try again.
  Busy: 'Throttling',
};

const ofAuthentication: Readonly<Record<string, Code>> = {
  AccessDenied: 'AccessDenied',
  ExpiredToken: 'ExpiredToken',
  InvalidAccessKeyId: 'InvalidClientTokenId',
  InvalidToken: 'InvalidClientTokenId',
  RequestTimeTooSkewed: 'RequestExpired',
  SignatureDoesNotMatch: 'SignatureDoesNotMatch',
};

/** Returns the error for the client, or undefined if the error is unexpected. */
export function refusalOf(error: unknown): QueryError | undefined {
  if (error instanceof QueryError) return error;
  if (error instanceof UserRefusedError) return new QueryError(ofDirectory[error.code], error.message);
  if (error instanceof TokenTooLargeError) return new QueryError('PackedPolicyTooLarge', error.message);
  if (error instanceof PolicyError) return new QueryError('MalformedPolicyDocument', error.message);
  if (error instanceof AuthError) {
    return new QueryError(ofAuthentication[error.code] ?? 'IncompleteSignature', error.message);
  }
  if (error instanceof StepsExceededError) {
    return new QueryError(
      'LimitExceeded',
      'The policies have too many or too complex patterns for this request.',
    );
  }
  const isUnavailable =
    error instanceof UnavailableError ||
    error instanceof UnknownOutcomeError ||
    (error instanceof BackendError && (error.code === 'ServiceUnavailable' || error.code === 'SlowDown'));
  if (!isUnavailable) return undefined;
  return new QueryError('ServiceUnavailable', reasonOf(error), { cause: error });
}

function reasonOf(error: Error): string {
  if (error instanceof OldStateError) return error.message;
  if (error instanceof StorageFullError)
    return 'The disk of the metadata database is full, so nothing can be added.';
  if (error instanceof UnknownOutcomeError)
    return 'The metadata database does not answer. The change may have been made.';
  return 'The metadata database does not answer.';
}
