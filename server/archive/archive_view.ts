import { relative, resolve } from 'node:path';
import type { MetadataArchive, Suggestion } from '../../admin/cluster/api.ts';
import { archiveLine } from '../../admin/cluster/archive_lines.ts';
import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import {
  diskArchiveRow,
  externalArchiveRow,
  type DiskArchiveReport,
} from '../../backend/state/archive_rows.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { Config } from '../config/config.ts';
import { usesPostgres } from '../config/postgres.ts';
import type { Settings } from '../config/settings.ts';
import { sharedReading } from '../metrics/reading.ts';

/** Lag from which an archive counts as behind. An external one may read the log only once a minute. */
const behindMs = { disks: 15_000, external: 120_000 };

/** Time after which an archive without its first copy counts as behind. */
const firstCopyMs = 60_000;
const unreported = { state: 'starting', index: 0, untilMs: 0, lagMs: 0, bytes: 0, isIdle: false } as const;

interface ArchiveView {
  readonly archives: () => Promise<readonly MetadataArchive[] | undefined>;
  readonly warnings: () => Promise<readonly Problem[]>;
  readonly suggestions: () => Promise<readonly Suggestion[]>;
}

const turnOn = "run 's3d admin config set archive.disks=true'";
const remedies = {
  yielded: 'add a disk or delete objects, and it goes on by itself',
  disks: "see 's3d admin logs -level warn', and make backups until it is current",
  external: "start 's3d admin db archive', or run 's3d admin db archive -forget' if it has ended for good",
};

/** Returns what any gateway says about the archives, from the rows in which their archivers report. */
export function viewArchives(sources: {
  readonly state: GlobalState;
  readonly settings: Pick<Settings, 'current' | 'onChange'>;
  readonly clock: () => number;
  /** Returns since when the archiver doesn't report because the disks sleep; undefined if it does. */
  readonly pausedMs?: () => number | undefined;
}): ArchiveView {
  const { state, settings, clock } = sources;
  if (usesPostgres(settings.current)) return postgresView;
  let onSinceMs: number | undefined;
  const follow = ({ archive }: Config): void =>
    void (onSinceMs = archive.disks ? (onSinceMs ?? clock()) : undefined);
  follow(settings.current);
  settings.onChange(follow);
  const read = async (): Promise<{ archives: MetadataArchive[]; warnings: string[] }> => {
    const pausedMs = sources.pausedMs?.();
    const [report, external] = await Promise.all([
      diskArchiveRow.read(state),
      externalArchiveRow.read(state),
    ]);
    const archives: MetadataArchive[] = [];
    const warnings: string[] = [];
    if (report !== undefined || onSinceMs !== undefined) {
      const last = report ?? { ...unreported, atMs: onSinceMs ?? 0 };
      const archive = describeReport(last, pausedMs === undefined ? clock() : Math.max(pausedMs, last.atMs));
      archives.push(archive);
      // Anybody may read warnings, and the reason may name hosts.
      const line = archiveLine({ ...archive, reason: undefined });
      if (archive.state === 'yielded') warnings.push(`${line}; ${remedies.yielded}`);
      else if (archive.state !== 'current' && archive.state !== 'starting')
        warnings.push(`${line}; ${remedies.disks}`);
    }
    if (external !== undefined) {
      const lagMs = Math.max(0, clock() - external.untilMs);
      const isBehind = lagMs > behindMs.external;
      const archive = {
        kind: 'external',
        state: isBehind ? 'behind' : 'current',
        lag_s: lagMs / 1000,
      } as const;
      archives.push(archive);
      if (isBehind && external.isContinuous) warnings.push(`${archiveLine(archive)}; ${remedies.external}`);
    }
    return { archives, warnings };
  };
  const patient = sharedReading(read);
  const quick = sharedReading(read, { keepMs: () => 1000, waitMs: 500 });
  return {
    archives: async () => (await patient())?.archives,
    warnings: async () => (await quick())?.warnings ?? [unread('the state of the archive')],
    suggestions: async () => {
      if (isInOneFolder(settings.current)) return [];
      if ((await patient())?.archives.some(({ kind }) => kind === 'disks') !== false) return [];
      const problem =
        'the metadata has no archive on the disks, so without its replicas only a backup brings the objects back';
      return [{ problem, remedy: turnOn }];
    },
  };
}

const postgresView: ArchiveView = {
  archives: async () => [],
  warnings: async () => [],
  suggestions: async () => [
    {
      problem: 'the metadata is in PostgreSQL, so s3d keeps no archive of it on the disks',
      remedy: "protect it by PostgreSQL's own standbys and WAL archive; without it, no object can be read",
    },
  ],
};

/** Such a store loses its shards together with its metadata. */
function isInOneFolder({ nodes, db, base_path: basePath }: Config): boolean {
  const isLocal = ({ host, path }: Pick<Config['nodes'][number], 'host' | 'path'>): boolean =>
    host === db[0]?.host && !relative(basePath, resolve(basePath, path)).startsWith('..');
  return db.length > 0 && [...nodes, ...db].every(isLocal);
}

function describeReport(report: DiskArchiveReport, nowMs: number): MetadataArchive {
  const ageMs = Math.abs(nowMs - report.atMs);
  // An idle archiver reports rarely, but one that falls behind reports at once.
  const isSilent = ageMs > behindMs.disks;
  const lagMs = report.lagMs + (isSilent || !report.isIdle ? ageMs : 0);
  const known = {
    kind: 'disks',
    lag_s: report.untilMs === 0 ? null : lagMs / 1000,
    reason: isSilent
      ? "no gateway writes it; if it is meant to be off, run 's3d admin config set archive.disks=false'"
      : report.problem,
    bytes: report.bytes,
    spare: report.spare,
  } as const;
  if (isSilent) return { ...known, state: 'behind' };
  if (report.state === 'waiting' || report.state === 'yielded') return { ...known, state: report.state };
  if (report.problem !== undefined) return { ...known, state: 'failing' };
  if (report.state === 'starting') return { ...known, state: lagMs > firstCopyMs ? 'behind' : 'starting' };
  return { ...known, state: lagMs > behindMs.disks ? 'behind' : 'current' };
}
