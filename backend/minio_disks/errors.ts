import { errorOf, type ErrorFields } from '../../base/threads/errors.ts';
import { BackendError } from '../errors.ts';
import { RemoteError, type RemoteHeaders } from '../remotes/remote.ts';

/** The folders can't be opened as MinIO's disks. The message says what the operator can do. */
export class MinioDisksError extends Error {
  override readonly name = 'MinioDisksError';
  readonly code: 'NotMinio' | 'FsMode' | 'Unsupported' | 'MixedDisks' | 'TooFewDisks';

  constructor(code: MinioDisksError['code'], message: string) {
    super(message);
    this.code = code;
  }
}

/** Why a version can't be read, as words that follow "versions that are". */
export const unreadableReasons = {
  damaged: 'damaged, or on too few of the disks',
  'unknown-format': 'in an unknown format',
  legacy: "in MinIO's format of before 2020",
  tiered: 'stored in a remote tier',
  'customer-key': "encrypted with a client's key (SSE-C)",
  'kms-key': "encrypted with a key of MinIO's that was not given, or with a damaged context",
} as const;

export type UnreadableReason = keyof typeof unreadableReasons;

/** One version, key or folder can't be read. Like MinIO's status 500, it holds up no others. */
export class UnreadableError extends RemoteError {
  readonly reason: UnreadableReason;

  constructor(reason: UnreadableReason, message: string) {
    super(message, { code: 'Unreadable', isTransient: false, status: 500 });
    this.reason = reason;
  }
}

export function damaged(message: string): UnreadableError {
  return new UnreadableError('damaged', message);
}

/** Returns the error if it is an `UnreadableError`, and throws any other. */
export function asUnreadable(error: unknown): UnreadableError {
  if (error instanceof UnreadableError) return error;
  throw error;
}

/** Makes an error again that another thread or host has sent. Only its fields with primitive values have come along. */
export function rebuiltError(fields: ErrorFields): Error {
  const error = errorOf(fields, [UnreadableError, RemoteError, MinioDisksError, BackendError]);
  if (error instanceof RemoteError) return Object.assign(error, { headers: {} });
  return error instanceof BackendError ? Object.assign(error, { details: {} }) : error;
}

/** Returns the error for a failure that says nothing about the object, so that the call is tried again later. */
export function outage(message: string): RemoteError {
  return new RemoteError(`MinIO's disks: ${message}`, { code: 'NoAnswer', isTransient: true });
}

/** Returns the error with which MinIO would have answered. */
export function refusal(
  [status, code]: readonly [status: number, code: string],
  message: string,
  headers: RemoteHeaders = {},
): RemoteError {
  return new RemoteError(`MinIO's disks: ${message}`, {
    code,
    status,
    isTransient: false,
    headers: { server: 'MinIO', ...headers },
  });
}

export function refuseWrite(): Promise<never> {
  return Promise.reject(refusal([405, 'MethodNotAllowed'], 's3d only reads them'));
}
