import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { BucketAccess } from '../../../s3/client/bucket_client.ts';
import { formatAddress, loopbackOf, portOfUrl } from '../../../base/http/address.ts';
import { given } from '../../../base/given.ts';
import { readIfPresent } from '../../../server/certificates/files.ts';
import type { Call } from '../../cli/call.ts';
import { readEnvironment } from '../../../server/config/environment.ts';
import { UsageError } from '../../../server/errors.ts';
import { runningConfig } from '../../../provision/volumes/running.ts';
import { readProfile } from './aws_profile.ts';

type Listener = 's3' | 'admin';

/** Access to one of the listeners of a running store. */
export interface StoreAccess extends BucketAccess {
  /** Where the key is from, for error messages. */
  readonly source: string;
}

interface Found extends Omit<StoreAccess, 'urls' | 'ca'> {
  readonly url: string | undefined;
  readonly caFile: string | undefined;
  /** Returns the authorities of `[tls]` as PEM, which are trusted beside `caFile`. */
  readonly publicAuthorities?: () => Promise<readonly string[]>;
}

/**
 * Returns address, key and CA of a listener. docs/reference/cli.md has the order of their sources.
 * @param config the config that the command has found by rules of its own
 * @throws UsageError
 */
export async function readStoreAccess(call: Call, listener: Listener, config?: string): Promise<StoreAccess> {
  const file = config ?? (await accessConfig(call));
  const { url, caFile, publicAuthorities, ...key } = await (file === undefined
    ? fromEnvironment(call, listener)
    : fromConfig(call, { file, listener }));
  const urls = call.has('url') ? call.list('url') : url === undefined ? [] : [url];
  if (urls.length === 0) {
    throw new UsageError(
      `the key is from ${key.source}, but there is no address: set AWS_ENDPOINT_URL, or give -url`,
    );
  }
  for (const one of urls)
    requireUrl(one, call.has('url') ? '-url' : 'the variable or profile with the address');
  const trusted = urls.some((one) => one.startsWith('https:')) ? (call.text('tls-ca') ?? caFile) : undefined;
  const ca = trusted === undefined ? undefined : await readIfPresent(trusted);
  if (trusted !== undefined && ca === undefined) throw missingAuthority(trusted, file);
  if (ca === undefined || call.has('tls-ca') || publicAuthorities === undefined) return { ...key, urls, ca };
  return { ...key, urls, ca: [ca, ...(await publicAuthorities())].join('\n') };
}

/** The config may have been found in the working directory, and be that of another store than the user means. */
function missingAuthority(path: string, config: string | undefined): UsageError {
  const lines = [`there is no ${path}; -tls-ca names another certificate authority`];
  if (config !== undefined)
    lines.push(
      `the config is ${config}; -config names another, and -base-path the folder of a relative base_path`,
    );
  return new UsageError(lines.join('\n'));
}

/**
 * Returns the config that says where the store is. Undefined if variables or a profile do. A config in the working
 * directory goes before the variables of AWS, because these often hold the key of an ordinary user. That of a running
 * `s3d server` comes last, so that no command that names another store reaches it.
 */
export async function accessConfig(call: Call): Promise<string | undefined> {
  if (call.has('profile')) {
    if (call.has('config')) throw call.mistake('give either -config or -profile');
    return undefined;
  }
  const named = call.text('config') ?? variable(call, 'S3D_CONFIG');
  if (named !== undefined) return named;
  if (variable(call, 'S3D_ACCESS_KEY_ID', 'S3D_PROFILE') !== undefined) return undefined;
  // Earlier versions read this name, but other programs set it too.
  const older = variable(call, 'CONFIG');
  if (older !== undefined) return older;
  const usual = ['cluster.toml', 'config/server.toml'].find(isFile);
  return usual ?? ((await namesAddress(call)) ? undefined : runningConfig(call.env));
}

/** In the folder of a MinIO, these names may be those of objects, which are folders. */
function isFile(path: string): boolean {
  return existsSync(path) && statSync(path).isFile();
}

async function namesAddress(call: Call): Promise<boolean> {
  const names = [
    'S3D_ADMIN_URL',
    'S3D_ENDPOINT_URL',
    'AWS_ENDPOINT_URL_S3',
    'AWS_ENDPOINT_URL',
    'AWS_PROFILE',
  ];
  if (call.has('url') || variable(call, ...names) !== undefined) return true;
  const profile = await readProfile('default', call.env);
  return profile.has('endpoint_url') || profile.has('s3d_admin_url');
}

async function fromConfig(
  call: Call,
  { file, listener }: { readonly file: string; readonly listener: Listener },
): Promise<Found> {
  const [{ loadConfig }, { adminAddress, adminUsesTls }] = await Promise.all([
    import('../../../server/config/load.ts'),
    import('../../../server/config/roles.ts'),
  ]);
  // The bind address decides whether the admin listener of `tls = false` speaks TLS.
  const bind = readEnvironment(call.env, 'BIND')?.value;
  const config = await loadConfig(file, { basePath: call.text('base-path'), bind });
  const id = call.text('access-key');
  const auth = config.auth.find((entry) => (id === undefined ? entry.admin : entry.access_key_id === id));
  if (auth === undefined) {
    const wanted =
      id === undefined ? 'admin = true, and -access-key names no other' : `the access key '${id}'`;
    throw new UsageError(`${config.file}: auth: no [[auth]] has ${wanted}`);
  }
  const [tls, { host, port }] =
    listener === 's3' ? [config.tls, config] : [adminUsesTls(config), adminAddress(config)];
  return {
    url: `${tls ? 'https' : 'http'}://${formatAddress({ host: loopbackOf(host), port })}`,
    caFile: join(config.cluster.certs_dir, 'ca.pem'),
    publicAuthorities: () =>
      import('../../../server/certificates/client_trust.ts').then(({ publicAuthorities }) =>
        publicAuthorities(config),
      ),
    region: config.region,
    accessKeyId: auth.access_key_id,
    secretAccessKey: auth.secret_access_key,
    source: config.file,
  };
}

async function fromEnvironment(call: Call, listener: Listener): Promise<Found> {
  const unused = ['access-key', 'base-path'].find((flag) => call.has(flag));
  if (unused !== undefined) throw call.mistake(`-${unused} needs a config; name one with -config`);
  const chosen = call.text('profile') ?? variable(call, 'S3D_PROFILE');
  const name = chosen ?? variable(call, 'AWS_PROFILE') ?? 'default';
  const profile = await readProfile(name, call.env);
  // A profile that was chosen for s3d goes before all variables, so that its key isn't used with another store.
  const setting = (key: string, ...names: readonly string[]): string | undefined =>
    chosen === undefined ? (variable(call, ...names) ?? profile.get(key)) : profile.get(key);
  const prefix = ['S3D', 'AWS'].find(
    (one) => chosen === undefined && variable(call, `${one}_ACCESS_KEY_ID`) !== undefined,
  );
  const read = (key: string): string | undefined =>
    prefix === undefined ? profile.get(`aws_${key}`) : variable(call, `${prefix}_${key.toUpperCase()}`);
  const [accessKeyId, secretAccessKey] = [read('access_key_id'), read('secret_access_key')];
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    throw new UsageError(
      prefix !== undefined
        ? `${prefix}_ACCESS_KEY_ID is set, but ${prefix}_SECRET_ACCESS_KEY is not`
        : name !== 'default' || chosen !== undefined
          ? `there is no profile '${name}' with aws_access_key_id and aws_secret_access_key`
          : 'there is no cluster.toml here: give -config FILE or -profile NAME, or set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    );
  }
  const endpoint = setting('endpoint_url', 'S3D_ENDPOINT_URL', 'AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL');
  const needsAdminUrl = listener === 'admin' && !call.has('url');
  return {
    url: needsAdminUrl ? (setting('s3d_admin_url', 'S3D_ADMIN_URL') ?? adminUrlOf(endpoint)) : endpoint,
    caFile: setting('ca_bundle', 'S3D_TLS_CA', 'AWS_CA_BUNDLE'),
    region: setting('region', 'S3D_REGION', 'AWS_REGION', 'AWS_DEFAULT_REGION') ?? 'us-east-1',
    accessKeyId,
    secretAccessKey,
    ...given({ sessionToken: read('session_token') }),
    source: prefix === undefined ? `the profile '${name}'` : `${prefix}_ACCESS_KEY_ID`,
  };
}

/** Returns the address of the admin listener that belongs to an S3 endpoint. */
function adminUrlOf(endpoint: string | undefined): string | undefined {
  if (endpoint === undefined) return undefined;
  requireUrl(endpoint, 'AWS_ENDPOINT_URL or endpoint_url');
  const url = new URL(endpoint);
  return `${url.protocol}//${url.hostname}:${portOfUrl(url) + 1000}`;
}

function requireUrl(url: string, name: string): void {
  if (!/^https?:\/\/[^/]+\/?$/.test(url) || !URL.canParse(url))
    throw new UsageError(`${name} expects a URL such as https://HOST:PORT, got '${url}'`, { kind: 'usage' });
}

/** Returns the first of these environment variables that is set and not empty. */
function variable({ env }: Call, ...names: readonly string[]): string | undefined {
  return names.map((name) => env[name]).find((value) => value !== undefined && value !== '');
}
