import type { Routes } from '../http/route.ts';
import { accountBuckets } from './buckets_api.ts';
import { clients } from './client_api.ts';
import { lifecyclePreview } from './lifecycle_api.ts';
import { offers } from './offers_api.ts';
import { policies } from './policy_api.ts';

/** Routes that every valid key or session may call. Their paths begin with `/account/`, and each checks the caller's rights. */
export const account = {
  ...clients,
  ...policies,
  ...accountBuckets,
  ...lifecyclePreview,
  ...offers,
} satisfies Routes;
