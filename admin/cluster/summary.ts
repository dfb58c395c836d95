import { counted } from '../../base/text/counted.ts';
import type { Health, MayFailAnswer } from './api.ts';
import type { DirectoryView } from './cluster_view.ts';
import { diskTolerance, hasSpareReplicas, hasUnmeasuredDisks } from './disk_tolerance.ts';
import { holdsShards } from './failed_disks.ts';

/** Returns a line such as "3 of 4 disks online. Reads and writes work. No further disk may fail." */
export function summaryOf(health: Health, directories: readonly DirectoryView[] = []): string {
  const { nodes = [], replication = [], failed_disks: failed = [] } = health;
  const disks = nodes.filter(holdsShards);
  if (disks.length === 0) return service(health);
  const online = disks.filter(
    ({ id, state }) => state === 'up' && !failed.some((one) => one.role === 'node' && one.id === id),
  ).length;
  const replicas = replication.filter(({ up }) => up).length;
  // Otherwise the line would not show why less may fail.
  const databases =
    online === disks.length && replicas < replication.length
      ? ` and ${replicas} of ${counted(replication.length, 'database')}`
      : '';
  return [
    `${online} of ${counted(disks.length, 'disk')}${databases} online.`,
    service(health),
    ...(online === disks.length && (health.repair?.objects ?? 0) > 0
      ? ['Shards are missing, so take no disk out.']
      : tolerance(health, { directories, further: online < disks.length ? 'further ' : '' })),
  ].join(' ');
}

function service({
  status,
  obstacles = [],
  writable,
  write_obstacles: ofWrites = [],
  protection,
}: Health): string {
  if (status !== 'ok') return obstacles.length > 0 ? 'Requests fail.' : 'Whether requests work is unknown.';
  const isReadable = (protection?.may_fail.nodes ?? 0) >= 0;
  const reads = isReadable ? 'Reads work.' : 'Some objects may be unreadable.';
  if (ofWrites.length > 0) return `${reads} Writes fail.`;
  if (writable !== true) return `${reads} Whether writes work is unknown.`;
  if ((protection?.may_fail_for_writes.nodes ?? 0) < 0) return `${reads} Some writes may fail.`;
  return isReadable ? 'Reads and writes work.' : `${reads} Writes work.`;
}

function tolerance(
  health: Health,
  { directories, further }: { readonly directories: readonly DirectoryView[]; readonly further: string },
): string[] {
  const { protection, repair, unknown } = health;
  // Early versions don't say what may fail.
  if (protection === undefined) return [];
  const notKnown = [`Whether a ${further}disk may fail is not known yet.`];
  if ((health.obstacles?.length ?? 0) > 0) return [`No ${further}disk may fail.`];
  if (protection === null) return notKnown;
  const { may_fail: reads, may_fail_for_writes: writes } = protection;
  const disks = diskTolerance(health, directories);
  if (reads.nodes <= 0 || reads.databases === 0 || disks?.reads === 0)
    return [`No ${further}disk may fail${disks?.reason ?? ''}.`];
  if (unknown !== undefined || repair === null || repair?.comparing !== undefined) return notKnown;
  if (health.replication !== undefined && !hasSpareReplicas(health)) return notKnown;
  if (hasUnmeasuredDisks(health, directories)) return notKnown;
  // Without the disks of all members, it is unknown which of them fail together.
  const alternatives = (figures: MayFailAnswer, diskCount: number | undefined): string => {
    const { nodes: node, databases: database, hosts: host, racks: rack, zones: zone } = figures;
    const kinds = {
      ...(diskCount === undefined ? { node, database } : { disk: diskCount }),
      host,
      rack,
      zone,
    };
    return Object.entries<number | undefined>(kinds)
      .flatMap(([kind, count = 0]) => (count > 0 ? [counted(count, further + kind)] : []))
      .join(' or ');
  };
  const [ofReads, ofWrites] = [alternatives(reads, disks?.reads), alternatives(writes, disks?.writes)];
  const needsMore =
    (disks === undefined ? writes.nodes < reads.nodes : disks.writes < disks.reads) ||
    (['hosts', 'racks', 'zones'] as const).some((kind) => (writes[kind] ?? 0) < (reads[kind] ?? 0));
  if (!needsMore || writes.nodes < 0) return [`${ofReads} may fail.`];
  const limit = ofWrites === '' ? 'that can stop writes' : `writes can do without only ${ofWrites}`;
  return [`${ofReads} may fail, but ${limit}.`];
}
