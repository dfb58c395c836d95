import { rateLimitRoutes } from '../../admin/rate_limits/routes.ts';
import { StoredRateLimits } from '../../backend/rate_limits/rows.ts';
import type { Feature, OpenBackend } from './feature.ts';

/** Lets administrators set the rates of tenants. The S3 API of each thread holds them to these. */
export const rateLimits: Feature = {
  routes: (admin, gateway) =>
    rateLimitRoutes({
      ...admin,
      limits: storedLimits(gateway),
      providerAccounts: () => {
        const { oidc, ldap } = gateway.context.settings.current;
        return [...oidc, ldap].flatMap((provider) => provider?.account_id ?? []);
      },
    }),
};

export function storedLimits({ state, engine }: OpenBackend): StoredRateLimits {
  return new StoredRateLimits(state, engine.requireFormat);
}
