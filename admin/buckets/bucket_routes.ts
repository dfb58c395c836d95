import type { Hono } from 'hono';
import type { BucketInfo, Owner } from '../../backend/backend.ts';
import { checkListingText } from '../../backend/engine/object_keys.ts';
import { given } from '../../base/given.ts';
import { requireGrant } from '../../s3/authorization.ts';
import type { Call } from '../../s3/exchange.ts';
import type { Reply } from '../../s3/http/reply.ts';
import { createBucket, headerSettings } from '../../s3/operations/buckets/create_bucket.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { Router } from '../http/router.ts';
import { invalidParameter } from '../http/validation.ts';
import { answerByS3, jsonReply } from '../http/s3_entrance.ts';
import { objects, type Bucket } from './api.ts';

/** Returns the routes for the buckets of all accounts. None of them shows what a bucket contains. */
export function bucketRoutes(options: AdminOptions): Hono<AdminEnv> {
  const { backend, region, accounts, resetTagIndex } = options;
  const router = new Router(objects);

  router.serve('GET /buckets', async ({ query: { owner, prefix, marker, max_buckets: maxBuckets } }, c) => {
    checkListingText('prefix', prefix);
    checkListingText('marker', marker);
    const page = await backend.listBuckets({
      // The account isn't looked up, because buckets outlive the last user of their account.
      owner: owner === undefined ? c.var.owner : { id: owner, displayName: '' },
      ofAllOwners: owner === undefined,
      maxBuckets,
      ...given({ prefix, startAfter: marker }),
    });
    return { buckets: page.buckets.map(describeBucket), next_marker: page.next ?? null };
  });

  const findAccount = async (name: string): Promise<Owner> => {
    const account = (await accounts?.byId(name)) ?? (await accounts?.byEmail(name));
    if (account !== undefined) return { id: account.id, displayName: account.displayName };
    throw invalidParameter('owner', `no account has the ID or email address '${name.slice(0, 128)}'`);
  };

  router.serveRaw('POST /buckets', ({ query: { name: bucket, owner: account } }, c) => {
    c.set('subject', { bucket, ...given({ owner: account }) });
    const handle = async (call: Call): Promise<Reply> => {
      const caller = requireGrant(call, 's3:CreateBucket', bucket);
      const owner = account === undefined ? caller : await findAccount(account);
      const settings = await headerSettings(call, owner);
      const created = await call.services.backend.createBucket({ bucket, owner, region, settings });
      return jsonReply(201, describeBucket(created));
    };
    return answerByS3(c, options, { method: 'PUT', bucket, operation: { name: createBucket.name, handle } });
  });

  if (resetTagIndex !== undefined) {
    router.serve('POST /buckets/{bucket}/tag-index/reset', async ({ path }) => {
      await resetTagIndex(path.bucket);
      return { status: 'ok' } as const;
    });
  }
  return router;
}

export function describeBucket(bucket: BucketInfo): Bucket {
  return {
    name: bucket.name,
    created: new Date(bucket.createdMs).toISOString(),
    owner: bucket.owner.id,
    owner_name: bucket.owner.displayName,
  };
}
