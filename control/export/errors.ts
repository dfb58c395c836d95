/** Thrown when an export or import can't continue. The message is for the operator. */
export class TransferError extends Error {
  override readonly name: string = 'TransferError';
}

/** Thrown for an archive that is truncated or damaged, or that `s3d export` didn't write. */
export class ArchiveError extends TransferError {
  override readonly name = 'ArchiveError';
}

/** Thrown when an export would replace a file, or can't continue from its checkpoint. */
export class OutputRefusedError extends TransferError {
  override readonly name = 'OutputRefusedError';
}
