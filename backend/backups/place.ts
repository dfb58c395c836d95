/** One backup at a place. */
export interface BackupName {
  readonly name: string;
  /** Set in a bucket with versions, where only the deletion of a version frees space. */
  readonly versionId?: string | undefined;
}

/** A folder or a bucket that takes scheduled backups. */
export interface BackupPlace {
  /** Differs for each folder, and for each endpoint, bucket and prefix. */
  readonly location: string;
  /** Stores a backup under a new name, which appears only when all of it is durable. */
  write(name: string, pieces: AsyncIterable<Uint8Array>): Promise<BackupName>;
  read(backup: BackupName): AsyncIterable<Uint8Array>;
  /** Returns false if this host doesn't see the backup. */
  remove(backup: BackupName): Promise<boolean>;
  /** Removes what an interrupted `write` has left, but never a complete backup. */
  removeParts(name: string): Promise<void>;
}
