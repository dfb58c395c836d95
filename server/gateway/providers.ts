import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { systemClock } from '../../base/time/clock.ts';
import { isGarbled, readTextFile } from '../../base/files/text_file.ts';
import type { LdapOptions, OidcOptions, Secret } from '../../iam/providers/options.ts';
import { Providers, type ProvidersOptions } from '../../iam/providers/providers.ts';
import type { Config } from '../config/config.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from '../process/context.ts';

/**
 * Returns the identity providers of the config and of the IAM API. It contacts none of them.
 * @throws UsageError if the environment lacks a secret
 */
export function openProviders(
  { settings, logger, clock }: Pick<ProcessContext, 'settings' | 'logger' | 'clock'>,
  users: Pick<ProvidersOptions, 'directory' | 'onSignIn' | 'forToken' | 'storeBuiltIn'>,
): Providers {
  const optionsOf = (config: Config): Pick<ProvidersOptions, 'oidc' | 'ldap'> => ({
    oidc: config.oidc.map((table) => oidcOptions(config, table)),
    ldap: config.ldap && ldapOptions(config, config.ldap),
  });
  let used = settings.current;
  const providers = new Providers({
    ...optionsOf(used),
    ...users,
    logger,
    clock: { ...systemClock, nowMs: clock },
  });
  settings.onChange((config) => {
    // New providers would forget the issuers' keys, which keep logins working while an issuer is down.
    if (isDeepStrictEqual([config.oidc, config.ldap], [used.oidc, used.ldap])) return;
    used = config;
    providers.configure(optionsOf(config));
  });
  return providers;
}

/** Only warns, because the files are read when a login needs them, and may appear later. */
export async function warnOfUnreadableFiles({
  config,
  logger,
}: Pick<ProcessContext, 'config' | 'logger'>): Promise<void> {
  for (const table of [...config.oidc, ...(config.ldap ? [{ ...config.ldap, name: 'ldap' }] : [])]) {
    for (const [key, file] of Object.entries(table)) {
      if (!key.endsWith('_file') || typeof file !== 'string') continue;
      const path = resolve(config.base_path, file);
      await readFile(path).catch((error: unknown) => {
        const { code } = error as NodeJS.ErrnoException;
        if (key === 'ca_file' && path.endsWith('/CAs') && code === 'EISDIR') return;
        logger.warn(
          { provider: table.name, path },
          `provider '${table.name}': ${key} ${path} can't be read (${code}), so its logins fail; relative paths start at base_path`,
        );
      });
    }
  }
}

export function oidcOptions(config: Config, table: Config['oidc'][number]): OidcOptions {
  const {
    client_id: id,
    client_secret: value,
    client_secret_file: file,
    client_secret_env: variable,
  } = table;
  return {
    name: table.name,
    label: table.label ?? table.name,
    issuer: table.issuer,
    accountId: table.account_id,
    client:
      id === undefined
        ? undefined
        : { id, secret: secretOf(config, { value, file, variable }), scopes: table.scopes },
    audiences: [...(id === undefined ? [] : [id]), ...table.audiences],
    nameClaim: table.name_claim,
    policyClaim: table.policy_claim,
    groupsClaim: table.groups_claim,
    contextClaims: table.context_claims,
    rules: table.rules,
    reach: table.allow_http ? 'any' : 'secure',
    caFile: pathOf(config, table.ca_file),
    bearerToken: secretOf(config, { file: table.token_file }),
    minio:
      table.minio === true
        ? {
            rolePolicies: table.role_policies,
            usesUserinfo: table.userinfo === true,
            redirectUri: table.redirect_uri,
          }
        : undefined,
    jwksUrl: table.jwks_url,
    jwksFile: pathOf(config, table.jwks_file),
  };
}

export function ldapOptions(config: Config, table: NonNullable<Config['ldap']>): LdapOptions {
  const { bind_dn: dn, bind_password: value, bind_password_file: file, bind_password_env: variable } = table;
  const password = secretOf(config, { value, file, variable });
  return {
    url: table.url,
    label: table.label,
    accountId: table.account_id,
    caFile: pathOf(config, table.ca_file),
    isMinio: table.minio,
    skipsVerification: table.tls_skip_verify,
    startTls: table.start_tls,
    lookup: dn === undefined || password === undefined ? undefined : { dn, password },
    userBase: table.user_base,
    userFilter: table.user_filter,
    nameAttribute: table.name_attribute,
    groupBase: table.group_base,
    groupFilter: table.group_filter,
    rules: table.rules,
  };
}

function pathOf(config: Config, path: string | undefined): string | undefined {
  return path && resolve(config.base_path, path);
}

function secretOf(
  config: Config,
  { value, file, variable }: Partial<Record<'value' | 'file' | 'variable', string | undefined>>,
): Secret | undefined {
  const path = pathOf(config, file);
  if (path !== undefined) {
    return async () => {
      const secret = (await readTextFile(path)).replace(/\r?\n$/, '');
      if (secret === '') throw new Error(`${path} is empty`);
      return secret;
    };
  }
  const secret = variable === undefined ? value : (process.env[variable] ?? '');
  if (secret === '') throw new UsageError(`${config.file}: the environment variable ${variable} is not set`);
  if (variable !== undefined && isGarbled(secret ?? ''))
    throw new UsageError(`${config.file}: the environment variable ${variable} is not UTF-8`);
  return secret === undefined ? undefined : () => Promise.resolve(secret);
}
