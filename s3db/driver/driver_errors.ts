/**
 * Thrown when this replica does not lead, or lost leadership before it accepted the proposal. The proposal will never
 * be applied.
 */
export class NotLeaderError extends Error {
  override readonly name = 'NotLeaderError';
}

/**
 * Thrown when leadership was lost while the proposal was under way. It may still be applied: retry with the same
 * request ID.
 */
export class LeadershipLostError extends Error {
  override readonly name = 'LeadershipLostError';
}

/** Thrown when no leader answered a read barrier. Try again. */
export class NoReadIndexError extends Error {
  override readonly name = 'NoReadIndexError';
}

/** Thrown when the replica's log or state has failed. It serves nothing any more, and must be closed. */
export class ReplicaFailedError extends Error {
  override readonly name = 'ReplicaFailedError';
}

/** Thrown when a directory cannot be used for the requested operation. */
export class UsageOfDirectoryError extends Error {
  override readonly name = 'UsageOfDirectoryError';
}
