import type { PaceLimits } from './http/pace.ts';

/** Limits of the HTTP layer. `defaultLimits` suits a server with a few cores. */
export interface S3Limits {
  /** Maximum number of requests in progress; further requests get 503 SlowDown. */
  readonly maxInFlight: number;
  /** Maximum number of streams of events. They don't count as requests in progress. */
  readonly maxWatches: number;
  /** Maximum body size of one PutObject or UploadPart, if that is to be less than the dialect allows. */
  readonly maxPutBytes: number;
  /** Minimum speed at which clients must send and read bodies. */
  readonly pace: PaceLimits;
  /**
   * Like `pace.idleMs`, but for clients that read an answer. It must be longer: the system reports progress only when a
   * third of its buffer is free again, which is more than a megabyte.
   */
  readonly answerIdleMs: number;
  /**
   * Milliseconds after which a slow CompleteMultipartUpload or copy sends status 200 and then white space to keep the
   * connection open.
   */
  readonly keepAliveAfterMs: number;
  /** Milliseconds between two white spaces that keep a connection open during a slow operation. */
  readonly keepAliveEveryMs: number;
  /**
   * Maximum bytes of a request body that are read and discarded after the answer was sent, for up to `lingerMs`
   * milliseconds. Without this, the connection could be reset before the client has read the answer.
   */
  readonly lingerBytes: number;
  readonly lingerMs: number;
}

export const defaultLimits: S3Limits = {
  maxInFlight: 1024,
  maxWatches: 256,
  maxPutBytes: Infinity,
  pace: { idleMs: 30_000, minBytesPerSecond: 1024, graceMs: 60_000 },
  answerIdleMs: 300_000,
  keepAliveAfterMs: 1_000,
  keepAliveEveryMs: 2_000,
  lingerBytes: 4 * 1024 ** 2,
  lingerMs: 5_000,
};
