import { z } from 'zod';
import { byteRate, requestRate } from '../../control/schema.ts';
import { named, oneOf, outcome, text, type Json, type Routes } from '../http/route.ts';

const kind = oneOf(['account', 'user', 'bucket']);

const rateLimit = named('RateLimit', {
  kind,
  name: text.describe('For an account, its ID.'),
  account_id: text,
  requests_per_second: z.int().nullable(),
  bytes_per_second: z.int().nullable(),
  exists: z.boolean().describe('False if the tenant is gone. The limit holds again if it returns.'),
});
export type DescribedRateLimit = Json<typeof rateLimit>;

const ofTenant = z.object({
  kind,
  name: text.describe("An account's ID, a bucket, or a user as NAME or ACCOUNT:NAME."),
});

/** Requests and bytes a second for accounts, users and buckets. */
export const rateLimits = {
  'GET /rate-limits': {
    id: 'listRateLimits',
    summary: 'Lists the rate limits of accounts, users and buckets.',
    answer: named('RateLimitList', { limits: z.array(rateLimit) }),
  },
  'PUT /rate-limits/{kind}/{name}': {
    id: 'setRateLimit',
    summary:
      'Sets the rates of an account, a user or a bucket, for all gateways together. A rate that is left out has no limit.',
    path: ofTenant,
    body: z
      .strictObject({ requests_per_second: requestRate.optional(), bytes_per_second: byteRate.optional() })
      .refine((rates) => Object.keys(rates).length > 0, 'expected requests_per_second or bytes_per_second'),
    answer: rateLimit,
  },
  'DELETE /rate-limits/{kind}/{name}': {
    id: 'removeRateLimit',
    summary: 'Removes a rate limit, also that of a tenant that is gone.',
    path: ofTenant,
    answer: outcome,
  },
} satisfies Routes;
