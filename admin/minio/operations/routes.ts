import assert from 'node:assert';
import type { Bucket } from '../../../backend/backend.ts';
import { readBucket } from '../../../backend/engine/read_bucket.ts';
import { BackendError } from '../../../backend/errors.ts';
import type { MinioCall } from '../call.ts';
import type { MinioRoute } from '../route.ts';
import { serverInfo, storageInfo } from './info.ts';
import { getQuota, quotaBody, setQuota } from './quotas.ts';
import { listTargets, removeTarget, setTarget, targetBody } from './targets.ts';
import {
  addTier,
  checkTier,
  listTiers,
  removeTier,
  setTierKey,
  tierBody,
  tierKeyBody,
  tierStatistics,
  type TierPorts,
} from './tiers.ts';
import { dataUsage } from './usage.ts';

const rows: readonly Omit<MinioRoute, 'needs'>[] = [
  {
    method: 'GET',
    path: 'info',
    action: 'admin:ServerInfo',
    handle: ({ options, request }) => serverInfo(options, new Map(request.headers).get('host')?.[0] ?? ''),
  },
  {
    method: 'GET',
    path: 'storageinfo',
    action: 'admin:StorageInfo',
    handle: ({ options }) => storageInfo(options),
  },
  {
    method: 'GET',
    path: 'datausageinfo',
    action: 'admin:DataUsageInfo',
    handle: (call) => dataUsage(call.options, (accountId) => call.reaches(accountId)),
  },
  {
    method: 'GET',
    path: 'get-bucket-quota',
    action: 'admin:GetBucketQuota',
    handle: async (call) => getQuota(await bucketOf(call)),
  },
  {
    method: 'PUT',
    path: 'set-bucket-quota',
    action: 'admin:SetBucketQuota',
    body: 'plain',
    handle: async (call) =>
      setQuota(call.options, { ...call.json(quotaBody), bucket: (await bucketOf(call)).name }),
  },
  {
    method: 'GET',
    path: 'list-remote-targets',
    action: 'admin:GetBucketTarget',
    async handle(call) {
      const source = await bucketOf(call);
      const isWanted = ['', 'replication'].includes(call.query.get('type') ?? '');
      return isWanted ? listTargets(portsOf(call), source) : [];
    },
  },
  {
    method: 'PUT',
    path: 'set-remote-target',
    action: 'admin:SetBucketTarget',
    body: 'sealed',
    async handle(call) {
      const source = await bucketOf(call);
      const target = call.json(targetBody);
      const isUpdate = call.query.get('update') === 'true';
      const arn = await setTarget(portsOf(call), { source, target, isUpdate });
      // Only now, because an endpoint that is refused may contain a password.
      call.subject = { ...call.subject, endpoint: target.endpoint, arn };
      return arn;
    },
  },
  {
    method: 'DELETE',
    path: 'remove-remote-target',
    action: 'admin:SetBucketTarget',
    status: 204,
    async handle(call) {
      const arn = call.parameter('arn');
      await removeTarget(portsOf(call), { source: await bucketOf(call), arn });
      call.subject = { ...call.subject, arn };
    },
  },
  { method: 'GET', path: 'tier', action: 'admin:ListTier', handle: (call) => listTiers(portsOf(call)) },
  {
    method: 'GET',
    path: 'tier-stats',
    action: 'admin:ListTier',
    handle: (call) => tierStatistics(portsOf(call)),
  },
  {
    method: 'PUT',
    path: 'tier',
    action: 'admin:SetTier',
    body: 'sealed',
    status: 204,
    async handle(call) {
      call.subject = await addTier(portsOf(call), call.json(tierBody));
    },
  },
  {
    method: 'GET',
    path: 'tier/*',
    action: 'admin:ListTier',
    status: 204,
    handle: (call) => checkTier(portsOf(call), call.name),
  },
  {
    method: 'POST',
    path: 'tier/*',
    action: 'admin:SetTier',
    body: 'sealed',
    status: 204,
    handle: (call) => setTierKey(portsOf(call), { ...call.json(tierKeyBody), name: call.name }),
  },
  {
    method: 'DELETE',
    path: 'tier/*',
    action: 'admin:SetTier',
    status: 204,
    handle: (call) => removeTier(portsOf(call), call.name),
  },
];

/** The routes for the store's state, quotas, remote targets and tiers. */
export const operationRoutes: readonly MinioRoute[] = rows.map((row) => ({ ...row, needs: 'store' }));

/** Returns the bucket that the query names, and notes it for the audit log. */
async function bucketOf(call: MinioCall): Promise<Bucket> {
  const bucket = call.parameter('bucket');
  call.subject = { bucket };
  // Unlike `headBucket`, this has the bucket's ID, by which a target that leads back to it is recognized.
  const { row } = await readBucket(portsOf(call).engine, {
    bucket,
    authorize: ({ owner }) => {
      if (!call.reaches(owner.id))
        throw new BackendError('AccessDenied', 'Only administrators reach the buckets of other accounts');
    },
  });
  return row;
}

function portsOf({ options: { remotes, tiers } }: MinioCall): TierPorts {
  assert(tiers !== undefined, 'every gateway has tiers');
  return { ...remotes, tiers };
}
