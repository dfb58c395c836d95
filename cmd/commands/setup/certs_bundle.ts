import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join, relative } from 'node:path';
import { urlHost } from '../../../base/http/address.ts';
import { makeDirectory } from '../../../base/files/durable_directories.ts';
import { createFile } from '../../../base/files/durable_files.ts';
import { certificateDirectory, makeIdentity } from '../../../server/certificates/cluster_identity.ts';
import { readIfPresent, requirePrivate } from '../../../server/certificates/files.ts';
import { hostFiles, hostsOf, isAuthorityName } from '../../../server/certificates/hosts.ts';
import { shellQuote } from '../../../server/config/command_line.ts';
import type { Config } from '../../../server/config/config.ts';
import { isHost } from '../../../server/config/consistency.ts';
import type { Call } from '../../cli/call.ts';
import { serverFlagsOf } from '../server_flags.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { UsageError } from '../../../server/errors.ts';
import { recipientsFile } from '../../../server/recovery_file/recipients.ts';

/**
 * Runs `s3d certs bundle HOST`: collects the files that prove the identity of one host. These are the CA's certificate,
 * the host's own certificate and key, the cluster secret and the metrics token. With the key of another host, this
 * host could pose as it.
 */
export async function certsBundle(call: Call): Promise<void> {
  const host = call.arg(0);
  const flags = serverFlagsOf(call);
  const config = await loadConfig(flags.configFile, { basePath: flags.basePath });
  await makeIdentity(config);
  const directory = certificateDirectory(config);
  const { certFile, keyFile } = hostFiles(directory, host);
  const isName = isHost(host) && !isAuthorityName(host);
  if (
    !isName ||
    (await readIfPresent(certFile)) === undefined ||
    (await readIfPresent(keyFile)) === undefined
  ) {
    const known = hostsOf(config).map((roles) => roles.host);
    throw new UsageError(
      `certs bundle: there is no certificate for '${host}'; the hosts of ${config.file} are ${known.join(', ')}. ` +
        `For a node that is to join: s3d certs -node N -host ${shellQuote(host)}`,
    );
  }
  const bundle = join(config.base_path, 'bundles', basename(certFile, '.pem'));
  await copyBundle(config, { host, folder: bundle });
  call.output.result({ bundle }, [
    `made ${bundle}`,
    `copy its contents into the base path of ${host}; if that is the same as here: ` +
      `scp -r ${shellQuote(`${bundle}/.`)} ${shellQuote(`${urlHost(host)}:${config.base_path}/`)}`,
    'then remove it here, because it has the key of that host',
  ]);
}

/** Copies the files of one host into a folder, to the places that they have below the base path. */
export async function copyBundle(
  config: Config,
  { host, folder }: { readonly host: string; readonly folder: string },
): Promise<void> {
  const directory = certificateDirectory(config);
  const { certFile, keyFile } = hostFiles(directory, host);
  const files = [join(directory, 'ca.pem'), certFile, keyFile, config.cluster.secret_file];
  const token = config.admin.metrics_token_file;
  // The token may be on the gateways only.
  if (token !== '' && existsSync(token)) files.push(token);
  if (existsSync(recipientsFile(config))) files.push(recipientsFile(config));
  for (const file of files) await copyPrivately(file, join(folder, placeBelow(config, file)));
}

/** Returns the path of a file relative to the base path, or only its name if it is elsewhere. */
function placeBelow(config: Config, file: string): string {
  const place = relative(config.base_path, file);
  return place.startsWith('..') || isAbsolute(place) ? basename(file) : place;
}

async function copyPrivately(from: string, to: string): Promise<void> {
  if (!from.endsWith('.pem')) await requirePrivate(from);
  const content = await readFile(from);
  await makeDirectory(dirname(to), 0o700);
  // A new file gets the given mode; an old one would keep its own.
  await rm(to, { force: true });
  await createFile(to, { content, mode: from.endsWith('.pem') ? 0o644 : 0o600 });
}
