/** Thrown when files of a Level database are not as LevelDB wrote them. Then none of its data can be trusted. */
export class LevelDamagedError extends Error {
  override readonly name = 'LevelDamagedError';
}

/** A file is missing or too short, as in a copy that was made while the database was in use. */
export class LevelIncompleteError extends LevelDamagedError {}
