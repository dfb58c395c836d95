import { boolean, integer, oneOf, optional, text } from './fields.ts';
import { defineRow } from './row.ts';

/** What the gateway that writes the archive on the disks has last said about it. */
export interface DiskArchiveReport {
  /**
   * `waiting`: it may not begin yet. `starting`: it has no base that its log continues. `running`: it can restore all up
   * to `index`. `yielded`: it has stopped for lack of space.
   */
  readonly state: 'waiting' | 'starting' | 'running' | 'yielded';
  /** Why it waits, or what has kept failing for a while. */
  readonly problem?: string | undefined;
  /** ID under which the files are stored, and ID of the database whose log they have. Absent before the first file. */
  readonly history?: string | undefined;
  readonly database?: string | undefined;
  /** Last log entry that can be restored; 0 if there is none. */
  readonly index: number;
  /** The archive has every change that was acknowledged by this time of the leader's wall clock; 0 if it has none. */
  readonly untilMs: number;
  /** Whether nothing has changed since the report before, so that the next one may take a while. */
  readonly isIdle: boolean;
  /** Time of this report by the gateway's wall clock, and how far the archive was behind then. */
  readonly atMs: number;
  readonly lagMs: number;
  /** Size of all files, without parity. */
  readonly bytes: number;
  /** Number of disks that its weakest file can still lose, if that is known. */
  readonly spare?: number | undefined;
}

/** The row is absent while the archive on the disks is off. */
export const diskArchiveRow = defineRow<DiskArchiveReport>({
  key: 'archive:disks',
  kind: 'archive',
  version: 1,
  fields: {
    state: oneOf(['waiting', 'starting', 'running', 'yielded']),
    problem: optional(text),
    history: optional(text),
    database: optional(text),
    index: integer,
    untilMs: integer,
    isIdle: boolean,
    atMs: integer,
    lagMs: integer,
    bytes: integer,
    spare: optional(integer),
  },
});

/** What `s3d admin db archive` has last said about its archive. */
export const externalArchiveRow = defineRow<{ readonly untilMs: number; readonly isContinuous: boolean }>({
  key: 'archive:external',
  kind: 'external archive',
  version: 1,
  fields: { untilMs: integer, isContinuous: boolean },
});
