import type { Registry } from 'prom-client';
import type { MetadataArchive } from '../../admin/cluster/api.ts';
import type {
  AuditView,
  ClusterView,
  FailedDiskView,
  NodeView,
  RepairView,
} from '../../admin/cluster/cluster_view.ts';
import type { ProtectionView } from '../../admin/cluster/protection.ts';
import { freeSpaceOf } from '../../base/files/free_space.ts';
import { readCounter, readGauge, type Sample } from '../metrics/instruments.ts';
import { sharedReading } from '../metrics/reading.ts';

/** Registers the metrics that only the filesystem backend has, and those of its audit. */
export function filesystemMetrics(
  registry: Registry,
  sources: {
    readonly directory: string;
    readonly refusals: () => number;
    readonly audit: () => Promise<AuditView>;
  },
): void {
  const free = sharedReading(() => freeSpaceOf(sources.directory));
  readGauge(registry, {
    name: 's3d_disk_free_bytes',
    help: 'Free space of the disk with base_path',
    read: async () => [[{}, await free()]],
  });
  readCounter(registry, {
    name: 's3d_disk_full_refusals_total',
    help: 'Writes that were refused because the disk was full',
    read: () => [[{}, sources.refusals()]],
  });
  auditMetrics(registry, sharedReading(sources.audit));
}

export interface ClusterSources {
  readonly view: Pick<ClusterView, 'nodes' | 'repair' | 'failedDisks' | 'protection' | 'archives'>;
  readonly skewsMs: () => ReadonlyMap<string, number>;
}

/** Registers metrics about the cluster as this process sees it. They are read when Prometheus requests them. */
export function clusterMetrics(registry: Registry, { view, skewsMs }: ClusterSources): void {
  const nodes = sharedReading(() => view.nodes());
  nodeMetrics(registry, async (samples) => (await nodes())?.flatMap(samples));
  failedDiskMetrics(
    registry,
    sharedReading(async () => view.failedDisks?.() ?? []),
  );
  // Nothing is kept between scrapes, because that would hide a further failure.
  const repair = sharedReading(() => view.repair());
  repairMetrics(registry, repair);
  const protection = sharedReading(async () => view.protection?.());
  protectionMetrics(registry, protection);
  archiveMetrics(registry, async () => (view.archives === undefined ? [] : view.archives()));
  auditMetrics(registry, async () => (await repair())?.audit);
  readGauge(registry, {
    name: 's3d_clock_skew_seconds',
    help: "How far a peer's clock is ahead of this machine's",
    labelNames: ['peer'],
    read: () => [...skewsMs()].map(([peer, skewMs]) => [{ peer }, skewMs / 1000]),
  });
}

function archiveMetrics(registry: Registry, read: NonNullable<ClusterView['archives']>): void {
  const gauge = (name: string, help: string, valueOf: (archive: MetadataArchive) => number | null): void =>
    readGauge(registry, {
      name,
      help,
      labelNames: ['archive'],
      read: async () => (await read())?.map((one): Sample => [{ archive: one.kind }, valueOf(one)]),
    });
  gauge(
    's3d_archive_lag_seconds',
    "How far the metadata's archive is behind: `disks` or `external`",
    (one) => one.lag_s,
  );
  gauge('s3d_archive_current', 'Whether that archive works and keeps up', (one) =>
    Number(one.state === 'current'),
  );
  gauge('s3d_archive_bytes', 'Size of the archive on the disks, without parity', (one) => one.bytes ?? null);
}

const upOfState = { up: 1, suspect: 0.5, down: 0, removed: null };

function nodeMetrics(
  registry: Registry,
  each: (samples: (node: NodeView) => Sample[]) => Promise<Sample[] | undefined>,
): void {
  readGauge(registry, {
    name: 's3d_node_up',
    help: 'Whether a shard node answers: 1 up, 0.5 suspect, 0 down',
    labelNames: ['node'],
    read: () => each(({ id, state }) => [[{ node: id }, upOfState[state]]]),
  });
  readGauge(registry, {
    name: 's3d_node_bytes',
    help: "Bytes of a shard node's disk",
    labelNames: ['node', 'kind'],
    read: () =>
      each(({ id, usedBytes, freeBytes }) => [
        [{ node: id, kind: 'used' }, usedBytes ?? null],
        [{ node: id, kind: 'free' }, freeBytes ?? null],
      ]),
  });
  readGauge(registry, {
    name: 's3d_node_shards',
    help: 'Shards on a shard node',
    labelNames: ['node', 'membership'],
    read: () => each(({ id, membership, shards }) => [[{ node: id, membership }, shards ?? null]]),
  });
}

function failedDiskMetrics(
  registry: Registry,
  failedDisks: () => Promise<readonly FailedDiskView[] | undefined>,
): void {
  readGauge(registry, {
    name: 's3d_disk_failed',
    help: '1 for each directory that is out of service while its process runs; 0 without labels if there is none',
    labelNames: ['disk', 'host', 'path', 'state'],
    read: async () => {
      const disks = await failedDisks();
      if (disks?.length === 0) return [[{}, 0]];
      return disks?.map(({ role, id, host, path, state }) => [
        { disk: `${role}-${id}`, host, path, state },
        1,
      ]);
    },
  });
}

function repairMetrics(registry: Registry, repair: () => Promise<RepairView | undefined>): void {
  readGauge(registry, {
    name: 's3d_repair_objects',
    help: 'Objects that have fewer shards than promised, by how many more each may lose',
    labelNames: ['spare'],
    read: async () => {
      const bySpare = (await repair())?.bySpare;
      if (bySpare === undefined) return undefined;
      // An empty queue shows as 0, which differs from an unknown one.
      return (bySpare.length === 0 ? [0] : bySpare).map((objects, spare) => [{ spare }, objects]);
    },
  });
  const gauge = gaugeOf(registry, repair);
  gauge('s3d_repair_bytes', 'Bytes of shards to be rebuilt', (view) => view.bytes);
  gauge('s3d_repair_eta_seconds', 'Estimated time until all objects are repaired', (view) => view.etaSeconds);
  gauge(
    's3d_crowded_objects',
    'Objects with too many shards in one host, rack or zone',
    (view) => view.rebalance.crowded ?? 0,
  );
  gauge('s3d_rebalance_objects', 'Objects to be moved', (view) => view.rebalance.objectsLeft);
  gauge('s3d_rebalance_bytes', 'Bytes to be moved', (view) => view.rebalance.bytesLeft);
  gauge(
    's3d_rebalance_eta_seconds',
    'Estimated time until all is moved',
    (view) => view.rebalance.etaSeconds,
  );
  gauge(
    's3d_rebalance_moved_objects',
    'Objects moved since the members changed',
    (view) => view.rebalance.movedObjects,
  );
}

function protectionMetrics(registry: Registry, protection: () => Promise<ProtectionView | undefined>): void {
  readGauge(registry, {
    name: 's3d_tolerated_failures',
    help: 'Nodes, hosts, racks, zones or databases that may fail now, with reads or writes going on; -1 if too many may have failed',
    labelNames: ['kind', 'operation'],
    read: async () => {
      const view = await protection();
      if (view === undefined) return undefined;
      return Object.entries({ read: view.reads, write: view.writes }).flatMap(([operation, figures]) =>
        Object.entries<number>({ ...figures }).map(([kind, figure]): Sample => [{ kind, operation }, figure]),
      );
    },
  });
  const gauge = gaugeOf(registry, protection);
  gauge(
    's3d_less_protected_objects',
    'Objects that lack shards or are crowded',
    (view) => view.lessProtected,
  );
  readGauge(registry, {
    name: 's3d_protection_verified',
    help: '0 while a pass or comparison that may find less protected objects has not completed',
    read: async () => [[{}, (await protection())?.unverified.length === 0 ? 1 : 0]],
  });
}

function auditMetrics(registry: Registry, audit: () => Promise<AuditView | undefined>): void {
  const gauge = gaugeOf(registry, audit);
  gauge('s3d_audit_orphans', 'Orphans that the last audit found', ({ orphans }) => orphans);
  gauge(
    's3d_audit_halted',
    '1 while no orphan is deleted: after a restore, or when there are too many',
    ({ halted, awaitingApproval }) => (halted || awaitingApproval.length > 0 ? 1 : 0),
  );
}

/** Returns a function that registers gauges for the figures of one reading. They are absent while it is unknown. */
function gaugeOf<T>(
  registry: Registry,
  reading: () => Promise<T | undefined>,
): (name: string, help: string, figure: (view: T) => number) => void {
  return (name, help, figure) =>
    readGauge(registry, {
      name,
      help,
      read: async () => {
        const view = await reading();
        return view === undefined ? undefined : [[{}, figure(view)]];
      },
    });
}
