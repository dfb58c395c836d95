import { privateIfKnown } from '../../auth/private_use.ts';
import { isGarbled } from '../../base/files/text_file.ts';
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
  const list = config.auth
    .map(toCredential)
    .map((key) => (limitsKnownKeys(config) ? privateIfKnown(key) : key));
  return { credentials: staticCredentials(list), accounts: staticAccounts(list) };
}

/**
 * Returns whether keys with well-known secrets work only from private networks. Users may have got such keys while the
 * store ran under the name `minio`, so this also holds where no new ones are accepted.
 */
export function limitsKnownKeys(config: Config): boolean {
  const { well_known_keys: accepts, well_known_in_public: isPublic } = config.minio;
  return !isPublic && (accepts || !hasKnownKey(config));
}

/** Returns the note of `health` for a root password that is garbled or well known. */
export function knownKeyNotes(config: Config): string[] {
  if (config.auth.some((key) => isGarbled(key.secret_access_key)))
    return [
      "the root password has U+FFFD in place of bytes that aren't UTF-8, which makes it easier to guess; save it as UTF-8, and start s3d again",
    ];
  if (!config.minio.well_known_keys || !hasKnownKey(config)) return [];
  return [knownPasswordWarning({ isPublic: config.minio.well_known_in_public })];
}

export function knownPasswordWarning({ isPublic }: { readonly isPublic: boolean }): string {
  return isPublic
    ? 'everybody knows this password, so whoever reaches the store or its disks has all its data'
    : "the root password is well known, so it works only from private addresses; but NAT, a container's published port or a proxy can hide a public address, so choose another, with the last one in MINIO_ROOT_PASSWORD_OLD";
}

function hasKnownKey({ auth }: Config): boolean {
  return auth.map(toCredential).some(isExampleKey);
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
