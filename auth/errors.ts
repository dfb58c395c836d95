/** Reasons why authentication fails, by S3's error codes. */
export type AuthErrorCode =
  | 'AccessDenied'
  | 'AuthorizationHeaderMalformed'
  | 'AuthorizationQueryParametersError'
  | 'ExpiredToken'
  | 'IncompleteBody'
  | 'InvalidAccessKeyId'
  | 'InvalidArgument'
  | 'InvalidChunkSizeError'
  | 'InvalidRequest'
  | 'InvalidToken'
  | 'MalformedTrailerError'
  | 'MissingSecurityHeader'
  | 'RequestTimeTooSkewed'
  | 'SignatureDoesNotMatch'
  | 'XAmzContentSHA256Mismatch';

export class AuthError extends Error {
  override readonly name = 'AuthError';
  readonly code: AuthErrorCode;
  /** Further elements of S3's XML error, such as `Region` or `ServerTime`. They never contain a secret. */
  readonly details: Readonly<Record<string, string>>;
  constructor(code: AuthErrorCode, message: string, details: Readonly<Record<string, string>> = {}) {
    super(message);
    this.code = code;
    this.details = details;
  }
}

/** Returns the error for a signature that isn't the expected one. */
export function wrongSignature(details: Readonly<Record<string, string>> = {}): AuthError {
  return new AuthError(
    'SignatureDoesNotMatch',
    'The request signature we calculated does not match the signature you provided. Check your key and ' +
      'signing method.',
    details,
  );
}

export function missingDate(): AuthError {
  return new AuthError('AccessDenied', 'AWS authentication requires a valid Date or x-amz-date header');
}

/** A policy or CORS configuration whose evaluation takes too many steps for this request. Clients get a 503. */
export class StepsExceededError extends Error {
  override readonly name = 'StepsExceededError';
  constructor() {
    super(
      'the policy or CORS configuration of the bucket has too many or too complex patterns for this request',
    );
  }
}

/** An invalid policy document. Clients get S3's MalformedPolicy. */
export class PolicyError extends Error {
  override readonly name = 'PolicyError';
}
