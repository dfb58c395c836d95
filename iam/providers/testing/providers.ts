import { Readable } from 'node:stream';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import type { OidcOptions } from '../options.ts';
import { Providers, type ProvidersOptions } from '../providers.ts';

export const accountId = '111111111111';
export const noRights = { policies: [], groups: [], admin: false };

/** Returns the settings of a provider whose people all get the policy `read`. */
export function oidcOptions(issuer: string, more: Partial<OidcOptions> = {}): OidcOptions {
  const rules = [{ ...noRights, claim: 'sub', value: '*', policies: ['read'] }];
  const names = { name: 'company', label: 'Company', audiences: ['s3d'], contextClaims: [] };
  return { ...names, issuer, accountId, reach: 'secure', rules, ...more };
}

/** Returns a directory whose account has the policies `read` and `write`, the group `staff`, and these providers. */
export function smallDirectory(urls: readonly string[] = []): ProvidersOptions['directory'] {
  const entities = [
    ...['read', 'write'].map((name) => ({ kind: 'policy', name })),
    { kind: 'group', name: 'staff' },
    ...urls.map((url) => ({ kind: 'provider', name: url.replace(/^\w+:\/\//, ''), url, clientIds: ['app'] })),
  ].map((entity) => ({ ...entity, accountId, path: '/' }));
  const find = (wanted: { kind: string; accountId: string; name: string }): Promise<never> =>
    Promise.resolve(
      entities.find(
        ({ kind, name }) => kind === wanted.kind && name === wanted.name && wanted.accountId === accountId,
      ) as never,
    );
  return {
    find,
    list: () => Readable.from([]),
    findPolicy: (account, name) => find({ kind: 'policy', accountId: account, name }),
  };
}

export function testProviders(options: Partial<ProvidersOptions>): {
  providers: Providers;
  clock: ManualClock;
  warnings: string[];
} {
  const clock = new ManualClock();
  const warnings: string[] = [];
  const logger = { ...quietLogger, warn: (fields: object) => void warnings.push(JSON.stringify(fields)) };
  const providers = new Providers({ oidc: [], directory: smallDirectory(), clock, logger, ...options });
  return { providers, clock, warnings };
}

/** Returns `accepted`, or the code of the refusal. */
export function outcomeOf(login: Promise<unknown>): Promise<string> {
  return login.then(
    () => 'accepted',
    (error: unknown) => (error as { code?: string }).code ?? String(error),
  );
}
