import type { Operation } from '../../s3db/database.ts';
import type { Reporter } from '../reporter.ts';
import { backUp, recordOf, restore, type CheckedBackup } from './backup.ts';
import type { DatabaseAdmin } from '../../server/database/database_admin.ts';
import { describeStatus } from './status.ts';

export interface EngineStatus {
  readonly healthy: boolean;
  readonly problems: readonly string[];
  /** State of each replica or server, in the engine's own form. */
  readonly databases: readonly object[];
  /** All of it for people. */
  readonly lines: readonly string[];
}

/** The part of `s3d admin db` that works on every metadata engine. Its methods throw DatabaseRefusedError. */
export interface EngineAdmin {
  status(): Promise<EngineStatus>;
  backUp(file: string): Promise<CheckedBackup>;
  /** Records the backup in the metadata, so that the content that it names is kept. */
  noteBackup(backup: CheckedBackup): Promise<void>;
  /** Loads a backup into the empty database, and verifies the number and the digest of its rows there. */
  restore(file: string, reporter: Reporter): Promise<CheckedBackup>;
  /** Changes restored metadata. */
  write(operations: readonly Operation[]): Promise<void>;
}

export function s3dbAdmin(database: DatabaseAdmin): EngineAdmin {
  return {
    status: async () => describeStatus(await database.statuses(), database.readReplicas),
    backUp: (file) => backUp(database.backup(), file),
    // The record releases what was kept for the backup before, so a nearly full database must accept it.
    noteBackup: async (backup) => database.writeEssential(await recordOf(database, backup)),
    restore: (file, reporter) => restore(database, file, reporter),
    write: (operations) => database.writeEssential(operations),
  };
}
