/** Error codes. They are stable: callers and other nodes may depend on them. */
export type WalErrorCode =
  | 'log_closed'
  | 'log_failed'
  | 'log_full'
  | 'log_busy'
  | 'log_damaged'
  | 'record_invalid'
  | 'record_damaged'
  | 'segment_not_found'
  | 'segment_active';

/** Base class of the errors that `wal/` throws on purpose; failed assertions and system calls throw other errors. */
export class WalError extends Error {
  readonly code: WalErrorCode;

  constructor(code: WalErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = new.target.name;
    this.code = code;
  }
}

export class LogClosedError extends WalError {
  constructor() {
    super('log_closed', 'the log is closed');
  }
}

/**
 * Thrown after a failed write or fsync: the contents of the disk are unknown until the log is opened again. `cause` is
 * the system's error.
 */
export class LogFailedError extends WalError {
  constructor(message: string, options?: ErrorOptions) {
    super('log_failed', message, options);
  }
}

/** Thrown when a call to the disk doesn't return. The log has failed then. */
export class DiskStalledError extends LogFailedError {
  constructor(timeoutMs: number) {
    super(`the disk stalled for ${timeoutMs} ms`);
  }
}

/**
 * Thrown when the disk is full, or has less free space than the log's reserve. Nothing was appended; later appends may
 * succeed.
 */
export class LogFullError extends WalError {
  constructor(message: string, options?: ErrorOptions) {
    super('log_full', message, options);
  }
}

/** Thrown when too many appends or reads are waiting. */
export class LogBusyError extends WalError {
  constructor(waiting: number, calls: 'appends' | 'reads' = 'appends') {
    super('log_busy', `${waiting} ${calls} are waiting already`);
  }
}

/** Thrown when the directory cannot be opened as a log: its ID is lost, or it contains files of another log. */
export class LogDamagedError extends WalError {
  constructor(message: string, options?: ErrorOptions) {
    super('log_damaged', message, options);
  }
}

/** Thrown when an argument exceeds a limit of the format. */
export class RecordInvalidError extends WalError {
  constructor(message: string) {
    super('record_invalid', message);
  }
}

/** Thrown when the bytes at a position are not the record that was written there. */
export class RecordDamagedError extends WalError {
  readonly segment: number;
  readonly offset: number;

  constructor(
    place: { readonly segment: number; readonly offset: number },
    reason: string,
    options?: ErrorOptions,
  ) {
    super('record_damaged', `segment ${place.segment}, offset ${place.offset}: ${reason}`, options);
    this.segment = place.segment;
    this.offset = place.offset;
  }
}

export class SegmentNotFoundError extends WalError {
  readonly segment: number;

  constructor(segment: number) {
    super('segment_not_found', `there is no segment ${segment}`);
    this.segment = segment;
  }
}

/** Thrown when a caller tries to delete the active segment. */
export class SegmentActiveError extends WalError {
  constructor(segment: number) {
    super('segment_active', `segment ${segment} is the active one; roll first`);
  }
}
