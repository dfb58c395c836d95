import { isAbsolute } from 'node:path';
import { given } from '../../../../base/given.ts';
import { isLoopback } from '../../../../base/http/address.ts';
import { isTable } from '../../../../base/text/declaration_problems.ts';
import { unitsMs } from '../../../../base/text/durations.ts';
import { KeyringError } from '../errors.ts';

/** How a gateway gets its token. `mount` is the path of the auth method. */
export type Login =
  | { readonly method: 'token'; readonly file: string }
  | { readonly method: 'approle'; readonly mount: string; readonly roleId: string; readonly file: string }
  | { readonly method: 'kubernetes'; readonly mount: string; readonly role: string; readonly file: string };

/** The table `[vault]` of a key file. It names the files with secrets, and holds none. */
export interface VaultSettings {
  /** Scheme, host and port. */
  readonly origin: string;
  readonly caFile?: string;
  readonly namespace?: string;
  /** Path of the transit engine. */
  readonly mount: string;
  readonly login: Login;
  /** Time for which a gateway keeps a data key. So it is also the time until a revocation stops reads. */
  readonly cacheTtlMs: number;
  /** Number of data keys that a thread keeps. */
  readonly cacheKeys: number;
}

const loginKeys = {
  token: ['token_file'],
  approle: ['auth_mount', 'role_id', 'secret_id_file'],
  kubernetes: ['auth_mount', 'role', 'jwt_file'],
};
const commonKeys = ['address', 'ca_file', 'namespace', 'mount', 'auth', 'cache_ttl', 'cache_keys'];
const serviceAccountToken = '/var/run/secrets/kubernetes.io/serviceaccount/token';
const maxCacheKeys = 1_000_000;

/** @throws KeyringError `malformed`; the message contains no value, because a secret may be in the wrong place */
export function parseVaultSettings(table: unknown, source: string): VaultSettings {
  const refuse = (key: string, rule: string): never => {
    throw new KeyringError('malformed', source, `vault${key === '' ? '' : `.${key}`} ${rule}`);
  };
  if (!isTable(table)) return refuse('', 'must be a table');
  const text = (key: string): string | undefined => {
    const value = table[key];
    return value === undefined || (typeof value === 'string' && value !== '')
      ? value
      : refuse(key, 'must be text');
  };
  const file = (key: string): string | undefined => {
    const value = text(key);
    return value === undefined || isAbsolute(value) ? value : refuse(key, 'must be an absolute path');
  };
  const path = (key: string): string | undefined => {
    const names = text(key)?.replace(/\/$/, '').split('/');
    const isPath = names?.every((name) => /^\w[\w.-]*$/.test(name)) ?? true;
    return isPath ? names?.join('/') : refuse(key, 'must be a path of letters, digits and ._-/');
  };

  const method = text('auth') ?? 'token';
  if (method !== 'token' && method !== 'approle' && method !== 'kubernetes')
    return refuse('auth', 'must be "token", "approle" or "kubernetes"');
  const known = [...commonKeys, ...loginKeys[method]];
  for (const key of Object.keys(table))
    if (!known.includes(key))
      refuse(key, `is unknown; with auth = "${method}", the keys are ${known.join(', ')}`);
  const required = (key: string, read = text): string =>
    read(key) ?? refuse(key, `is required with auth = "${method}"`);
  const mount = path('auth_mount') ?? method;
  const login: Login =
    method === 'token'
      ? { method, file: required('token_file', file) }
      : method === 'approle'
        ? { method, mount, roleId: required('role_id'), file: required('secret_id_file', file) }
        : { method, mount, role: required('role'), file: file('jwt_file') ?? serviceAccountToken };

  const url = URL.parse(text('address') ?? '');
  if (url === null || !/^https?:$/.test(url.protocol) || url.href !== `${url.origin}/`)
    return refuse('address', 'must be a URL without a path, such as "https://vault.example.com:8200"');
  if (url.protocol === 'http:' && !isLoopback(url.hostname.replace(/^\[(.*)\]$/, '$1')))
    refuse(
      'address',
      'must begin with https://, unless it is on this machine: data keys would travel as plain text',
    );

  const [, count, unit = ''] = /^(\d{1,4})([smh])$/.exec(text('cache_ttl') ?? '60s') ?? [];
  const cacheTtlMs = Number(count) * (unitsMs[unit] ?? Number.NaN);
  if (!(cacheTtlMs >= 1000 && cacheTtlMs <= 3_600_000)) refuse('cache_ttl', 'must be from "1s" to "1h"');
  const cacheKeys = table['cache_keys'] ?? 10_000;
  if (
    typeof cacheKeys !== 'number' ||
    !Number.isInteger(cacheKeys) ||
    cacheKeys < 1 ||
    cacheKeys > maxCacheKeys
  )
    return refuse('cache_keys', `must be a number from 1 to ${maxCacheKeys}`);

  return {
    origin: url.origin,
    ...given({ caFile: file('ca_file'), namespace: path('namespace') }),
    mount: path('mount') ?? 'transit',
    login,
    cacheTtlMs,
    cacheKeys,
  };
}
