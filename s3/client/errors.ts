import type { IncomingHttpHeaders } from 'node:http';

/** Thrown for a failed S3 request. */
export class RequestError extends Error {
  override readonly name = 'RequestError';
  /** S3's error code, or `NoAnswer`. */
  readonly code: string;
  /** Whether another attempt may succeed. The failed one may have been applied. */
  readonly isTransient: boolean;
  /** For `NoAnswer`, the message of the connection's error. */
  readonly reason: string | undefined;
  /** Absent without an answer. */
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;

  constructor(
    message: string,
    details: Pick<RequestError, 'code' | 'isTransient'> &
      Partial<Pick<RequestError, 'reason' | 'status' | 'headers'>>,
  ) {
    super(message);
    this.code = details.code;
    this.isTransient = details.isTransient;
    this.reason = details.reason;
    this.status = details.status;
    this.headers = details.headers ?? {};
  }
}

/** Returns whether a request failed because the setting that it asks for isn't set, or doesn't exist in that store. */
export function isAbsent(error: unknown): boolean {
  return error instanceof RequestError && /^NoSuch|NotFound|^NotImplemented$/.test(error.code);
}
