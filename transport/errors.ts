/**
 * Reason why a call failed.
 *
 * - `unreachable`: there is no connection, or it was lost. Whether the handler ran is unknown.
 * - `deadline`: the call made no progress for as long as its deadline allows.
 * - `cancelled`: the caller's signal or the other side cancelled the call.
 * - `refused`: one side could not prove that it belongs to the cluster.
 * - `overloaded`: a limit was reached on either side. The handler did not run.
 * - `protocol`: invalid data, or an unknown method.
 * - `remote`: the handler failed; `remoteCode` is its own code, or `internal` if it had none.
 */
export type TransportErrorCode =
  'unreachable' | 'deadline' | 'cancelled' | 'refused' | 'overloaded' | 'protocol' | 'remote';

interface TransportErrorOptions {
  /** The handler's error code, if `code` is `remote`. At most 255 bytes are sent to the caller. */
  readonly remoteCode?: string;
  readonly cause?: unknown;
}

/** Thrown by `transport/`, except for invalid arguments (TypeError) and failures to listen (ListenError). */
export class TransportError extends Error {
  readonly code: TransportErrorCode;
  readonly remoteCode: string | undefined;

  constructor(code: TransportErrorCode, message: string, options: TransportErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.name = 'TransportError';
    this.code = code;
    this.remoteCode = options.remoteCode;
  }
}

export { messageOf } from '../base/text/error_causes.ts';
