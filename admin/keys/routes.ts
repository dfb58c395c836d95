import type { Hono } from 'hono';
import { given } from '../../base/given.ts';
import type { Directory } from '../../iam/store/directory.ts';
import { adminActor } from '../http/actor.ts';
import { keyGrants } from '../http/key_rights.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { keys as api } from './api.ts';

const maxBucketsOfNewStore = 5;
const firstActions = ['s3:ListAllMyBuckets', 's3:CreateBucket', 's3:ListBucket', 's3:PutObject'];

export function keyRoutes({ users, directory, backend }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(api);
  if (users === undefined || directory === undefined) return router;

  router.serve('POST /users/{name}/chosen-keys', async ({ path, body }, c) => {
    const { access_key_id: accessKeyId, secret_access_key: secretAccessKey } = body.chosen;
    const terms = given({ expiresMs: body.expires, description: body.description, policy: body.document });
    await users
      .by(adminActor(c, 'key add'))
      .addKey(path.name, Object.keys(terms).length > 0 ? terms : undefined, { accessKeyId, secretAccessKey });
    // Until the key exists, its ID may be a secret in the wrong field.
    c.set('subject', { terms, createdKey: accessKeyId });
    return body.chosen;
  });

  router.serve('POST /keys/{id}/terms', async ({ path, body }, c) => {
    const terms = { expiresMs: body.expires, description: body.description, policy: body.document };
    c.set('subject', { terms });
    await users.by(adminActor(c, 'key edit')).editKey(path.id, terms);
    return { status: 'done' as const };
  });

  router.serve('GET /key-uses', async ({ query }) => {
    const uses = await Promise.all(
      query.ids.split(',').map(async (id) => {
        const use = await directory.lastUse(id);
        return use === undefined ? [] : [{ access_key_id: id, last_used: new Date(use.atMs).toISOString() }];
      }),
    );
    return { uses: uses.flat() };
  });

  router.serve('GET /first-steps', async (_, c) => {
    if (!firstActions.every((action) => keyGrants(c, action)))
      return { allowed: false, has_bucket: false, has_key: false, has_object: false };
    const { owner } = c.var;
    const { buckets, next } = await backend.listBuckets({
      owner,
      ofAllOwners: true,
      maxBuckets: maxBucketsOfNewStore,
    });
    let hasObject = next !== undefined;
    for (const { name: bucket } of buckets) {
      // The caller's right to list was checked above.
      const request = { bucket, prefix: '', maxKeys: 1, authorize: () => undefined };
      hasObject ||= (await backend.listObjectVersions(request)).versions.length > 0;
    }
    return {
      allowed: true,
      has_bucket: buckets.length > 0,
      has_key: await hasKey(directory),
      has_object: hasObject,
    };
  });
  return router;
}

async function hasKey(directory: Directory): Promise<boolean> {
  for await (const { keys } of directory.allUsers()) if (keys.length > 0) return true;
  return false;
}
