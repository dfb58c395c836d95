import { z } from 'zod';
import { cacheDefaults, isRedisUrl } from '../../backend/content/cache/options.ts';
import { compressionAlgorithms } from '../../backend/content/compression/rules.ts';
import { discoverySchema } from './discovery.ts';
import { ldapSchema, oidcSchema } from './identity.ts';
import { bindSchema, proxySchema, tlsSchema } from './network.ts';
import { auditWebhookSchema, destinationSchema } from './notifications.ts';
import { isArchiveTarget } from './archive.ts';
import { backupSchema } from './backup.ts';
import { tracingSchema } from './tracing.ts';
import {
  backgroundRate,
  duration,
  durationFrom,
  sleepAfter,
  rate,
  rateFrom,
  sizeOrZero,
  smallSize,
  space,
} from './units.ts';
import { dialectNames } from '../../base/dialect/dialect.ts';

/**
 * Schema of the config file. An unknown key is an error, so that a typing error can't silently select the default.
 * `load.ts` converts each problem into one line and resolves paths. The descriptions make docs/reference/configuration.md.
 */

const port = z.int().min(1).max(65_535);
const name = z.string().min(1);
/** ID of a shard node, which is part of the DNS name in its certificate. */
const nodeId = z.int().min(0).max(65_535);

const requestLevel = z.enum(['off', 'errors', 'summary', 'headers', 'bodies']);

/** Domain that buckets are served below, or empty. It is compared with the names in Host headers, without their ports. */
const domain = z
  .string()
  .regex(
    /^(?:[^\s/:@*.]+(?:\.[^\s/:@*.]+)*)?$/,
    'expected a name such as "s3.example.com", without scheme, port or star',
  )
  .default('');

const grant = z.strictObject({
  bucket: name.describe('Name of a bucket, or `*` for all'),
  actions: z.array(name).min(1).describe('Allowed actions, such as `s3:GetObject`'),
});

export const configSchema = z.strictObject({
  version: z.literal('1.0').describe('Version of the format of this file'),
  backend: z
    .enum(['filesystem', 'distributed'])
    .optional()
    .describe('Default: distributed if there are `[[nodes]]`'),
  initial_dialect: z
    .enum(dialectNames)
    .optional()
    .describe('Dialect of a new store. Default: minio if there are `[minio] disks`'),
  region: name.default('us-east-1').describe('Region that clients must sign for'),
  any_region: z.boolean().default(false).describe('Let clients of S3 name any region instead'),
  host: name.default('127.0.0.1').describe('Name or IP address of the gateway'),
  port: port.max(64_535).default(8443).describe('Port of S3'),
  gateways: z
    .int()
    .min(1)
    .max(64)
    .optional()
    .describe('Threads that serve S3, on Linux. Default: by load, cores and memory'),
  memory: sizeOrZero('256MiB', '64TiB')
    .default(0)
    .describe('Budget of each process; 0 is the limit of its cgroup or machine'),
  tls: tlsSchema,
  bind: bindSchema,
  proxy: proxySchema,
  signature_v2: z
    .enum(['off', 'presigned', 'all'])
    .optional()
    .describe(
      'Where signature version 2 is accepted; by default `presigned`, and `all` in the dialect `minio`',
    ),
  domain: domain.describe('Buckets are also served as `BUCKET.DOMAIN`'),
  logging: z
    .strictObject({
      interval: durationFrom('100ms', '1d').default(300_000).describe('Longest wait of an access log record'),
      requests: requestLevel.default('summary').describe('What the request log shows'),
      rules: z
        .array(
          z.strictObject({
            bucket: z
              .string()
              .regex(/^(?:\*|[a-z0-9.-]{3,63})$/, 'expected the name of a bucket, or "*"')
              .describe('Name of a bucket, or `*` for all'),
            prefix: z.string().max(1024).default('').describe('Prefix of the keys'),
            level: requestLevel.describe('Replaces `requests` for these requests'),
          }),
        )
        .max(32)
        .default([])
        .describe('Other levels for some buckets or prefixes'),
      body_size: smallSize.default(1024).describe('How much of a body the level `bodies` shows'),
    })
    .prefault({}),
  website: z
    .strictObject({
      domain: domain.describe('Websites are served as `BUCKET.DOMAIN`'),
      hosts: z
        .array(domain.unwrap().min(1))
        .default([])
        .describe('Names that serve the bucket of the same name'),
    })
    .prefault({}),
  node_host: name
    .optional()
    .describe('Default of `-node-host`. The process then runs all `[[db]]` of that host'),
  base_path: name.default('data/').describe('Root of all other relative paths'),
  rs: z
    .strictObject({
      data: z.int().min(1).max(255).describe('Data shards (K)'),
      parity: z.int().min(0).max(255).describe('Parity shards (M)'),
    })
    .refine((rs) => rs.data + rs.parity <= 256, 'expected data + parity of at most 256')
    .default({ data: 3, parity: 2 }),
  sets: z
    .strictObject({
      size: z.int().min(1).max(256).describe('Shard nodes in each set'),
    })
    .optional(),
  storage_classes: z
    .array(
      z
        .strictObject({
          name: z
            .string()
            .regex(
              /^(?!STANDARD$)[A-Z][A-Z0-9_]{0,63}$/,
              'expected a name such as "REDUCED_REDUNDANCY" (STANDARD is [rs])',
            )
            .describe('Value of `x-amz-storage-class`'),
          data: z.int().min(1).max(255).describe('Data shards (K)'),
          parity: z.int().min(0).max(255).describe('Parity shards (M)'),
        })
        .refine((code) => code.data + code.parity <= 256, 'expected data + parity of at most 256'),
    )
    .default([]),
  objects: z
    .strictObject({
      inline: smallSize.default(0).describe('Objects up to this size are stored in the metadata'),
      detect_content_type: z.boolean().default(false).describe('Guess a Content-Type that is missing'),
      chunk_size: sizeOrZero('64KiB', '8MiB').default(0).describe('Content per stripe; 0 is automatic'),
      max_object_size: sizeOrZero('1B', '48TiB').default(0).describe('Largest object; 0: as in S3'),
    })
    .prefault({}),
  metadata: z
    .strictObject({
      engine: z.enum(['s3db', 'postgres']).default('s3db').describe('The built-in database, or PostgreSQL'),
      url: name.optional().describe('Connection URL of PostgreSQL'),
      password_file: name.optional().describe('File with the password of PostgreSQL'),
      path: name.default('.').describe('Directory for the metadata, such as one on an SSD'),
      block_cache: sizeOrZero('1MiB', '2GiB')
        .default(32 * 1024 ** 2)
        .describe('Memory for file blocks'),
      row_cache: sizeOrZero('1MiB', '1GiB')
        .default(8 * 1024 ** 2)
        .describe('Memory for recent rows'),
      move_replicas: z.boolean().default(false).describe('Whether another disk takes over a dead replica'),
      move_after: duration.default(60_000).describe('Time after which the replica of a failed disk moves'),
      replicas: z
        .int()
        .min(0)
        .max(5)
        .refine((count) => [0, 3, 5].includes(count), 'expected 0, 3 or 5')
        .default(0)
        .describe('Replicas are added until there are 3 or 5; 0 adds none'),
    })
    .prefault({}),
  admin: z
    .strictObject({
      port: port.optional().describe('Port of the admin listener. Default: 1000 above that of S3'),
      bind: bindSchema.describe('IP address that it listens on. Default: that of S3'),
      plain_http: z
        .boolean()
        .default(false)
        .describe('With `tls = false`, use no TLS beyond loopback either'),
      session_duration: durationFrom('1m', '12h')
        .optional()
        .describe('How long a login to the console lasts. Default: 12h'),
      relay_port: port.optional().describe('Port on which other gateways ask this one, always with TLS'),
      metrics_token_file: z.string().default('').describe('File with the bearer token for `/metrics`'),
      hosts: z
        .array(
          z.string().regex(/^[^\s/@]+$/, 'expected HOST or HOST:PORT, as clients name the admin listener'),
        )
        .default([])
        .describe('Names of the admin listener behind a proxy or a mapped port, as `HOST` or `HOST:PORT`'),
    })
    .prefault({}),
  apply: z
    .strictObject({
      file: z.string().default('').describe('File of `s3d admin apply` that a gateway applies at each start'),
      keep_buckets: z.boolean().default(false).describe('Leave the buckets that exist as they are'),
    })
    .prefault({}),
  minio: z
    .strictObject({
      api: z.boolean().default(false).describe("Serve MinIO's admin API, events and metrics on the S3 port"),
      public_metrics: z.boolean().default(false).describe('Serve those metrics without a token'),
      sts_duration: durationFrom('15m', '365d')
        .optional()
        .describe('Longer sessions of the `AssumeRole` actions are cut to this'),
      cors_origins: z
        .array(z.string().regex(/^[^*?\s]*(?:\*[^*?\s]*)?$/, "expected an origin with at most one '*'"))
        .max(100)
        .default([])
        .describe('Origins of web pages that may use any bucket that has no CORS rules'),
      well_known_keys: z
        .boolean()
        .default(false)
        .describe(
          'Set by `minio server`: mc may give users well-known secrets, which work from private addresses',
        ),
      well_known_in_public: z
        .boolean()
        .default(false)
        .describe('Set by `S3D_ALLOW_WELL_KNOWN_PASSWORD`: such secrets work from all addresses'),
      disks: z.array(name).max(1024).default([]).describe('Disks of a stopped MinIO to move in from'),
      host_disks: z
        .array(
          z.strictObject({
            host: name.describe('Host of one of `[[nodes]]`'),
            path: name.startsWith('/').describe('Folder of the disk there'),
          }),
        )
        .max(1024)
        .default([])
        .describe('The same for a MinIO on several hosts, in place of `disks`'),
      key_file: z
        .string()
        .default('')
        .describe('File with the `MINIO_KMS_SECRET_KEY` that these disks were written with'),
    })
    .prefault({}),
  discovery: discoverySchema,
  disks: z
    .strictObject({
      offered: z.array(name).max(256).default([]).describe('Mount points that the console may add as disks'),
      keep_code: z.boolean().default(false).describe('Whether the code stays when disks or hosts are added'),
      sleep_after: sleepAfter
        .optional()
        .describe('Idle time after which a single machine leaves its disks alone. Default: never'),
      parity: z
        .int()
        .min(0)
        .optional()
        .describe(
          'Set by `s3d server`: the parity shards of `EC:N`, which a code that follows the disks gets',
        ),
      copy_state: z.boolean().default(false).describe('Set by `s3d server`, whose `base_path` is temporary'),
      line: z
        .array(name)
        .default([])
        .describe('Set by `s3d server`: the folders that its line names on this host'),
      joining: z
        .array(
          z.strictObject({
            path: name.describe('A new folder'),
            system_disk: z.boolean().describe('Whether it may share its file system'),
          }),
        )
        .default([])
        .describe('Set by `s3d server`: the folders that the start adds to the store'),
    })
    .prefault({}),
  cluster: z
    .strictObject({
      secret_file: name.default('cluster.secret').describe('Secret that all processes share'),
      certs_dir: name.default('certs').describe("Folder of the CA and the hosts' certificates"),
    })
    .prefault({}),
  transport: z
    .strictObject({
      driver: z
        .enum(['auto', 'http3', 'http2', 'tls', 'webtransport'])
        .default('auto')
        .describe('Protocol between processes'),
    })
    .prefault({}),
  encryption: z
    .strictObject({
      key_file: z.string().default('').describe('Key file, with mode 0600'),
      key_command: z.array(name).default([]).describe('Program and arguments that print the key file'),
      at_rest: z.boolean().default(true).describe('With keys, encrypt new objects without being asked'),
      rotation_delay: durationFrom('1s', '1d')
        .optional()
        .describe(
          'Time for all gateways to get a new key, before the old one is replaced. Default: 10m, or none for the filesystem backend with one thread',
        ),
      customer_keys_over_http: z.boolean().default(false).describe('Accept SSE-C keys over plain HTTP'),
    })
    .prefault({}),
  compression: z
    .strictObject({
      algorithm: z
        .enum(['none', ...compressionAlgorithms])
        .default('none')
        .describe('For new objects'),
      level: z.int().optional().describe('For zstd 1 to 19, for gzip 1 to 9. Default: 3'),
      rules: z
        .array(
          z.strictObject({
            bucket: name.optional().describe('Bucket that the rule is for'),
            storage_class: name.optional().describe('Storage class that the rule is for'),
            algorithm: z.enum(['none', ...compressionAlgorithms]).describe('For these objects'),
            level: z.int().optional().describe('Level of this algorithm'),
          }),
        )
        .max(1000)
        .default([]),
    })
    .prefault({}),
  cache: z
    .strictObject({
      size: sizeOrZero('1MiB', '1TiB').default(0).describe('Memory for content in each process; 0 is off'),
      ttl: durationFrom('1s', '30d').default(cacheDefaults.ttlMs).describe('Lifetime of an entry'),
      max_entry_size: sizeOrZero('1B', '64MiB')
        .default(cacheDefaults.maxEntryBytes)
        .describe('Largest cached object or part'),
      redis_url: z
        .string()
        .refine(
          (url) => url === '' || isRedisUrl(url),
          'expected a URL such as "redis://:PASSWORD@HOST:6379/0"',
        )
        .default('')
        .describe('Second level of the cache: `redis[s]://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]`'),
      redis_timeout: durationFrom('1ms', '10s')
        .default(cacheDefaults.redisTimeoutMs)
        .describe('Longest wait for Redis'),
      location_size: sizeOrZero('64KiB', '1GiB')
        .default(cacheDefaults.locationBytes)
        .describe(
          'Memory for object locations in each thread. Cached versions take a third more. `0` turns both off',
        ),
      location_ttl: duration.optional().describe('Lifetime of a cached location'),
    })
    .prefault({}),
  integrity: z
    .strictObject({
      verify_objects: z.boolean().default(false).describe('Full reads verify the whole object'),
    })
    .prefault({}),
  repair: z
    .strictObject({
      rate: rate.default('auto').describe('Read rate in the whole cluster; `auto` sets no limit'),
      // At a lower rate, the gateways would take a node that waits for one that hangs.
      disk_rate: rateFrom('8MiB').default('auto').describe('Rate of reads and writes on each shard node'),
      down_after: duration.default(1_800_000).describe('Downtime after which shards are rebuilt elsewhere'),
    })
    .prefault({}),
  lifecycle: z
    .strictObject({
      transition_rate: rateFrom('1MiB')
        .default('auto')
        .describe('Read rate of transitions and recalls on each gateway; `auto` is 64 MiB/s'),
      stale_upload_expiry: duration
        .refine((ms) => ms >= 1000, 'expected at least 1s')
        .optional()
        .describe('In the dialect `minio`, idle time after which an upload is aborted; by default a day'),
      stale_upload_interval: duration
        .refine((ms) => ms >= 1000, 'expected at least 1s')
        .optional()
        .describe('Time between two searches for such uploads; by default 6 hours'),
      debug_day: duration.optional().describe('For tests: length of a day'),
    })
    .prefault({}),
  gc: z
    .strictObject({
      delay: duration
        .default(3_600_000)
        .describe(
          'How long deleted content and moved shards are kept. Content also stays while it is downloaded, and for at least 10s unless the store is one folder with one thread',
        ),
      epoch: duration.default(3_600_000).describe('Delay until orphans of a crashed gateway are found'),
      keep_for_backup: space.prefault('10%').describe('Space for deleted content of the last backup'),
      interval: durationFrom('1s', '1d').optional().describe('Time between searches for garbage'),
      ratio: z
        .number()
        .min(0.05)
        .max(1)
        .default(0.5)
        .describe('Deleted share at which a segment is compacted'),
    })
    .prefault({}),
  compaction: z
    .strictObject({
      rate: backgroundRate.default('auto').describe('Read rate of each shard node'),
    })
    .prefault({}),
  scrub: z
    .strictObject({
      rate: backgroundRate.default('auto').describe('Read rate of each shard node'),
      interval: durationFrom('1m', '365d')
        .default(7 * 86_400_000)
        .describe('Time between scrubs'),
    })
    .prefault({}),
  archive: z
    .strictObject({
      disks: z.boolean().default(false).describe("Keep an archive of the metadata on the store's own disks"),
      target: name
        .refine(isArchiveTarget, 'expected a directory, or a bucket as "https://HOST/BUCKET/PREFIX"')
        .optional()
        .describe('Directory, or `https://HOST/BUCKET/PREFIX`'),
      window: duration
        .refine((ms) => ms >= 1000, 'expected at least "1s"')
        .optional()
        .describe('How far back the archive reaches. Default: `[gc] delay`'),
      interval: durationFrom('100ms', '1m').default(1000).describe('Pause between reads of the log'),
      base_interval: duration
        .refine((ms) => ms >= 1000, 'expected at least "1s"')
        .optional()
        .describe('Time between two full copies. Default: `window`, but from 1h to 1d'),
      region: name.optional().describe('Region of the bucket. Default: that of the store'),
      access_key_id: name.optional().describe('Access key for the bucket'),
      secret_access_key: name.optional().describe('Its secret'),
      ca_file: name.optional().describe('CA of the server of the bucket. Default: those of Node.js'),
    })
    .prefault({}),
  backup: backupSchema,
  tracing: tracingSchema,
  notifications: z.array(destinationSchema).default([]),
  events: z
    .strictObject({
      queue_limit: z
        .int()
        .min(1)
        .max(1_000_000)
        .default(100_000)
        .describe('Most events per destination, and most refused ones'),
      retention: duration.default(86_400_000).describe('How long an event waits for its destination'),
      source: z.enum(['aws:s3', 's3d:s3']).default('aws:s3').describe('`eventSource` in events'),
    })
    .prefault({}),
  db: z
    .array(
      z.strictObject({
        id: z.int().min(1).max(65_535).describe('Number of the replica'),
        host: name.describe('Its name or IP address'),
        bind: bindSchema,
        port: port.describe('Port of its REST service'),
        raft_port: port.optional().describe('Port for the other replicas and the gateways'),
        path: name.describe('Its directory, below `[metadata] path` if relative'),
        leader: z.boolean().default(false).describe('Let this replica lead when it can'),
        read_replica: z.boolean().optional().describe('Serve reads, but never vote'),
        require_mark: z.boolean().optional().describe('Leave an unmarked directory alone'),
        access_key_id: name.describe('Access key of the database, the same in each `[[db]]`'),
        secret_access_key: name.describe('Its secret'),
      }),
    )
    .default([]),
  nodes: z
    .array(
      z.strictObject({
        id: nodeId.describe('Number of the shard node'),
        host: name.describe('Its name or IP address'),
        bind: bindSchema,
        port: port.describe('Its port, for UDP and TCP'),
        path: name.describe('Its directory'),
        weight: z.number().min(0.05).max(100).optional().describe('Its share. Default: by disk size'),
        zone: name.optional().describe('Failure domain that has racks or hosts'),
        rack: name.optional().describe('Failure domain that has hosts'),
        set: z.int().min(0).max(65_535).optional().describe('Erasure set. Default: automatic'),
        require_mark: z.boolean().optional().describe('Run only in a marked directory'),
      }),
    )
    .default([]),
  buckets: z
    .array(
      z.strictObject({
        name: name.describe('Name of the bucket'),
        type: z.literal('fs').default('fs').describe('Kind of bucket'),
        pathname: z.string().optional().describe('Existing directory that the bucket serves'),
        public: z.boolean().default(false).describe('Let anyone read, as long as this is set'),
      }),
    )
    .default([]),
  auth: z
    .array(
      z.strictObject({
        access_key_id: z.string().min(3).max(128).describe('ID of the access key'),
        secret_access_key: z.string().min(8).describe('Its secret, of 8 characters or more'),
        account_id: name.describe('Keys with the same value are one account'),
        name: name.describe('Display name of the account'),
        email: z.email().optional().describe('Address by which ACLs can name the account'),
        admin: z.boolean().default(false).describe('Let the key use the admin listener'),
        policy: z.array(grant).default([{ bucket: '*', actions: ['s3:*'] }]),
      }),
    )
    .default([]),
  audit_webhooks: z.array(auditWebhookSchema).max(8).default([]),
  oidc: oidcSchema,
  ldap: ldapSchema,
});

export type ConfigFile = z.output<typeof configSchema>;
