/** Rules that find what is wrong. `GET /findings` applies them, and so does `s3d admin health`, which also asks earlier gateways. */
import { isLoopback } from '../../base/http/address.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../../base/text/counted.ts';
import { readableSeconds } from '../../base/text/durations.ts';
import { inText, shellQuote } from '../../base/text/shell_quote.ts';
import type { Disk, FailedDisk, Finding, Health, Repair } from './api.ts';
import { diskFaults, diskFaultText, holdsShards, replacedPath, type DiskFault } from './failed_disks.ts';
import { unread } from './verdict.ts';

const severities = ['error', 'warning', 'note'];
const lowDiskBytes = 1024 ** 3;
/** Entries by which a replica may be behind the leader under load. */
const maxLagEntries = 10_000;

/** A gateway doesn't know how the other processes are started, and one of them often has several roles. */
const startHost = 'start s3d on its host as it was started before, by its service or its start script';

/** Deleting an object of a versioned bucket only adds a delete marker. */
const deleteObjects = 'delete objects, in a versioned bucket with their versions';
const contentSpace = `add space, or ${deleteObjects}; their space comes back after [gc] delay, or within about a minute once too few disks have room`;
const databaseSpace =
  'enlarge the disk, or remove other files from it; deleting objects still works, but frees much only if they are stored inline';
const roomToOpen =
  "free space on that disk or enlarge it, but delete none of s3d's files; it is then used again within five minutes";
const tooSmall =
  'take a larger disk; this one is hardly used, but the reserve that s3d keeps leaves no room on it';

const databaseIsSilent = 'the metadata database does not answer';
export const withoutMajority =
  "if half or more of s3d's own databases have lost their disks for good, new disks don't help: stop s3d and run 's3d recover'";

const nodeStatus = 'admin node status';
const dbStatus = 'admin db status';
const recentProblems = 'admin logs -level warn';

/** Sorts the gravest first. */
export function bySeverity(a: Finding, b: Finding): number {
  return severities.indexOf(a.severity) - severities.indexOf(b.severity);
}

/** Returns what is wrong in the view of one gateway. */
export function findingsOf(health: Health): Finding[] {
  const { obstacles = [], write_obstacles: writeObstacles = [], warnings = [] } = health;
  const ofWrites = writeObstacles.filter((text) => !obstacles.includes(text));
  const errors = [
    ...obstacles.map((text) => obstacle('requests fail', text)),
    ...ofWrites.map((text) => obstacle('uploads fail', text)),
  ];
  return [
    ...errors.map((error) => withLastResort(blamingDisks(error, health))),
    ...diskFaults(health.failed_disks ?? []).map((fault) => failedDiskFinding(fault, health)),
    ...refillFindings(health),
    ...databaseFindings(health),
    ...nodeFindings(health),
    ...diskFindings(health),
    ...smallDiskFindings(health),
    ...repairFindings(health),
    ...placementFindings(health),
    ...withoutParityFindings(health),
    ...warnings
      .filter((text) => health.unknown?.includes(text) !== true && !ofWrites.includes(text))
      .map((problem): Finding => ({ severity: 'warning', problem, commands: [] })),
    ...unreadFindings(health),
    ...uncheckedFindings(health),
    ...sleepFindings(health),
    ...(health.notes ?? []).map((problem): Finding => ({ severity: 'note', problem, commands: [] })),
    ...(health.suggestions ?? []).map((one): Finding => ({ severity: 'note', ...one, commands: [] })),
  ];
}

/** Returns whether the store has all its redundancy, whatever else needs attention. */
export function isWhole(details: Omit<Health, 'status'>): boolean {
  const { failed_disks: failed = [], protection, repair } = details;
  if (protection === null || repair?.objects !== 0) return false;
  const health = { ...details, status: 'ok' } as const;
  const gaps = [
    failed,
    withoutParityFindings(health),
    refillFindings(health),
    databaseFindings(health),
    nodeFindings(health),
  ];
  return [...gaps, unreadFindings(health), uncheckedFindings(health), protection?.unverified ?? []].every(
    ({ length }) => length === 0,
  );
}

/** People replace a disk once `health` passes, so it must not while objects of a store's first disk have no second copy. */
function withoutParityFindings({ protection }: Health): Finding[] {
  if (protection?.weaker_code?.codes.some(({ parity }) => parity === 0) !== true) return [];
  const problem = 'objects from the time when the store had one disk may still have no parity';
  const remedy = 'take no disk out until they are recoded';
  return [{ severity: 'warning', problem, remedy, commands: ['admin code status'] }];
}

function sleepFindings({ sleeping_disks: disks = [] }: Health): Finding[] {
  return [...Map.groupBy(disks, (disk) => disk.checked_at)].map(([time, checked]) => ({
    severity: 'note',
    problem: `the disks of ${checked.map(({ name }) => `'${name}'`).join(', ')} sleep, and were last checked at ${time}`,
    remedy: 'they are still mounted, but whether they work shows only when the next request wakes them',
    commands: [],
  }));
}

/** Returns a finding about something that could not be checked. It is a warning, so that all readers take it for not ok. */
export function unknownFinding(problem: string, remedy: string): Finding {
  return { severity: 'warning', unknown: true, problem, remedy, commands: [] };
}

/** Returns what could not be read. Null means unknown in all versions; a field that an earlier one lacks is not judged. */
function unreadFindings(health: Health): Finding[] {
  const { repair, protection, replication = [], obstacles = [] } = health;
  // One cause is enough.
  if (obstacles.some((text) => text.startsWith(databaseIsSilent))) return [];
  const { unknown = repair === null || protection === null ? [unread('the state of repair').unknown] : [] } =
    health;
  const isLagUnknown =
    protection?.at_best.databases !== undefined &&
    replication.length > 0 &&
    replication.every(({ up, lag_entries: lag }) => up && lag === null);
  const lines = [...unknown, ...(isLagUnknown ? ['no database says that it leads'] : [])];
  if (lines.length === 0) return [];
  const remedy = 'the store may only be busy, so ask again; take no disk out until this is known';
  return [{ ...unknownFinding(lines.join('; '), remedy), commands: [recentProblems] }];
}

/** Returns the checks that may still find missing or crowded shards, unless another finding mentions them. */
function uncheckedFindings({ repair, protection, nodes = [] }: Health): Finding[] {
  if (repair?.objects !== 0 || (protection?.nodes_with_losses.length ?? 0) > 0) return [];
  const silent = nodes.filter((node) => holdsShards(node) && node.state === 'up' && node.shards === null);
  const reasons = [
    ...(repair.comparing ?? silent.map(({ id }) => `node ${id}: it did not report on its disk in time`)),
    ...(repair.rebalance.unchecked === true ? ['the places of the shards are being checked'] : []),
  ];
  if (reasons.length === 0) return [];
  const problem = `it is not known yet whether all objects are fully protected (${joinedReasons(reasons)})`;
  return [
    { ...unknownFinding(problem, 'wait, and take no disk out until then'), commands: ['admin heal status'] },
  ];
}

/** Gives a reason once for all its nodes. After a power cut, they all have the same. */
function joinedReasons(reasons: readonly string[]): string {
  const groups = Map.groupBy(reasons, (line) => line.replace(/^node \d+: /, ''));
  return [...groups]
    .flatMap(([why, lines]) => (lines.length === 1 ? lines : `each of ${lines.length} nodes: ${why}`))
    .join('; ');
}

function obstacle(effect: string, text: string): Finding {
  const found = { severity: 'error', problem: `${effect}: ${text}` } as const;
  if (/^(?:the|writes to the) metadata database/.test(text)) {
    const remedy =
      'start the databases that are down, and check the network to them; more than half must run';
    return { ...found, remedy, commands: [dbStatus] };
  }
  // Its text says what to do.
  if (text.startsWith('this site is fenced')) return { ...found, commands: [] };
  if (/shard nodes are up|erasure set/.test(text)) {
    return {
      ...found,
      remedy: 'start the shard nodes that are down, or give them space',
      commands: [nodeStatus],
    };
  }
  if (/^the disks? of .*database.* full$/.test(text))
    return { ...found, remedy: databaseSpace, commands: [dbStatus] };
  return { ...found, commands: [recentProblems] };
}

/** If all that is down has a failed disk, its process runs, and there is nothing to start. */
function blamingDisks(error: Finding, health: Health): Finding {
  const isOfDisks =
    error.remedy?.startsWith('start ') === true &&
    (health.failed_disks?.length ?? 0) > 0 &&
    [...databaseFindings(health), ...nodeFindings(health)].length === 0;
  return isOfDisks ? { ...error, remedy: 'bring the failed disks back' } : error;
}

/** Empty replicas can't elect a leader, so neither new disks nor restarts bring back a database without a majority. */
function withLastResort(error: Finding): Finding {
  return error.problem.includes(databaseIsSilent)
    ? { ...error, remedy: `${error.remedy}; ${withoutMajority}` }
    : error;
}

function failedDiskFinding(fault: DiskFault, health: Health): Finding {
  const [disk] = fault;
  const { repair, failed_disks: all = [] } = health;
  // The operator knows a disk of `s3d server` by the folder on its command line.
  const path = replacedPath(disk, all).replace(/\/\.s3d\.sys(?:\/[^/]+)?$/, '');
  const command = `s3d disk replace ${shellQuote(path)}`;
  // A command in single quotes is completed for this shell, which would be wrong for another host.
  const replace = isLoopback(disk.host) ? inText(command) : `\`${command}\``;
  const remedy =
    disk.state === 'opening'
      ? 'wait; it is used as soon as it has been read'
      : `mount the disk again, and it is used by itself; or mount an empty one, and run ${replace} on ${disk.host}`;
  const commands = [disk.role === 'db' ? dbStatus : nodeStatus];
  const effect =
    disk.role === 'node' && repair !== undefined && repair !== null && isShortOfOneDisk(health)
      ? `${shortageText(repair)}; a new disk gets ${readableBytes(repair.bytes)}, which takes about ${readableSeconds(repair.eta_s)}, and longer under load`
      : undefined;
  const found = { severity: 'warning', problem: diskFaultText(fault), effect, commands } as const;
  // The content of a full disk is sound, so nobody is offered to replace it.
  if (/no space left|quota exceeded/i.test(disk.reason)) return { ...found, remedy: roomToOpen };
  return { ...found, remedy, failed_disk: disk };
}

/** Returns whether one failed disk is the only reason why objects lack shards. Its finding then counts them. */
function isShortOfOneDisk({ repair, failed_disks: failed = [] }: Health): boolean {
  const [reason, ...others] = repair?.reasons ?? [];
  return (
    others.length === 0 &&
    failed.some(({ role, id }) => role === 'node' && reason?.includes(`for node ${id},`) === true)
  );
}

function shortageText({ objects, estimated, comparing, by_spare: [atRisk = 0] }: Repair): string {
  return [
    `${estimated === true ? 'about ' : ''}${counted(objects, 'object or part lacks', 'objects or parts lack')} shards`,
    atRisk === 0 ? '' : `, and ${atRisk} of them can't lose another`,
    comparing === undefined ? '' : '; s3d is still counting',
  ].join('');
}

/** Returns whether the finding about its disk explains why a node or database doesn't answer. Its process runs then. */
function hasFailedDisk(health: Health, user: Pick<FailedDisk, 'role' | 'id'>): boolean {
  return health.failed_disks?.some(({ role, id }) => role === user.role && id === user.id) ?? false;
}

/** Returns what answers again after the loss of its disk, but can't stand in for another failure yet. */
function refillFindings({ protection, repair, replication = [] }: Health): Finding[] {
  if (protection === undefined || protection === null) return [];
  const found = { severity: 'warning', remedy: 'wait, and take no other disk out until then' } as const;
  // A read replica is a learner too, but its absence costs nothing.
  const isVoteMissing =
    (protection.may_fail.databases ?? 0) < (protection.at_best.databases ?? 0) &&
    replication.every(({ up }) => up) &&
    replication.some(({ role }) => role === 'learner');
  // The finding about repair names the nodes too.
  const emptied = (repair?.objects ?? 0) > 0 ? [] : protection.nodes_with_losses;
  return [
    ...emptied.map((id) => ({
      ...found,
      problem: `node ${id} has lost shards, which are being looked for and rebuilt`,
      commands: ['admin heal status'],
    })),
    ...(isVoteMissing
      ? [{ ...found, problem: 'a database is catching up, and does not vote yet', commands: [dbStatus] }]
      : []),
  ];
}

function databaseFindings(health: Health): Finding[] {
  return (health.replication ?? []).flatMap(({ id, up, lag_entries: lag }): Finding[] => {
    if (hasFailedDisk(health, { role: 'db', id })) return [];
    const found = { severity: 'warning', commands: [dbStatus] } as const;
    if (!up) {
      const remedy = `if it runs, it may only be busy, so ask again; otherwise ${startHost}, and stop no other database until it is back`;
      return [{ ...found, problem: `database ${id} does not answer`, remedy }];
    }
    if (lag === null || lag <= maxLagEntries) return [];
    const remedy = 'wait if it was just started; otherwise check its disk and its network';
    return [{ ...found, problem: `database ${id} is ${lag} entries behind the leader`, remedy }];
  });
}

function nodeFindings(health: Health): Finding[] {
  const { nodes = [] } = health;
  return nodes
    .filter(holdsShards)
    .filter(({ id, state }) => state !== 'up' && !hasFailedDisk(health, { role: 'node', id }))
    .map(({ id, host, state }) => ({
      severity: 'warning',
      problem: `node ${id} on ${host} is ${state}`,
      remedy:
        state === 'suspect'
          ? 'it answers late; check its load and its network'
          : `${startHost}; only if its disk is lost for good, run 's3d admin node remove ${id}'`,
      commands: [nodeStatus],
    }));
}

/** Returns whether a disk has little room only because it is small: three quarters of it are free. */
function isSmall({ free_bytes: freeBytes, size_bytes: sizeBytes = Infinity, full }: Disk): boolean {
  return !full && freeBytes !== null && freeBytes < lowDiskBytes && freeBytes >= 0.75 * sizeBytes;
}

function smallDiskFindings({ disks = [] }: Health): Finding[] {
  const names = disks.filter(isSmall).map(({ name }) => `'${name}'`);
  if (names.length === 0) return [];
  const problem = `less than 1 GiB fits on the disk${names.length === 1 ? '' : 's'} of ${names.join(', ')}`;
  const remedy =
    'that is enough for a trial; for real use, take larger disks, because s3d keeps a reserve on each';
  return [{ severity: 'note', problem, remedy, commands: [] }];
}

function diskFindings({ disks = [], nodes = [], replication = [] }: Health): Finding[] {
  return disks
    .filter((disk) => !isSmall(disk))
    .flatMap(({ name, free_bytes: freeBytes, size_bytes: sizeBytes = Infinity, full }): Finding[] => {
      if (freeBytes === null) {
        // In a cluster, this is a node or a database that has its own finding.
        if (nodes.length > 0 || replication.length > 0) return [];
        const remedy = 'check that it is mounted and works';
        return [
          {
            severity: 'warning',
            problem: `the disk of '${name}' does not answer`,
            remedy,
            commands: [recentProblems],
          },
        ];
      }
      if (!full && freeBytes >= lowDiskBytes) return [];
      const problem = `the disk of '${name}' is ${full ? 'full' : 'nearly full'}: ${readableBytes(freeBytes)} are free`;
      const found = { severity: 'warning', problem } as const;
      if (freeBytes >= 0.95 * sizeBytes) return [{ ...found, remedy: tooSmall, commands: [] }];
      if (name.startsWith('db ')) return [{ ...found, remedy: databaseSpace, commands: [dbStatus] }];
      return [{ ...found, remedy: contentSpace, commands: nodes.length > 0 ? [nodeStatus] : [] }];
    });
}

function repairFindings(health: Health): Finding[] {
  const { repair, nodes = [] } = health;
  if (repair === undefined || repair === null) return [];
  const { objects, reasons, rebalance } = repair;
  const findings: Finding[] = [];
  if (objects > 0 && !isShortOfOneDisk(health)) {
    const needs = [
      ...(nodes.some(({ state }) => state === 'down') ? ['are up'] : []),
      ...((rebalance.full_nodes?.length ?? 0) > 0 ? ['have room'] : []),
    ];
    const when = needs.length === 0 ? '' : ` once the nodes ${needs.join(' and ')}`;
    findings.push({
      severity: 'warning',
      problem: `${shortageText(repair)} (${reasons.join('; ')})`,
      remedy: `repair needs about ${repair.eta_s} s${when}; stop no node until then`,
      commands: ['admin heal status'],
    });
  }
  if (rebalance.active) {
    findings.push({
      severity: 'note',
      problem: 'objects are being moved between nodes',
      commands: [nodeStatus],
    });
  }
  return findings;
}

function placementFindings({ repair }: Health): Finding[] {
  const { crowded = 0, full_nodes: full = [] } = repair?.rebalance ?? {};
  const found = { severity: 'warning', commands: [nodeStatus] } as const;
  const findings: Finding[] = [];
  if (crowded > 0) {
    findings.push({
      ...found,
      problem: `${counted(crowded, 'object or part is', 'objects or parts are')} less protected, with too many shards in one host, rack or zone`,
      remedy:
        'the shards move by themselves once the other nodes are up and have room; stop no host until then',
    });
  }
  if (full.length > 0)
    findings.push({ ...found, problem: roomText(full), remedy: `add a node or space, or ${deleteObjects}` });
  return findings;
}

export function roomText(fullNodes: readonly number[]): string {
  return `shards wait for room: ${fullNodes.map((id) => `node ${id}`).join(', ')} ${fullNodes.length === 1 ? 'is' : 'are'} full`;
}
