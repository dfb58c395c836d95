import { given } from '../../base/given.ts';
import type { AccountDirectory, Credential, CredentialStore } from '../../auth/credentials.ts';
import { isExampleKey } from '../../auth/example_keys.ts';
import { staticAccounts, staticCredentials } from '../../auth/static_credentials.ts';
import type { Config } from '../config/config.ts';
import { UsageError } from '../errors.ts';
import { exposedAddress } from '../config/network.ts';
import { adminAddress, type Roles } from '../config/roles.ts';

/** Returns the access keys and accounts in `[[auth]]` of the config. */
export function openCredentials(config: Config): {
  readonly credentials: CredentialStore;
  readonly accounts: AccountDirectory;
} {
  const list = config.auth.map(toCredential);
  return { credentials: staticCredentials(list), accounts: staticAccounts(list) };
}

/**
 * Refuses the keys of the example configs if other hosts can reach a listener, because everybody knows these keys.
 * @throws UsageError
 */
export function refuseExampleKeys(config: Config, roles: Roles): void {
  const listeners = [...(roles.gateway ? [config, adminAddress(config)] : []), ...roles.nodes, ...roles.dbs];
  const isProxied = roles.gateway && config.proxy.trusted.length > 0;
  const [exposed = isProxied ? 'a gateway behind a proxy' : undefined] = listeners.flatMap(
    (listener) => exposedAddress(listener) ?? [],
  );
  if (exposed === undefined) return;
  const pairs = [
    ...config.auth.map((auth) => ({ table: 'auth', ...auth })),
    ...roles.dbs.map((db) => ({ table: 'db', ...db })),
  ];
  for (const pair of pairs) {
    if (!isExampleKey({ accessKeyId: pair.access_key_id, secretAccessKey: pair.secret_access_key })) continue;
    throw new UsageError(
      `${config.file}: ${pair.table}: '${pair.access_key_id}' is an example or default pair, which is refused on ${exposed}; ` +
        'make a secret of your own (openssl rand -base64 30)',
    );
  }
}

export function toCredential(auth: Config['auth'][number]): Credential {
  return {
    accessKeyId: auth.access_key_id,
    secretAccessKey: auth.secret_access_key,
    accountId: auth.account_id,
    displayName: auth.name,
    admin: auth.admin,
    ...given({ email: auth.email }),
    policy: auth.policy,
  };
}
