/** MinIO's reports on the replication of a bucket. */
import { RemoteError } from '../../backend/remotes/remote.ts';
import {
  replicationOf,
  type ReplicationReports,
  type RouteQueue,
} from '../../backend/replication_configuration.ts';
import { S3Error } from '../errors.ts';
import type { Call, Exchange } from '../exchange.ts';
import { emptyReply, type Reply } from '../http/reply.ts';
import type { Operation } from '../operation.ts';
import { targetArn } from '../replication/minio_form.ts';
import { bucketRequest } from '../request/bucket_request.ts';

/** Returns the operation if the request asks for one of the reports. */
export function replicationReport(
  { method, resource, query }: Exchange,
  reports: ReplicationReports | undefined,
): Operation | undefined {
  if (reports === undefined || method !== 'GET' || resource?.level !== 'bucket') return undefined;
  if (query?.get('replication-metrics') === '2')
    return { name: 'GetBucketReplicationMetrics', handle: (call) => metrics(call, reports) };
  if (query?.has('replication-check') === true)
    return { name: 'CheckBucketReplication', handle: (call) => check(call, reports) };
  return undefined;
}

/** s3d knows what waits, but not what each bucket has sent. So those counters and the rates are absent. */
async function metrics(call: Call, reports: ReplicationReports): Promise<Reply> {
  await requireRules(call);
  const routes = await reports.status(call.bucket);
  const sum = (of: (route: RouteQueue) => number): number => routes.reduce((all, one) => all + of(one), 0);
  // Scripts take an empty queue for the end, so work of unknown size counts as one version.
  const count = sum((one) => Math.max(one.backlog, Number(one.isBackfilling || one.isUnconfirmed)));
  const currStats = {
    Stats: Object.fromEntries(routes.map((one) => [targetArn(one), { failed: failures(one.failed) }])),
    failed: failures(sum((one) => one.failed)),
    queued: { curr: { count, bytes: sum((one) => one.backlogBytes) } },
  };
  const body = JSON.stringify({ uptime: Math.floor(process.uptime()), currStats });
  return { status: 200, headers: { 'content-type': 'application/json' }, body };
}

/** A version that has failed counts in every period until it is sent. */
function failures(count: number): object {
  return { lastMinute: { count }, lastHour: { count }, totals: { count } };
}

async function check(call: Call, reports: ReplicationReports): Promise<Reply> {
  await requireRules(call);
  try {
    await reports.check(call.bucket, call.signal);
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    // The error of a connection can name the remote's address, which only administrators may know.
    const why = error.code === 'InvalidDestination' ? error.message : error.code;
    throw new S3Error('InvalidRequest', `A destination can't take replicas: ${why}.`);
  }
  return emptyReply(200);
}

async function requireRules(call: Call): Promise<void> {
  const bucket = await call.services.backend.headBucket(
    bucketRequest(call, 's3:GetReplicationConfiguration'),
  );
  if (replicationOf(bucket) === undefined)
    throw new S3Error('ReplicationConfigurationNotFoundError', '', { BucketName: call.bucket });
}
