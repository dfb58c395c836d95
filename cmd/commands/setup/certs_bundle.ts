import { basename, join } from 'node:path';
import { urlHost } from '../../../base/http/address.ts';
import { copyBundle } from '../../../provision/plan/bundle.ts';
import { certificateDirectory, makeIdentity } from '../../../server/certificates/cluster_identity.ts';
import { readIfPresent } from '../../../server/certificates/files.ts';
import { hostFiles, hostsOf, isAuthorityName } from '../../../server/certificates/hosts.ts';
import { shellQuote } from '../../../server/config/command_line.ts';
import { isHost } from '../../../server/config/consistency.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { serverFlagsOf } from '../server_flags.ts';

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
