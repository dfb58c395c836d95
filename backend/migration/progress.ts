/** How far a migration is. These numbers decide only when a bucket is copied, never what is copied. */
import type { Amount, MigrationRow } from './rows.ts';

/** The requests for one version take about as long as the transfer of this many bytes. */
const bytesPerVersion = 256 * 1024;
/** Older work counts less, so that the estimate follows a new bandwidth limit. */
const paceWindowMs = 600_000;

export const nothing: Amount = { versions: 0, bytes: 0 };

export interface Progress extends Amount {
  /** Undefined until the source has been counted. */
  readonly total: Amount | undefined;
  /** Time that the copying needs if no other bucket takes turns with it. Undefined unless it advances. */
  readonly leftMs: number | undefined;
  /** Recent rate of the copying during this bucket's turns. Undefined unless it has begun, and advances. */
  readonly bytesPerSecond: number | undefined;
}

export function plus({ versions, bytes }: Amount, more: readonly { readonly sizeBytes: number }[]): Amount {
  return {
    versions: versions + more.length,
    bytes: more.reduce((sum, { sizeBytes }) => sum + sizeBytes, bytes),
  };
}

export function isCounted({ listed }: MigrationRow): boolean {
  return listed !== undefined && listed.cursor === undefined;
}

/** Returns whether the copying has stored anything. */
export function hasBegun(row: MigrationRow): boolean {
  return arrivedOf(row).versions > 0;
}

/** @param paceOfRemote stands in for the pace of a bucket that waits for its first turn */
export function progressOf(row: MigrationRow, paceOfRemote?: MigrationRow['pace']): Progress {
  const { listed = nothing } = row;
  const done = arrivedOf(row);
  const advances =
    row.phase === 'copy' && row.step === 'versions' && !row.isPaused && row.error === undefined;
  const own = measuredPace(row);
  // The pace doesn't tell bytes from versions, so they are taken to be mixed as in what has arrived.
  const bytesPerSecond =
    advances && own !== undefined && workOf(done) > 0
      ? ((own.work * 1000) / own.ms) * (done.bytes / workOf(done))
      : undefined;
  if (!isCounted(row)) return { ...done, total: undefined, leftMs: undefined, bytesPerSecond };
  // Late and unlisted versions were not counted.
  const total = {
    versions: Math.max(listed.versions, done.versions),
    bytes: Math.max(listed.bytes, done.bytes),
  };
  const pace = advances ? (own ?? paceOfRemote) : undefined;
  return {
    ...done,
    total,
    leftMs: pace && ((workOf(total) - workOf(done)) * pace.ms) / pace.work,
    bytesPerSecond,
  };
}

/** Returns the joint pace of the migrations from each remote that has one. */
export function pacesOfRemotes(rows: readonly MigrationRow[]): Map<string, MigrationRow['pace']> {
  const measured = rows.filter((row) => measuredPace(row) !== undefined);
  const paces = new Map<string, MigrationRow['pace']>();
  for (const [remote, all] of Map.groupBy(measured, (row) => row.remote)) {
    // A verification adds time to a pace, but no work.
    const copying = all.filter(({ phase }) => phase === 'copy');
    const joint = { work: 0, ms: 0 };
    for (const { pace } of copying.length > 0 ? copying : all) {
      joint.work += pace?.work ?? 0;
      joint.ms += pace?.ms ?? 0;
    }
    paces.set(remote, joint);
  }
  return paces;
}

function measuredPace({ pace }: MigrationRow): MigrationRow['pace'] {
  return pace !== undefined && pace.work > 0 && pace.ms > 0 ? pace : undefined;
}

/** Returns the pace after a change of the row that took `ms`. */
export function paceAfter(before: MigrationRow, after: MigrationRow, ms: number): MigrationRow['pace'] {
  const { pace = { work: 0, ms: 0 } } = before;
  const weight = paceWindowMs / (paceWindowMs + ms);
  const work = Math.max(0, workOf(arrivedOf(after)) - workOf(arrivedOf(before)));
  return { work: pace.work * weight + work, ms: pace.ms * weight + ms };
}

function arrivedOf({ versions, bytes, ahead = nothing, swept = nothing }: MigrationRow): Amount {
  // A pass counts again what a sweep has copied, but it never sees what was freed.
  return {
    versions: Math.max(versions + ahead.versions, swept.versions),
    bytes: Math.max(bytes + ahead.bytes, swept.bytes),
  };
}

function workOf({ versions, bytes }: Amount): number {
  return bytes + versions * bytesPerVersion;
}
