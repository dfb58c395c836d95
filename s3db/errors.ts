/** Thrown when a condition of a batch did not hold. Nothing was applied. */
export class ConditionFailedError extends Error {
  override readonly name = 'ConditionFailedError';
  /** Index in `Batch.conditions`. */
  readonly condition: number;
  constructor(condition: number) {
    super(`condition ${condition} of the batch does not hold`);
    this.condition = condition;
  }
}

/**
 * Thrown when the request was not executed: there was no leader or no replica within the deadline, or the service is
 * overloaded.
 */
export class UnavailableError extends Error {
  override readonly name: string = 'UnavailableError';
}

/** Thrown when the leader's disk has less free space than its reserve. Nothing was applied; deletes still work. */
export class StorageFullError extends UnavailableError {
  override readonly name: string = 'StorageFullError';
}

/** Thrown when the metadata is outdated, or may be. Nothing was applied. The message is meant for clients too. */
export class OldStateError extends UnavailableError {
  override readonly name: string = 'OldStateError';
}

/** Thrown when a write was sent but not answered: it may have been applied, or may still be. */
export class UnknownOutcomeError extends Error {
  override readonly name = 'UnknownOutcomeError';
}

/** Thrown for an invalid request (a limit, a table name, a key). Sending it again does not help. */
export class InvalidRequestError extends Error {
  override readonly name = 'InvalidRequestError';
}
