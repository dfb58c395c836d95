/** Finds the changes that make the rate limits of an account, its users and its buckets as they are declared. */
import {
  tenantKey,
  type RateLimit,
  type StoredRateLimits,
  type Tenant,
} from '../../backend/rate_limits/rows.ts';
import { given } from '../../base/given.ts';
import { below, refuse } from '../../base/text/declaration_problems.ts';
import type { Change, Leftover } from './shapes.ts';
import type { Declaration } from './declaration.ts';
import { difference } from './difference.ts';

type DeclaredRates = Declaration['rate_limit'];

interface RatePlan {
  readonly steps: { readonly change: Omit<Change, 'done'>; readonly limit: RateLimit }[];
  readonly leftovers: Leftover[];
}

/** Changes nothing. It leaves the limits of tenants that the declaration doesn't name. */
export async function planRateLimits(
  { rate_limit: ofAccount, users = {}, buckets = {} }: Declaration,
  options: {
    readonly accountId: string;
    readonly prune: boolean;
    readonly rateLimits: StoredRateLimits | undefined;
  },
): Promise<RatePlan> {
  const { accountId, prune, rateLimits } = options;
  const stored = new Map((await rateLimits?.list())?.map((limit) => [tenantKey(limit), limit]));
  const plan: RatePlan = { steps: [], leftovers: [] };
  const compare = (tenant: Tenant, place: string, declared: DeclaredRates): void => {
    if (declared !== undefined && rateLimits === undefined) refuse(place, 'this store has no rate limits');
    const found = stored.get(tenantKey(tenant));
    const before = found?.accountId === accountId ? found : undefined;
    if (declared === undefined && !prune) {
      if (before !== undefined) plan.leftovers.push({ place });
      return;
    }
    const limit = {
      ...tenant,
      requestsPerSecond: declared?.requests_per_second,
      bytesPerSecond: declared?.bytes_per_second,
    };
    const [from, to] = [before && shown(before), shown(limit)];
    const fields = difference(from, to);
    const action = from === undefined ? 'create' : to === undefined ? 'delete' : 'change';
    if (fields.length > 0) plan.steps.push({ change: { action, place, fields }, limit });
  };
  // An account can have several files, and most say nothing about its limit.
  if (ofAccount !== undefined)
    compare({ kind: 'account', accountId, name: accountId }, 'rate_limit', ofAccount);
  for (const [name, { rate_limit: rates }] of Object.entries(users))
    compare({ kind: 'user', accountId, name }, below('users', name, 'rate_limit'), rates);
  for (const [name, { rate_limit: rates }] of Object.entries(buckets))
    compare({ kind: 'bucket', accountId, name }, below('buckets', name, 'rate_limit'), rates);
  return plan;
}

function shown({ requestsPerSecond, bytesPerSecond }: RateLimit): DeclaredRates {
  const rates = given({ requests_per_second: requestsPerSecond, bytes_per_second: bytesPerSecond });
  return Object.keys(rates).length === 0 ? undefined : rates;
}
