import { messageOf } from '../../base/text/error_causes.ts';
import { sleep } from '../../base/time/clock.ts';
import { isoTime } from '../../base/time/iso_time.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import type { FindingList, Health, NodeList } from './api.ts';
import { archiveLine } from './archive_lines.ts';
import { diskNameOf } from './capacity.ts';
import type { ClusterView, DatabaseView, DirectoryView } from './cluster_view.ts';
import { describeDisk, describeFailedDisk, describeNode, describeRepair } from './descriptions.ts';
import { disksMayFail, diskToleranceLines } from './disk_tolerance.ts';
import { bySeverity, findingsOf, isWhole } from './findings.ts';
import { describeProtection, protectionLines } from './protection.ts';
import { describeSets } from './ring_view.ts';
import { summaryOf } from './summary.ts';
import { unread, verdictOf, type Problem } from './verdict.ts';

/** Time after which a source counts as unknown. A silent replica takes up to three seconds. */
const readMs = 4000;
const warningRetries = { count: 5, pauseMs: 200, withinMs: 1500 };

export interface Examination {
  readonly health: Health;
  readonly directories: readonly DirectoryView[];
}

/** Reads all sources of the verdict. Each one that fails or is late is named in `unknown`, so the verdict isn't good then. */
export async function examine(view: ClusterView): Promise<Examination> {
  // Reading the members first would double the wait for a database that is away.
  const first = await examineOnce(view, view.wasOutdated?.());
  return first.wasOutdated ? examineOnce(view) : first;
}

async function examineOnce(
  view: ClusterView,
  outdated?: Promise<boolean>,
): Promise<Examination & { readonly wasOutdated: boolean }> {
  const unknown = new Set<string>();
  const read = async <T>(
    what: string,
    reading: Promise<T | undefined> | undefined,
  ): Promise<T | undefined> => {
    // The backend has no such source.
    if (reading === undefined) return undefined;
    try {
      const value = await withTimeout(reading, { ms: readMs, late: () => undefined });
      if (value === undefined) unknown.add(unread(what).unknown);
      return value;
    } catch (error) {
      unknown.add(`${what} could not be read: ${messageOf(error)}`);
      return undefined;
    }
  };
  const [
    obstacles,
    ofWrites,
    problems = [],
    disks = [],
    databases = [],
    nodes = [],
    repair,
    protection,
    failed = [],
    notes,
    directories = [],
    policies = [],
    recoveryFiles,
    suggestions = [],
    archives,
    changes = [],
    wasOutdated = false,
  ] = await Promise.all([
    read('the readiness for requests', view.obstacles()),
    read('the readiness for uploads', view.writeObstacles()),
    read('the warnings', patientWarnings(view)),
    read('the free space of the disks', view.disks()),
    read('the state of the databases', view.databases()),
    read('the state of the nodes', view.nodes()),
    read('the state of repair', view.repair()),
    read('the state of repair', view.protection?.()),
    read('the list of failed disks', view.failedDisks?.()),
    read('the layout', view.notes?.()),
    read('the paths of the disks', view.directories?.()),
    read('the policies', view.policies?.()),
    read('the state of the recovery files', view.recoveryFiles?.()),
    read('the suggestions', view.suggestions?.()),
    read('the state of the archive', view.archives?.()),
    read('the changes under way', view.changes?.()),
    read('the members', outdated),
  ]);
  for (const one of [...(ofWrites ?? []), ...problems]) if (typeof one !== 'string') unknown.add(one.unknown);
  const isReady = obstacles?.length === 0;
  const isFailing = obstacles !== undefined && !isReady;
  // Clients before 0.9.0 ignore `unknown`, and would say that nothing is wrong.
  const warnings = isFailing ? [] : [...known(problems), ...changes, ...unknown];
  const sizes = new Map(directories.map((one) => [diskNameOf(one), one.sizeBytes]));
  const checkedAt = isoTime(view.checkedBeforeSleepMs?.());
  const found: Health = {
    status: isReady ? 'ok' : 'unavailable',
    obstacles: isReady ? undefined : (obstacles ?? []),
    warnings: warnings.length > 0 ? warnings : undefined,
    writable: isReady && ofWrites?.length === 0,
    dialect: view.dialect?.(),
    write_obstacles: [...(obstacles ?? []), ...known(ofWrites ?? [])],
    disks: disks.map((disk) => ({ ...describeDisk(disk), size_bytes: sizes.get(disk.name) })),
    replication: describeLags(databases),
    nodes: nodes.map(describeNode),
    repair: repair === undefined ? null : describeRepair(repair),
    failed_disks: view.failedDisks && failed.map(describeFailedDisk),
    sleeping_disks: checkedAt === undefined ? undefined : describeSleep(directories, checkedAt),
    protection: view.protection && (protection === undefined ? null : describeProtection(protection)),
    notes: policies.length === 0 ? notes : [...(notes ?? []), ...policies],
    archives,
    recovery_files: recoveryFiles,
    suggestions: suggestions.length === 0 ? undefined : suggestions,
    unknown: unknown.size === 0 ? undefined : [...unknown].sort(),
  };
  const health = {
    ...found,
    verdict: verdictOf(findingsOf(found)),
    summary: summaryOf(found, directories),
    disks_may_fail: disksMayFail(found, directories),
  };
  return { health, directories, wasOutdated };
}

/** Returns the answer to `GET /findings`. */
export async function describeFindings(view: ClusterView): Promise<FindingList> {
  const { health, directories } = await examine(view);
  return {
    verdict: health.verdict,
    summary: health.summary,
    disks_may_fail: health.disks_may_fail,
    findings: findingsOf(health).sort(bySeverity),
    whole: health.status === 'ok' && isWhole(health),
    archives: health.archives?.map(archiveLine),
    may_fail: [...diskToleranceLines(health, directories), ...protectionLines(health.protection)],
  };
}

/** Returns the answer to `GET /nodes`. It fails without the nodes, because an empty list would mean that there are none. */
export async function describeNodes(view: ClusterView): Promise<NodeList> {
  const [nodes, { health }] = await Promise.all([view.nodes(), examine(view)]);
  const { repair = null, failed_disks, protection, notes, summary } = health;
  return {
    nodes: nodes.map(describeNode),
    repair,
    ...describeSets(view.sets?.()),
    failed_disks,
    protection,
    notes,
    summary,
  };
}

/** The sources of warnings give up early for the sake of readiness probes, but keep a late result for the next call. */
async function patientWarnings(view: ClusterView): Promise<readonly Problem[]> {
  const endMs = performance.now() + warningRetries.withinMs;
  for (let left = warningRetries.count; ; left -= 1) {
    const problems = (await view.warnings?.()) ?? [];
    if (known(problems).length === problems.length || left === 0 || performance.now() > endMs)
      return problems;
    await sleep(warningRetries.pauseMs);
  }
}

function known(problems: readonly Problem[]): string[] {
  return problems.filter((problem) => typeof problem === 'string');
}

/** s3d never checks the directories that buckets serve by a write. */
function describeSleep(directories: readonly DirectoryView[], checkedAt: string): Health['sleeping_disks'] {
  return directories
    .filter(({ role }) => role !== 'bucket')
    .map((one) => ({ name: diskNameOf(one), path: one.path, checked_at: checkedAt }));
}

function describeLags(databases: readonly DatabaseView[]): Health['replication'] {
  const leader = databases.find(({ role }) => role === 'leader')?.progress;
  return databases.map(({ id, role, up, progress }) => ({
    id,
    role,
    up,
    lag_entries:
      leader === undefined || progress === undefined
        ? null
        : Math.max(0, leader.commitIndex - progress.appliedIndex),
  }));
}
