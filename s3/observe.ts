/**
 * Reasons why a request is refused for its credentials or rights. `denied`: the signature is right, but the key lacks the
 * right. `anonymous`: there is no signature, and the resource isn't public.
 */
export const authFailures = [
  'unknown_key',
  'wrong_signature',
  'clock_skew',
  'malformed',
  'expired_or_incomplete',
  'denied',
  'anonymous',
] as const;

export type AuthFailure = (typeof authFailures)[number];

/** The limit of a tenant that refused a request. */
export interface RateRefusal {
  readonly kind: 'account' | 'user' | 'bucket';
  /** For a user, ACCOUNT:NAME. */
  readonly name: string;
  readonly rate: 'requests' | 'bytes';
}

/** Measurements of one finished request. */
export interface RequestObservation {
  /** Name of the operation, such as `GetObject`; `none` if none was chosen. */
  readonly operation: string;
  readonly method: string;
  readonly status: number;
  readonly durationMs: number;
  /** Body size as the client sent it. */
  readonly receivedBytes: number;
  /** Size of the answer's body. */
  readonly sentBytes: number;
  /** Time until a streamed answer began. Other answers are sent at once, after `durationMs`. */
  readonly firstByteMs?: number | undefined;
  /** Size of the object, part or range that was written or read successfully. */
  readonly objectBytes?: number | undefined;
  /** Name of the bucket, if it was found to exist. */
  readonly bucket?: string | undefined;
  /** Whether the request had a valid signature. */
  readonly isSigned?: boolean;
  /** S3's code of the error, such as `NoSuchKey`. */
  readonly errorCode?: string | undefined;
  readonly authFailure?: AuthFailure | undefined;
  readonly rateRefusal?: RateRefusal | undefined;
  /** Whether a rate limit made the content wait, so that the times say nothing about the store. */
  readonly wasPaced?: boolean | undefined;
}

/** Counts requests. The HTTP layer calls these functions synchronously, so they must be fast. */
export interface S3Metrics {
  requestStarted(): void;
  requestFinished(observation: RequestObservation): void;
}
