import type { Hono } from 'hono';
import { BackendError } from '../../backend/errors.ts';
import {
  tenantKey,
  type RateLimit,
  type StoredRateLimits,
  type Tenant,
} from '../../backend/rate_limits/rows.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { nameInSlot } from '../../iam/store/reader.ts';
import { HttpError } from '../http/errors.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { rateLimits as api, type DescribedRateLimit } from './api.ts';

const lookupsAtOnce = 8;

interface Sources extends Pick<AdminOptions, 'backend' | 'accounts' | 'directory' | 'access'> {
  readonly limits: StoredRateLimits;
  /** Returns the accounts of the people who sign in through a provider. These need no user. */
  readonly providerAccounts: () => readonly string[];
}

/** A tenant as an administrator writes it. */
type Written = Pick<Tenant, 'kind' | 'name'>;

/** Routes for the rate limits. They don't pass the S3 API, so no limit keeps an administrator from lifting one. */
export function rateLimitRoutes(sources: Sources): Hono<AdminEnv> {
  const router = new Router(api);
  const { limits } = sources;

  router.serve('GET /rate-limits', async () => {
    const sorted = (await limits.list()).toSorted((a, b) => (tenantKey(a) < tenantKey(b) ? -1 : 1));
    const described = await mapConcurrently(sorted, lookupsAtOnce, async (limit) => {
      const { kind, name, accountId } = limit;
      const found = await findTenants(sources, {
        kind,
        name: kind === 'user' ? `${accountId}:${name}` : name,
      });
      return describe(limit, { exists: found.some((tenant) => tenant.accountId === accountId) });
    });
    return { limits: described };
  });
  router.serve('PUT /rate-limits/{kind}/{name}', async ({ path, body }, c) => {
    c.set('subject', body);
    const tenant = onlyOne(await findTenants(sources, path));
    if (tenant === undefined)
      throw new HttpError(`there is no ${path.kind} '${path.name}'`, { code: 'NoSuchTenant', status: 404 });
    const limit = {
      ...tenant,
      requestsPerSecond: body.requests_per_second,
      bytesPerSecond: body.bytes_per_second,
    };
    await limits.set(limit);
    return describe(limit, { exists: true });
  });
  router.serve('DELETE /rate-limits/{kind}/{name}', async ({ path }) => {
    const limit = onlyOne((await limits.list()).filter((one) => isMeant(one, path)));
    if (limit === undefined) {
      const message = `${path.kind} '${path.name}' has no rate limit`;
      throw new HttpError(message, { code: 'NoSuchRateLimit', status: 404 });
    }
    await limits.set({ kind: limit.kind, accountId: limit.accountId, name: limit.name });
    return { status: 'done' } as const;
  });
  return router;
}

async function findTenants(sources: Sources, written: Written): Promise<Tenant[]> {
  const { kind, name } = written;
  if (kind === 'user') return findUsers(sources, written);
  if (kind === 'account') {
    const exists =
      sources.providerAccounts().includes(name) || (await sources.accounts?.byId(name)) !== undefined;
    return exists ? [{ kind, accountId: name, name }] : [];
  }
  try {
    const { owner } = await sources.backend.headBucket({ bucket: name, authorize: () => undefined });
    return [{ kind, accountId: owner.id, name }];
  } catch (error) {
    if (error instanceof BackendError && error.code === 'NoSuchBucket') return [];
    throw error;
  }
}

/** Finds the users of the config and those of the directory. People of a provider count only for their account. */
async function findUsers({ directory, access }: Sources, written: Written): Promise<Tenant[]> {
  const stored = (await directory?.usersNamed(nameInSlot(written.name))) ?? [];
  const users = [
    ...(access?.configured ?? []).map(({ accountId, displayName }) => ({ accountId, name: displayName })),
    ...stored.filter(({ external }) => external === undefined),
  ].map(({ accountId, name }): Tenant => ({ kind: 'user', accountId, name }));
  const meant = users.filter((user) => isMeant(user, written));
  return [...new Map(meant.map((user) => [tenantKey(user), user])).values()];
}

function isMeant(tenant: Tenant, { kind, name }: Written): boolean {
  if (tenant.kind !== kind) return false;
  const own = `${tenant.accountId}:`;
  const bare = kind === 'user' && name.startsWith(own) ? name.slice(own.length) : name;
  return tenantKey({ ...tenant, name: bare }) === tenantKey(tenant);
}

function onlyOne<T extends Tenant>([one, other]: readonly T[]): T | undefined {
  if (one === undefined || other === undefined) return one;
  throw new BackendError(
    'InvalidArgument',
    `several accounts have a user '${one.name}'; add the account, as in '${one.accountId}:${one.name}' or '${other.accountId}:${other.name}'`,
  );
}

function describe(limit: RateLimit, { exists }: { readonly exists: boolean }): DescribedRateLimit {
  return {
    kind: limit.kind,
    name: limit.name,
    account_id: limit.accountId,
    requests_per_second: limit.requestsPerSecond ?? null,
    bytes_per_second: limit.bytesPerSecond ?? null,
    exists,
  };
}
