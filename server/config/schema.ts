import { z } from 'zod';
import { cacheDefaults, isRedisUrl } from '../../backend/cache/options.ts';
import { compressionAlgorithms } from '../../backend/compression/rules.ts';
import { discoverySchema } from './discovery.ts';
import { bindSchema, proxySchema, tlsSchema } from './network.ts';
import { isArchiveTarget } from './archive.ts';
import { tracingSchema } from './tracing.ts';
import { backgroundRate, duration, durationFrom, rate, sizeOrZero, smallSize, space } from './units.ts';

/**
 * Schema of the config file. An unknown key is an error, so that a typing error can't silently select the default.
 * `load.ts` converts each problem into one line and resolves paths.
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

const destinationName = z
  .string()
  .regex(/^[A-Za-z0-9_-]{1,64}$/, 'expected up to 64 letters, digits, - and _ (it stands in an ARN)');

const destination = z.discriminatedUnion('type', [
  z.strictObject({
    name: destinationName,
    type: z.literal('webhook'),
    url: z.url({ protocol: /^https?$/, error: 'expected an http or https URL' }),
    /** Value of the Authorization header in requests to the webhook. */
    authorization: z.string().min(1).optional(),
  }),
  z.strictObject({
    name: destinationName,
    type: z.literal('nats'),
    servers: z.array(name).min(1),
    subject: name,
    token: z.string().min(1).optional(),
  }),
]);

const grant = z.strictObject({ bucket: name, actions: z.array(name).min(1) });

export const configSchema = z.strictObject({
  version: z.literal('1.0'),
  /** If it is absent, `backend.ts` decides. */
  backend: z.enum(['filesystem', 'distributed']).optional(),
  region: name.default('us-east-1'),
  host: name.default('127.0.0.1'),
  port: port.max(64_535).default(8443),
  /** Number of threads that serve S3. */
  gateways: z.int().min(1).max(64).default(1),
  tls: tlsSchema,
  bind: bindSchema,
  proxy: proxySchema,
  /** Where the older signature version is accepted besides version 4. */
  signature_v2: z.enum(['off', 'presigned', 'all']).default('presigned'),
  domain,
  logging: z
    .strictObject({
      interval: durationFrom('100ms', '1d').default(300_000),
      requests: requestLevel.default('summary'),
      rules: z
        .array(
          z.strictObject({
            bucket: z.string().regex(/^(?:\*|[a-z0-9.-]{3,63})$/, 'expected the name of a bucket, or "*"'),
            prefix: z.string().max(1024).default(''),
            level: requestLevel,
          }),
        )
        .max(32)
        .default([]),
      body_size: smallSize.default(1024),
    })
    .prefault({}),
  website: z.strictObject({ domain, hosts: z.array(domain.unwrap().min(1)).default([]) }).prefault({}),
  base_path: name.default('data/'),
  rs: z
    .strictObject({ data: z.int().min(1).max(255), parity: z.int().min(0).max(255) })
    .refine((rs) => rs.data + rs.parity <= 256, 'expected data + parity of at most 256')
    .default({ data: 3, parity: 2 }),
  /** Erasure sets. Without this table, shards are placed on the free ring. */
  sets: z.strictObject({ size: z.int().min(1).max(256) }).optional(),
  storage_classes: z
    .array(
      z
        .strictObject({
          name: z
            .string()
            .regex(
              /^(?!STANDARD$)[A-Z][A-Z0-9_]{0,63}$/,
              'expected a name such as "REDUCED_REDUNDANCY" (STANDARD is [rs])',
            ),
          data: z.int().min(1).max(255),
          parity: z.int().min(0).max(255),
        })
        .refine((code) => code.data + code.parity <= 256, 'expected data + parity of at most 256'),
    )
    .default([]),
  objects: z
    .strictObject({
      inline: smallSize.default(0),
      detect_content_type: z.boolean().default(false),
      chunk_size: sizeOrZero('64KiB', '8MiB').default(0),
      max_object_size: sizeOrZero('1B', '48TiB').default(0),
    })
    .prefault({}),
  metadata: z
    .strictObject({
      engine: z.enum(['s3db', 'postgres']).default('s3db'),
      url: name.optional(),
      password_file: name.optional(),
      path: name.default('.'),
      block_cache: sizeOrZero('1MiB', '2GiB').default(32 * 1024 ** 2),
      row_cache: sizeOrZero('1MiB', '1GiB').default(8 * 1024 ** 2),
    })
    .prefault({}),
  admin: z
    .strictObject({
      metrics_token_file: z.string().default(''),
      /** Names of the admin listener behind a proxy or a mapped port. */
      hosts: z
        .array(
          z.string().regex(/^[^\s/@]+$/, 'expected HOST or HOST:PORT, as clients name the admin listener'),
        )
        .default([]),
    })
    .prefault({}),
  discovery: discoverySchema,
  cluster: z.strictObject({ secret_file: name.default('cluster.secret') }).prefault({}),
  transport: z
    .strictObject({ driver: z.enum(['auto', 'http3', 'http2', 'webtransport']).default('auto') })
    .prefault({}),
  encryption: z
    .strictObject({
      key_file: z.string().default(''),
      key_command: z.array(name).default([]),
      at_rest: z.boolean().default(true),
      customer_keys_over_http: z.boolean().default(false),
    })
    .prefault({}),
  compression: z
    .strictObject({
      algorithm: z.enum(['none', ...compressionAlgorithms]).default('none'),
      level: z.int().optional(),
      rules: z
        .array(
          z.strictObject({
            bucket: name.optional(),
            storage_class: name.optional(),
            algorithm: z.enum(['none', ...compressionAlgorithms]),
            level: z.int().optional(),
          }),
        )
        .max(1000)
        .default([]),
    })
    .prefault({}),
  cache: z
    .strictObject({
      size: sizeOrZero('1MiB', '1TiB').default(0),
      ttl: durationFrom('1s', '30d').default(cacheDefaults.ttlMs),
      max_entry_size: sizeOrZero('1B', '64MiB').default(cacheDefaults.maxEntryBytes),
      redis_url: z
        .string()
        .refine(
          (url) => url === '' || isRedisUrl(url),
          'expected a URL such as "redis://:PASSWORD@HOST:6379/0"',
        )
        .default(''),
      redis_timeout: durationFrom('1ms', '10s').default(cacheDefaults.redisTimeoutMs),
      location_size: sizeOrZero('64KiB', '1GiB').default(cacheDefaults.locationBytes),
      location_ttl: duration.optional(),
    })
    .prefault({}),
  integrity: z.strictObject({ verify_objects: z.boolean().default(false) }).prefault({}),
  repair: z
    .strictObject({ rate: rate.default(50 * 1024 * 1024), down_after: duration.default(1_800_000) })
    .prefault({}),
  lifecycle: z.strictObject({ debug_day: duration.optional() }).prefault({}),
  gc: z
    .strictObject({
      delay: duration.default(3_600_000),
      epoch: duration.default(3_600_000),
      keep_for_backup: space.default({ share: 0.1 }),
      interval: durationFrom('1s', '1d').optional(),
      ratio: z.number().min(0.05).max(1).default(0.5),
    })
    .prefault({}),
  compaction: z.strictObject({ rate: backgroundRate.default(32 * 1024 ** 2) }).prefault({}),
  scrub: z
    .strictObject({
      rate: backgroundRate.default(8 * 1024 ** 2),
      interval: durationFrom('1m', '365d').default(7 * 86_400_000),
    })
    .prefault({}),
  archive: z
    .strictObject({
      target: name
        .refine(isArchiveTarget, 'expected a directory, or a bucket as "https://HOST/BUCKET/PREFIX"')
        .optional(),
      window: duration.refine((ms) => ms >= 1000, 'expected at least "1s"').optional(),
      interval: durationFrom('100ms', '1m').default(1000),
      base_interval: duration.refine((ms) => ms >= 1000, 'expected at least "1s"').optional(),
      region: name.optional(),
      access_key_id: name.optional(),
      secret_access_key: name.optional(),
      ca_file: name.optional(),
    })
    .prefault({}),
  tracing: tracingSchema,
  notifications: z.array(destination).default([]),
  events: z
    .strictObject({
      queue_limit: z.int().min(1).max(1_000_000).default(100_000),
      retention: duration.default(86_400_000),
      source: z.enum(['aws:s3', 's3d:s3']).default('aws:s3'),
    })
    .prefault({}),
  db: z
    .array(
      z.strictObject({
        id: z.int().min(1).max(65_535),
        host: name,
        bind: bindSchema,
        port,
        raft_port: port.optional(),
        path: name,
        leader: z.boolean().default(false),
        read_replica: z.boolean().optional(),
        /** Whether a directory without a replica's identity is left alone, because its disk may not be mounted. */
        require_mark: z.boolean().optional(),
        access_key_id: name,
        secret_access_key: name,
      }),
    )
    .default([]),
  nodes: z
    .array(
      z.strictObject({
        id: nodeId,
        host: name,
        bind: bindSchema,
        port,
        path: name,
        weight: z.number().min(0.05).max(100).optional(),
        /** Failure domains above the host. A zone has racks, and a rack has hosts. */
        zone: name.optional(),
        rack: name.optional(),
        /** Erasure set that the node joins. By default, one is chosen. */
        set: z.int().min(0).max(65_535).optional(),
        /** Whether the start refuses a directory that `s3d format` or an earlier start hasn't marked. */
        require_mark: z.boolean().optional(),
      }),
    )
    .default([]),
  buckets: z
    .array(
      z.strictObject({
        name,
        type: z.literal('fs').default('fs'),
        pathname: z.string().optional(),
        public: z.boolean().default(false),
      }),
    )
    .default([]),
  auth: z
    .array(
      z.strictObject({
        access_key_id: z.string().min(3).max(128),
        secret_access_key: z.string().min(8),
        account_id: name,
        name: name,
        email: z.email().optional(),
        admin: z.boolean().default(false),
        policy: z.array(grant).default([{ bucket: '*', actions: ['s3:*'] }]),
      }),
    )
    .default([]),
});

export type ConfigFile = z.output<typeof configSchema>;
