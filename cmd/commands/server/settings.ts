import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { parseAddress } from '../../../base/http/address.ts';
import type { Tables } from '../../../provision/plan/config_tables.ts';
import { refusal } from '../../../provision/plan/lists.ts';
import { ownFolder } from '../../../provision/plan/store_plan.ts';
import {
  findAuthorities,
  findCertificates,
  openKeyWarnings,
  type ClientCertificates,
} from '../../../provision/volumes/certs_dir.ts';
import { parseDefaultBuckets } from '../../../provision/volumes/default_buckets.ts';
import type { Given } from '../../../provision/volumes/given.ts';
import type { ListenAddress, VolumeSettings } from '../../../provision/volumes/settings.ts';
import { parseVolumes, type Volumes } from '../../../provision/volumes/volumes.ts';
import { expandText } from '../../../server/config/ranges.ts';
import { sleepAfter } from '../../../server/config/units.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { isNamedMinio } from '../../cli/minio_name.ts';
import { readExtraConfig } from './extra_config.ts';
import { withServices } from './service_variables.ts';
import { otherVariables } from './other_variables.ts';
import { readPasswords } from './root_key.ts';
import { withUploadExpiry } from './upload_variables.ts';
import { isOff, Variables } from './variables.ts';

/** Everything that the command line and the variables of `s3d server` say. */
export interface ServerSettings extends VolumeSettings {
  readonly dialect: string | undefined;
  readonly logLevel: string | undefined;
  /** What has no effect or is unsafe, for the first lines of the log. */
  readonly notices: readonly string[];
}

interface Line extends Pick<Call, 'args' | 'env' | 'text'> {
  /** Whether no client will be served. */
  readonly isOffline?: boolean;
}

/**
 * Reads flags and variables, and the files that they name. Changes no disk of the store.
 * @param stored the settings of MinIO's stored config as variables, which count where the real ones are not set
 * @throws UsageError
 */
export function readSettings(line: Line, stored: Readonly<Record<string, string>> = {}): ServerSettings {
  const variables = Variables.of(line.env).over(stored);
  const notices: string[] = [];
  const setting = (flag: string, variable: string): Given | undefined => {
    const [value, other] = [line.text(flag), variables.get(variable)];
    return value === undefined || value === '' ? other : { name: `--${flag}`, value };
  };
  const address = parseListenAddress(
    setting('address', 'ADDRESS') ?? { name: '--address', value: ':9000' },
    64_535,
  );
  const certsDir = setting(line.text('S') === undefined ? 'certs-dir' : 'S', 'CERTS_DIR')?.value;
  const ofEnvironment = Variables.withoutFile(line.env);
  const extraFile = variables.get('EXTRA_CONFIG');
  const ofExtraFile = readExtraConfig(extraFile);
  const ofSleep = parseSleepAfter(variables.get('SLEEP_AFTER'));
  const certificates = readCertificates(certsDir, { variables, notices, home: line.env['HOME'] });
  const settings = {
    volumes: readVolumes(line.args, { variables, notices }),
    address,
    consoleAddress: consoleAddress(setting('console-address', 'CONSOLE_ADDRESS'), { address, variables }),
    passwords: readPasswords(variables, {
      inPrivate: isNamedMinio(line.env) || line.isOffline === true,
      ofEnvironment,
    }),
    certificates,
    region: variables.get('SITE_REGION', 'REGION', 'REGION_NAME')?.value,
    domain: parseDomain(variables.get('DOMAIN')),
    corsOrigins: parseOrigins(variables.get('API_CORS_ALLOW_ORIGIN')),
    hasPublicMetrics: variables.get('PROMETHEUS_AUTH_TYPE')?.value.toLowerCase() === 'public',
    parity: parseParity(variables.get('STORAGE_CLASS_STANDARD')),
    buckets: parseDefaultBuckets(variables.get('DEFAULT_BUCKETS')),
    masterKey: readMasterKey(variables),
    accepts: {
      unreadable: variables.isOn('ACCEPT_UNREADABLE'),
      lostSettings: variables.isOn('ACCEPT_LOST_SETTINGS'),
      missingDisks: variables.isOn('ACCEPT_MISSING_DISKS'),
    },
    extra: withServices(withUploadExpiry({ ...ofExtraFile, ...ofSleep }, variables), {
      variables,
      notices,
      authorities: certificates.authorities,
    }),
    extraFile: extraFile && { ...extraFile, keys: Object.keys(ofExtraFile) },
    allowsSystemDisk: variables.isOn('ALLOW_SYSTEM_DISK'),
    dialect: variables.get('DIALECT')?.value,
    logLevel: variables.get('LOG_LEVEL')?.value,
  };
  // Earlier releases needed this variable to start without room for the copies.
  variables.get('ACCEPT_NO_ROOM');
  refuseHiddenStore(line.args, { variables, ofEnvironment });
  // MinIO's unit for systemd puts this variable on the command line. MinIO itself doesn't read it either.
  const options = variables.get('OPTS');
  const unused =
    options?.value
      .match(/(?<=^|\s)--(?:address|console-address|certs-dir)\b/g)
      ?.filter((flag) => line.text(flag.slice(2)) === undefined) ?? [];
  if (unused.length > 0)
    notices.push(
      `${unused.join(', ')} in ${options?.name} has no effect: put $${options?.name} on the command line`,
    );
  return {
    ...settings,
    notices: [
      ...notices,
      ...otherVariables(variables.unread.filter(({ name, value }) => stored[name] !== value)),
    ],
  };
}

interface Reading {
  readonly variables: Variables;
  readonly notices: string[];
}

const volumeNames = ['ARGS', 'VOLUMES', 'ENDPOINTS'];

/** As in MinIO, the variable goes before the arguments, which may be the default of an image. */
function readVolumes(args: readonly string[], { variables, notices }: Reading): Volumes {
  const given = variables.get(...volumeNames);
  const words = given?.value.split(/\s+/).filter((word) => word !== '') ?? args;
  if (words.length === 0)
    throw refusal("server: name a folder, as in 's3d server /data', or set S3D_VOLUMES");
  if (args.length > 0 && !isDeepStrictEqual(args, words))
    notices.push(`the folders on the command line are not used, because ${given?.name} is set`);
  return parseVolumes(words, given?.name ?? 'server');
}

/** A store that was made while the file of variables was overlooked must not be replaced by an empty one. */
function refuseHiddenStore(
  args: readonly string[],
  { variables, ofEnvironment }: Readonly<Record<'variables' | 'ofEnvironment', Variables>>,
): void {
  const [given, hidden] = [variables, ofEnvironment].map((from) => from.get(...volumeNames));
  if (given === undefined || given.value === hidden?.value) return;
  const storeIn = (words: readonly string[]): string | undefined =>
    words
      .flatMap((word) => (word === '' ? [] : expandText(word, 'server')))
      .map((item) => String(item).replace(/^https?:\/\/[^/]*/i, ''))
      .find((path) => existsSync(join(path, ownFolder)));
  const used = given.value.split(/\s+/);
  const left = storeIn((hidden?.value.split(/\s+/) ?? args).filter((word) => !used.includes(word)));
  if (left === undefined || storeIn(used) !== undefined) return;
  throw new UsageError(
    `${left} has a store, but ${given.name} in the file of CONFIG_ENV_FILE names folders without one, and nothing was changed; name the same folders in both places`,
  );
}

function parseListenAddress({ name, value }: Given, maxPort: number): ListenAddress {
  const isAll = /^:\d+$/.test(value);
  const address = parseAddress(isAll ? `0.0.0.0${value}` : value);
  if (address === undefined || address.port > maxPort)
    throw refusal(`${name}: '${value}' is not :PORT or HOST:PORT, with a port from 1 to ${maxPort}`);
  return { host: isAll ? undefined : address.host, port: address.port };
}

function consoleAddress(
  given: Given | undefined,
  { address, variables }: { readonly address: ListenAddress; readonly variables: Variables },
): ListenAddress {
  const { host, port } =
    given === undefined ? { ...address, port: address.port + 1000 } : parseListenAddress(given, 65_535);
  if (port === address.port)
    throw refusal(`${given?.name}: port ${port} is that of --address; choose another`);
  // `s3d admin` needs the listener, so it is hidden from other machines instead of closed.
  if (!variables.isOn('BROWSER', true)) return { host: '127.0.0.1', port };
  if (host === undefined || isIP(host) !== 0 || host === address.host) return { host, port };
  if (host === 'localhost') return { host: '127.0.0.1', port };
  throw refusal(`${given?.name}: give an IP address, or the host of --address`);
}

function readCertificates(
  named: string | undefined,
  { variables, notices, home }: Reading & { readonly home: string | undefined },
): ClientCertificates {
  const folder = named ?? (home === undefined || home === '' ? undefined : join(home, '.minio/certs'));
  const folders = folder === undefined ? [] : findCertificates(resolve(folder), notices);
  const certificates = {
    folders,
    authorities: folder && findAuthorities(resolve(folder)),
    passphrase: variables.secret('CERT_PASSWD')?.value,
  };
  // Bitnami's image has this variable.
  const scheme = variables.get('SCHEME');
  if (scheme?.value === 'https' && folders.length === 0)
    throw new UsageError(
      `${scheme.name} asks for HTTPS, but there is no certificate; name its folder with --certs-dir`,
    );
  notices.push(...openKeyWarnings(certificates));
  return certificates;
}

function parseDomain(given: Given | undefined): string | undefined {
  if (given?.value.includes(',') !== true) return given?.value;
  // Requests to the other domains would be read as paths, and so reach other buckets and keys.
  throw new UsageError(`${given.name}: s3d serves buckets below one domain only; keep one of them`);
}

/** MinIO has no CORS rules for buckets, and allows every origin by default. Web applications rely on that. */
function parseOrigins(given: Given | undefined): string[] {
  if (given === undefined) return ['*'];
  return isOff(given.value) ? [] : given.value.split(/[,\s]+/).filter((origin) => origin !== '');
}

function parseParity(given: Given | undefined): ServerSettings['parity'] {
  if (given === undefined) return undefined;
  const [, shards] = /^EC:(\d{1,3})$/.exec(given.value) ?? [];
  if (shards === undefined) throw new UsageError(`${given.name}: '${given.value}' is not EC:N, such as EC:2`);
  return { name: given.name, shards: Number(shards) };
}

function readMasterKey(variables: Variables): ServerSettings['masterKey'] {
  const given = variables.secret('KMS_SECRET_KEY');
  const encryptsAll = variables.isOn('KMS_AUTO_ENCRYPTION');
  if (given === undefined) {
    if (!encryptsAll) return undefined;
    throw new UsageError('MINIO_KMS_AUTO_ENCRYPTION is on, but there is no key; set MINIO_KMS_SECRET_KEY');
  }
  const [, id, key] = /^([A-Za-z0-9][\w./@+=-]{0,255}):([A-Za-z0-9+/]{43}=)$/.exec(given.value) ?? [];
  if (id === undefined || key === undefined)
    throw new UsageError(`${given.name} must be NAME:KEY, with 32 bytes in Base64 as the key`);
  return { id, key, encryptsAll };
}

function parseSleepAfter(given: Given | undefined): Tables {
  if (given === undefined) return {};
  if (!sleepAfter.safeParse(given.value).success)
    throw new UsageError(`${given.name}: '${given.value}' is no duration from 1s to 3m, such as 90s`);
  return { disks: { sleep_after: given.value } };
}
