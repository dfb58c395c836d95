import type { Context } from 'hono';
import type { Backend } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { S3Error } from '../errors.ts';
import type { Exchange, S3Env } from '../exchange.ts';
import type { Query } from '../http/query.ts';
import { emptyReply } from '../http/reply.ts';
import type { Answerer } from '../middleware/answer.ts';
import { answerMinioAdminCall, type MinioAdminPort } from './admin_call.ts';

/** Kind of health check: `ready` passes if the gateway can serve reads, `write` if it can also store new objects. */
export type HealthCheck = 'ready' | 'write';

/** Returns whether the gateway passes a check. */
export type Health = (check: HealthCheck) => Promise<boolean>;

interface MinioOptions {
  readonly backend: Pick<Backend, 'headBucket'>;
  readonly health: Health | undefined;
  readonly answerer: Answerer;
  /** Absent unless `[minio] api` is on. */
  readonly admin?: MinioAdminPort | undefined;
}

/** MinIO reserves this name for its own paths. Here a bucket may have it. */
const bucket = 'minio';
/** Time for which an unsigned request waits to learn whether that bucket exists. Kubernetes gives a probe one second. */
const lookupMs = 500;

const checks: ReadonlyMap<string, HealthCheck | 'live'> = new Map([
  ['health/live', 'live'],
  ['health/ready', 'ready'],
  ['health/cluster/read', 'ready'],
  ['health/cluster', 'write'],
]);

/** Our commands, by a word in the path of MinIO's admin API. The first row that fits counts. */
const commands: readonly (readonly [RegExp, string])[] = [
  [/kms\//, 's3d admin encryption'],
  [/site-replication/, 's3d admin site'],
  [/replication/, 's3d admin replication'],
  [/quota/, 's3d admin bucket quota'],
  [/service-account|access-key/, 's3d admin key'],
  [/user|polic|group|iam/, 's3d admin user'],
  [/config/, 's3d admin config'],
  [/heal(?!th)/, 's3d admin heal'],
  [/rebalance/, 's3d admin rebalance'],
  [/pools/, 's3d admin node'],
  [/speedtest/, 's3d admin speedtest'],
  [/trace/, 's3d admin trace'],
  [/\/log$/, 's3d admin logs'],
  [/healthinfo/, 's3d admin diagnose'],
  [/info$/, 's3d admin info'],
];

/**
 * Answers the requests that tools and probes for MinIO send to the S3 port: health checks with our health, the others
 * with the name of our own way. It runs before authentication, because `mc` signs some of them in ways that S3 refuses, and
 * an error about the signature would send its user the wrong way. No answer tells anything about stored data.
 */
export function minioApi({
  backend,
  health,
  answerer,
  admin,
}: MinioOptions): (c: Context<S3Env>) => Promise<Response | undefined> {
  const isForBucket = bucketLookup(backend);
  return async function minio(c) {
    const exchange = c.get('exchange');
    const { resource, method, query } = exchange;
    if (resource === undefined || resource.website === true || c.env.translated !== undefined)
      return undefined;
    if (method === 'GET' && resource.level !== 'object' && query !== undefined)
      refuseExtensions(query, admin !== undefined);
    if (resource.bucket !== bucket || resource.hosted === true) return undefined;
    const { key } = resource;
    if (/^(?:admin|kms)\/v\d+\//.test(key) && (hasEmptyRegion(exchange) || !(await isForBucket(exchange)))) {
      // The console signs whatever path a page asks for.
      if (admin !== undefined && c.env.isSignedHere !== true)
        return answerer.answer(c, await answerMinioAdminCall(exchange, admin));
      throw missing('admin API', `${commandFor(key)}, or set api = true in [minio] of the config`);
    }
    if (method !== 'GET' && method !== 'HEAD') return undefined;
    if (
      /^(?:v2\/metrics|metrics\/v3|prometheus\/metrics)(?:\/|$)/.test(key) &&
      ((admin !== undefined && hasBearerToken(exchange)) || !(await isForBucket(exchange)))
    ) {
      if (admin !== undefined)
        return answerer.answer(c, await answerMinioAdminCall(exchange, admin, 'MinioMetrics'));
      throw missing('metrics', '/metrics of the admin listener');
    }
    const check = checks.get(key);
    if (check === undefined || (await isForBucket(exchange))) return undefined;
    // This asks whether the node may be taken down. A 200 that only means "healthy now" could cost the quorum.
    if (query?.get('maintenance') === 'true')
      throw missing('check for maintenance', "'s3d admin heal status'");
    if (health === undefined) return undefined;
    exchange.operation = 'Health';
    return answerer.answer(c, emptyReply(check === 'live' || (await health(check)) ? 200 : 503));
  };
}

/** Refuses MinIO's own reads of a bucket, which would otherwise be answered with a listing. */
function refuseExtensions(query: Query, isOn: boolean): void {
  if (query.get('events')?.startsWith('s3:') === true)
    throw missing('stream of events', "'s3d admin trace', or the notifications of the bucket");
  if (isOn && (query.get('replication-metrics') === '2' || query.has('replication-check'))) return;
  if (
    ['replication-metrics', 'replication-check', 'replication-reset-status'].some((name) => query.has(name))
  )
    throw missing('reports on replication', "'s3d admin replication status'");
}

/** Returns the error for a path of MinIO's admin API that has no route. */
export function missingAdminRoute(path: string): S3Error {
  return new S3Error(
    'NotImplemented',
    `This is s3d, which doesn't have this part of MinIO's admin API. Use ${commandFor(path)}`,
  );
}

function commandFor(path: string): string {
  if (path.endsWith('/service')) return 'the service manager or container runtime that runs s3d';
  if (path.endsWith('-config-kv'))
    return "'s3d admin config', or for events the server's variables MINIO_NOTIFY_*";
  return `'${commands.find(([word]) => word.test(path))?.[1] ?? 's3d help'}'`;
}

function missing(theirs: string, ours: string): S3Error {
  return new S3Error('NotImplemented', `This is s3d, which doesn't have MinIO's ${theirs}. Use ${ours}`);
}

/** Returns whether the request has a token as a scrape does. No request for an object can. */
function hasBearerToken({ headers }: Exchange): boolean {
  return /^Bearer /i.test(headers.get('authorization') ?? '');
}

/** Returns whether the request is signed as `mc admin` does it. No request for an object can be. */
function hasEmptyRegion({ headers }: Exchange): boolean {
  return headers.get('authorization')?.includes('//s3/aws4_request') === true;
}

/**
 * Returns a function that tells whether a request is for an object of a bucket named `minio`. A signed request waits for the
 * database, and fails with it. For others the last answer then counts, so that a liveness probe doesn't fail.
 */
function bucketLookup(backend: MinioOptions['backend']): (exchange: Exchange) => Promise<boolean> {
  let existed = false;
  const look = async (signal: AbortSignal): Promise<boolean> => {
    try {
      await backend.headBucket({ bucket, signal, authorize: () => undefined });
      return (existed = true);
    } catch (error) {
      if (error instanceof BackendError && error.code === 'NoSuchBucket') return (existed = false);
      throw error;
    }
  };
  return async ({ headers, query, signal }) => {
    const isSigned =
      headers.has('authorization') ||
      query?.has('X-Amz-Signature') === true ||
      query?.has('Signature') === true;
    if (isSigned) return look(signal);
    const lookup = new AbortController();
    const looking = look(lookup.signal).catch((error: unknown) => {
      // The readiness checks report a database that fails.
      if (error instanceof BackendError || lookup.signal.aborted) return existed;
      throw error;
    });
    const exists = await withTimeout(looking, { ms: lookupMs, late: () => existed });
    lookup.abort();
    return exists;
  };
}
