/** MinIO's names and labels for s3d's figures. Its three generations of addresses each have their own. */
import type { Drive } from '../operations/drives.ts';
import type { OwnSample, StoreFigures } from './figures.ts';

export type Generation = 'v1' | 'v2' | 'v3';
/** Last part of an address of the second generation. */
export type Page = 'cluster' | 'node' | 'bucket' | 'resource';
export type Sample = readonly [labels: Readonly<Record<string, string>>, value: number | undefined];

export interface Sources {
  readonly generation: Generation;
  readonly store: () => Promise<StoreFigures>;
  readonly own: (name: string) => Promise<readonly OwnSample[]>;
  /** Name of this machine among the hosts of drives. */
  readonly host: string;
}

export interface MinioMetric extends Readonly<Partial<Record<Generation, string>>> {
  readonly pages: readonly Page[];
  readonly type: 'counter' | 'gauge';
  readonly help: string;
  readonly read: (sources: Sources) => Promise<readonly Sample[]>;
}

type Names = Pick<MinioMetric, Generation>;

/** A gauge of the whole store. */
function ofStore(
  names: Names & { readonly help: string; readonly pages?: readonly Page[] },
  value: (store: StoreFigures) => number | undefined,
): MinioMetric {
  return {
    pages: ['cluster'],
    type: 'gauge',
    ...names,
    read: async ({ store }) => [[{}, value(await store())]],
  };
}

const isOnline = ({ state }: Drive): boolean => state === 'ok';
const hostsOf = (drives: readonly Drive[]): number => new Set(drives.map(({ host }) => host)).size;

const capacities = (
  [
    ['raw_total', 'raw_bytes', 'raw_total', 'Size of the disks that answer'],
    ['raw_free', 'raw_free_bytes', 'raw_free_total', 'Free space of the disks that answer'],
    ['usable_total', 'usable_bytes', 'usable_total', 'Size of the disks that answer, without parity'],
    [
      'usable_free',
      'usable_free_bytes',
      'usable_free_total',
      'Free space of the disks that answer, without parity',
    ],
  ] as const
).map(([name, field, oldest, help]) =>
  ofStore(
    {
      v1: `minio_capacity_${oldest}`,
      v2: `minio_cluster_capacity_${name}_bytes`,
      v3: `minio_cluster_health_capacity_${name}_bytes`,
      help,
    },
    ({ capacity }) => capacity?.[field],
  ),
);

const store = [
  ...capacities,
  ofStore(
    {
      v1: 'minio_drives_total',
      v2: 'minio_cluster_drive_total',
      v3: 'minio_cluster_health_drives_count',
      help: 'Disks with content',
    },
    ({ drives }) => drives?.length,
  ),
  ofStore(
    {
      v2: 'minio_cluster_drive_online_total',
      v3: 'minio_cluster_health_drives_online_count',
      help: 'Disks that are known to work',
    },
    ({ drives }) => drives?.filter(isOnline).length,
  ),
  ofStore(
    {
      v1: 'minio_disks_offline',
      v2: 'minio_cluster_drive_offline_total',
      v3: 'minio_cluster_health_drives_offline_count',
      help: 'Disks that are not known to work',
    },
    ({ drives }) => drives?.filter((drive) => !isOnline(drive)).length,
  ),
  ofStore(
    {
      v1: 'minio_nodes_online',
      v2: 'minio_cluster_nodes_online_total',
      v3: 'minio_cluster_health_nodes_online_count',
      pages: ['cluster', 'node'],
      help: 'Hosts with a disk that works',
    },
    ({ drives }) => drives && hostsOf(drives.filter(isOnline)),
  ),
  ofStore(
    {
      v1: 'minio_nodes_offline',
      v2: 'minio_cluster_nodes_offline_total',
      v3: 'minio_cluster_health_nodes_offline_count',
      pages: ['cluster', 'node'],
      help: 'Hosts without a disk that works',
    },
    ({ drives }) => drives && hostsOf(drives) - hostsOf(drives.filter(isOnline)),
  ),
  ofStore(
    {
      v2: 'minio_cluster_health_status',
      v3: 'minio_cluster_erasure_set_overall_health',
      help: '1 if objects can be read and stored, otherwise 0',
    },
    ({ isWritable }) => (isWritable === undefined ? undefined : Number(isWritable)),
  ),
  ofStore(
    {
      v2: 'minio_node_storage_class_standard_parity',
      v3: 'minio_cluster_config_standard_parity',
      pages: ['node'],
      help: 'Parity shards of new objects',
    },
    ({ parity }) => parity,
  ),
  ofStore(
    { v2: 'minio_cluster_bucket_total', v3: 'minio_cluster_usage_objects_buckets_count', help: 'Buckets' },
    ({ usage }) => usage?.bucketsCount,
  ),
  ofStore(
    {
      v2: 'minio_cluster_usage_total_bytes',
      v3: 'minio_cluster_usage_objects_total_bytes',
      help: 'Size of all objects and versions',
    },
    ({ usage }) => usage?.objectsTotalSize,
  ),
  ofStore(
    {
      v2: 'minio_cluster_usage_object_total',
      v3: 'minio_cluster_usage_objects_count',
      help: 'Objects, each of their versions counted',
    },
    ({ usage }) => usage?.objectsCount,
  ),
];

function ofBuckets(names: Names & { readonly help: string }, field: 'size' | 'objectsCount'): MinioMetric {
  return {
    ...names,
    pages: ['bucket'],
    type: 'gauge',
    read: async ({ store: read }) =>
      Object.entries((await read()).usage?.bucketsUsageInfo ?? {}).map(([bucket, usage]) => [
        { bucket },
        usage[field],
      ]),
  };
}

const buckets = [
  ofBuckets(
    {
      v1: 'bucket_usage_size',
      v2: 'minio_bucket_usage_total_bytes',
      v3: 'minio_cluster_usage_buckets_total_bytes',
      help: "Size of a bucket's objects and versions",
    },
    'size',
  ),
  ofBuckets(
    {
      v1: 'bucket_objects_count',
      v2: 'minio_bucket_usage_object_total',
      v3: 'minio_cluster_usage_buckets_objects_count',
      help: "A bucket's objects, each of their versions counted",
    },
    'objectsCount',
  ),
];

/** A gauge of the drives of this host. If all drives are on one host, every gateway counts as that host. */
function ofOwnDrives(
  names: Names & { readonly help: string; readonly pages?: readonly Page[] },
  samples: (drives: readonly Drive[], generation: Generation) => Sample[],
): MinioMetric {
  return {
    pages: ['node'],
    type: 'gauge',
    ...names,
    read: async ({ store: read, host, generation }) => {
      const { drives = [] } = await read();
      const own = hostsOf(drives) === 1 ? drives : drives.filter((drive) => drive.host === host);
      return own.length === 0 ? [] : samples(own, generation);
    },
  };
}

function eachOnline(value: (drive: Drive) => number): Parameters<typeof ofOwnDrives>[1] {
  return (drives, generation) =>
    drives
      .filter(isOnline)
      .map((drive) => [{ [generation === 'v1' ? 'disk' : 'drive']: drive.path }, value(drive)]);
}

const both = ['node', 'resource'] as const;
const ownDrives = [
  ofOwnDrives(
    {
      v1: 'disk_storage_total',
      v2: 'minio_node_drive_total_bytes',
      v3: 'minio_system_drive_total_bytes',
      pages: both,
      help: 'Size of a disk',
    },
    eachOnline(({ sizeBytes }) => sizeBytes),
  ),
  ofOwnDrives(
    {
      v1: 'disk_storage_used',
      v2: 'minio_node_drive_used_bytes',
      v3: 'minio_system_drive_used_bytes',
      pages: both,
      help: 'Space of a disk that is not free',
    },
    eachOnline(({ sizeBytes, freeBytes }) => Math.max(0, sizeBytes - freeBytes)),
  ),
  ofOwnDrives(
    {
      v1: 'disk_storage_available',
      v2: 'minio_node_drive_free_bytes',
      v3: 'minio_system_drive_free_bytes',
      help: 'Free space of a disk',
    },
    eachOnline(({ freeBytes }) => freeBytes),
  ),
  ofOwnDrives({ v3: 'minio_system_drive_health', help: '1 if a disk works, 0 if it does not' }, (drives) =>
    drives.map((drive) => [
      { drive: drive.path },
      drive.state === 'unknown' ? undefined : Number(isOnline(drive)),
    ]),
  ),
  ofOwnDrives(
    { v2: 'minio_node_drive_total', v3: 'minio_system_drive_count', help: 'Disks of this host' },
    (drives) => [[{}, drives.length]],
  ),
  ofOwnDrives(
    {
      v2: 'minio_node_drive_online_total',
      v3: 'minio_system_drive_online_count',
      help: 'Disks of this host that are known to work',
    },
    (drives) => [[{}, drives.filter(isOnline).length]],
  ),
  ofOwnDrives(
    {
      v2: 'minio_node_drive_offline_total',
      v3: 'minio_system_drive_offline_count',
      help: 'Disks of this host that are not known to work',
    },
    (drives) => [[{}, drives.filter((drive) => !isOnline(drive)).length]],
  ),
];

/** Operations that MinIO calls by another name than S3 does. */
const apiNames: ReadonlyMap<string, string> = new Map([
  ['CreateBucket', 'PutBucket'],
  ['CreateMultipartUpload', 'NewMultipartUpload'],
  ['DeleteObjects', 'DeleteMultipleObjects'],
  ['ListObjects', 'ListObjectsV1'],
  ['ListParts', 'ListObjectParts'],
  ['PostObject', 'PostPolicyBucket'],
  ['UploadPart', 'PutObjectPart'],
  ['UploadPartCopy', 'CopyObjectPart'],
]);
/** MinIO doesn't count probes, scrapes and administration as requests of S3. */
const notOfS3 = /^(?:Health$|Minio)/;

/** A counter of this process's requests, from the series of an own metric that `keeps` selects. */
function ofRequests(
  names: Names & { readonly help: string; readonly pages?: readonly Page[] },
  from: { readonly metric: string; readonly keeps?: (labels: OwnSample['labels']) => boolean },
): MinioMetric {
  return {
    pages: ['cluster', 'node'],
    type: 'counter',
    ...names,
    read: async ({ own, generation }) =>
      (await own(from.metric))
        .filter(({ labels }) => !notOfS3.test(String(labels['operation'])) && (from.keeps?.(labels) ?? true))
        .map(({ labels, value }) => [requestLabels(labels, generation), value]),
  };
}

function requestLabels({ operation, bucket, le }: OwnSample['labels'], generation: Generation): Sample[0] {
  const labels: Record<string, string> = generation === 'v3' ? { type: 's3' } : {};
  if (bucket !== undefined) labels['bucket'] = String(bucket);
  if (le !== undefined) labels['le'] = typeof le === 'number' ? le.toFixed(le < 0.01 ? 4 : 3) : le;
  if (operation === undefined) return labels;
  const name = apiNames.get(String(operation)) ?? String(operation);
  return generation === 'v3' ? { ...labels, name } : { ...labels, api: name.toLowerCase() };
}

function answers(lowest: number, highest = lowest + 99): Parameters<typeof ofRequests>[1] {
  // Status 499 stands for a client that went away.
  return {
    metric: 's3d_s3_requests_total',
    keeps: ({ status }) => Number(status) >= lowest && Number(status) <= highest && status !== 499,
  };
}

function traffic(metric: string, way: 'in' | 'out'): Parameters<typeof ofRequests>[1] {
  return { metric, keeps: ({ direction }) => direction === way };
}

const requests = [
  ofRequests(
    {
      v1: 's3_requests_total',
      v2: 'minio_s3_requests_total',
      v3: 'minio_api_requests_total',
      help: 'Requests answered',
    },
    { metric: 's3d_s3_requests_total' },
  ),
  ofRequests(
    {
      v1: 's3_errors_total',
      v2: 'minio_s3_requests_errors_total',
      v3: 'minio_api_requests_errors_total',
      help: 'Requests answered with status 4xx or 5xx',
    },
    answers(400, 599),
  ),
  ...[4, 5].map((digit) =>
    ofRequests(
      {
        v2: `minio_s3_requests_${digit}xx_errors_total`,
        v3: `minio_api_requests_${digit}xx_errors_total`,
        help: `Requests answered with status ${digit}xx`,
      },
      answers(100 * digit),
    ),
  ),
  ofRequests(
    {
      v2: 'minio_s3_requests_rejected_auth_total',
      v3: 'minio_api_requests_rejected_auth_total',
      help: 'Requests with an unknown key or a wrong signature',
    },
    {
      metric: 's3d_s3_auth_failures_total',
      keeps: ({ reason }) => reason === 'unknown_key' || reason === 'wrong_signature',
    },
  ),
  ofRequests(
    {
      v2: 'minio_s3_requests_ttfb_seconds_distribution',
      v3: 'minio_api_requests_ttfb_seconds_distribution',
      help: 'Requests whose answer began within `le` seconds',
    },
    { metric: 's3d_s3_first_byte_seconds', keeps: ({ le }) => le !== undefined },
  ),
  ofRequests(
    {
      v1: 's3_rx_bytes_total',
      v2: 'minio_s3_traffic_received_bytes',
      v3: 'minio_api_requests_traffic_received_bytes',
      help: 'Bytes of the bodies of requests',
    },
    traffic('s3d_s3_bytes_total', 'in'),
  ),
  ofRequests(
    {
      v1: 's3_tx_bytes_total',
      v2: 'minio_s3_traffic_sent_bytes',
      v3: 'minio_api_requests_traffic_sent_bytes',
      help: 'Bytes of the bodies of answers',
    },
    traffic('s3d_s3_bytes_total', 'out'),
  ),
  ofRequests(
    {
      v2: 'minio_bucket_requests_total',
      v3: 'minio_bucket_api_total',
      pages: ['bucket'],
      help: 'Requests to a bucket',
    },
    { metric: 's3d_bucket_requests_total' },
  ),
  ...['4xx', '5xx'].map((kind) =>
    ofRequests(
      {
        v2: `minio_bucket_requests_${kind}_errors_total`,
        v3: `minio_bucket_api_${kind}_errors_total`,
        pages: ['bucket'],
        help: `Requests to a bucket that were answered with status ${kind}`,
      },
      { metric: 's3d_bucket_requests_total', keeps: ({ status }) => status === kind },
    ),
  ),
  ofRequests(
    {
      v2: 'minio_bucket_traffic_received_bytes',
      v3: 'minio_bucket_api_traffic_received_bytes',
      pages: ['bucket'],
      help: 'Bytes of the bodies of requests to a bucket',
    },
    traffic('s3d_bucket_traffic_bytes_total', 'in'),
  ),
  ofRequests(
    {
      v2: 'minio_bucket_traffic_sent_bytes',
      v3: 'minio_bucket_api_traffic_sent_bytes',
      pages: ['bucket'],
      help: "Bytes of the bodies of a bucket's answers",
    },
    traffic('s3d_bucket_traffic_bytes_total', 'out'),
  ),
];

export const minioMetrics: readonly MinioMetric[] = [...store, ...buckets, ...ownDrives, ...requests];
