import { Hono } from 'hono';
import type { BucketInfo, Owner } from '../../backend/backend.ts';
import { checkListingText } from '../../backend/engine/object_keys.ts';
import { given } from '../../base/given.ts';
import { requireGrant } from '../../s3/authorization.ts';
import type { Call } from '../../s3/exchange.ts';
import type { Reply } from '../../s3/http/reply.ts';
import { createBucket, headerSettings } from '../../s3/operations/buckets/create_bucket.ts';
import { needsGrant } from '../http/key_rights.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { answerRestError } from '../http/rest_errors.ts';
import { invalidParameter, pageLimit } from '../http/rest_query.ts';
import { answerByS3, jsonReply } from '../http/s3_entrance.ts';

/** Returns the routes for the buckets of all accounts. None of them shows what a bucket contains. */
export function bucketRoutes(options: AdminOptions): Hono<AdminEnv> {
  const { backend, region, accounts, resetTagIndex } = options;
  const app = new Hono<AdminEnv>();

  app.get('/buckets', needsGrant('s3:ListAllMyBuckets'), async (c) => {
    const { owner, prefix, marker } = c.req.query();
    checkListingText('prefix', prefix);
    checkListingText('marker', marker);
    if (owner === '') throw invalidParameter('owner', 'expected the ID of an account');
    const page = await backend.listBuckets({
      // The account isn't looked up, because buckets outlive the last user of their account.
      owner: owner === undefined ? c.var.owner : { id: owner, displayName: '' },
      ofAllOwners: owner === undefined,
      maxBuckets: pageLimit(c, { name: 'max_buckets', max: 10_000 }),
      ...given({ prefix, startAfter: marker }),
    });
    return c.json({ buckets: page.buckets.map(describeBucket), next_marker: page.next ?? null });
  });

  const findAccount = async (name: string): Promise<Owner> => {
    const account = (await accounts?.byId(name)) ?? (await accounts?.byEmail(name));
    if (account !== undefined) return { id: account.id, displayName: account.displayName };
    throw invalidParameter('owner', `no account has the ID or email address '${name.slice(0, 128)}'`);
  };

  app.post('/buckets', (c) => {
    const { name: bucket, owner: account } = c.req.query();
    if (bucket === undefined)
      return c.json({ error: 'InvalidArgument', message: 'expected ?name=BUCKET' }, 400);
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
    app.post('/buckets/:bucket/tag-index/reset', async (c) => {
      await resetTagIndex(c.req.param('bucket'));
      return c.json({ status: 'ok' });
    });
  }

  app.onError(answerRestError);
  return app;
}

export function describeBucket(bucket: BucketInfo): object {
  return {
    name: bucket.name,
    created: new Date(bucket.createdMs).toISOString(),
    owner: bucket.owner.id,
    owner_name: bucket.owner.displayName,
  };
}
