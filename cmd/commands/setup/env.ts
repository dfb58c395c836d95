import { join } from 'node:path';
import { linkTo, loopbackOf } from '../../../base/http/address.ts';
import { authorityFileFor } from '../../../server/certificates/client_trust.ts';
import { exportLine } from '../../../server/config/command_line.ts';
import type { Config } from '../../../server/config/config.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { adminAddress, adminUsesTls } from '../../../server/config/roles.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { runningFlagsOf } from '../server_flags.ts';

/**
 * Runs `s3d env`, which prints shell commands that set the variables.
 * @throws UsageError if the config has no access key
 */
export async function env(call: Call): Promise<void> {
  const flags = runningFlagsOf(call);
  const config = await loadConfig(flags.configFile, flags);
  const url = linkTo({ host: config.host, port: config.port, isSecure: config.tls });
  const groups = await clientVariables(config, url);
  const variables = Object.fromEntries(groups.flatMap((group) => Object.entries(group)));
  call.output.verbatim(variables, groups.map(exportLine).join('\n'));
}

/** Returns the shell commands that set the environment of an S3 client for the server at `url`. */
export async function clientEnvironment(config: Config, url: string): Promise<string[]> {
  return (await clientVariables(config, url)).map(exportLine);
}

/** Returns the variables in groups, one for each line. */
async function clientVariables(config: Config, url: string): Promise<Record<string, string>[]> {
  const [auth] = config.auth;
  if (auth === undefined)
    throw new UsageError(`${config.file}: auth: there is no access key; add an [[auth]]`);
  const authority = config.tls ? await authorityFileFor(config, loopbackOf(config.host)) : undefined;
  const isAdminSecure = adminUsesTls(config);
  const adminUrl = linkTo({ ...adminAddress(config), isSecure: isAdminSecure });
  const ownAuthority = isAdminSecure ? { S3D_TLS_CA: join(config.cluster.certs_dir, 'ca.pem') } : {};
  return [
    { AWS_ACCESS_KEY_ID: auth.access_key_id, AWS_SECRET_ACCESS_KEY: auth.secret_access_key },
    { AWS_DEFAULT_REGION: config.region, AWS_ENDPOINT_URL: url },
    ...(authority === undefined ? [] : [{ AWS_CA_BUNDLE: authority }]),
    // `s3d admin` would look for its listener 1000 ports above the other.
    ...(config.admin.port === undefined ? [] : [{ S3D_ADMIN_URL: adminUrl, ...ownAuthority }]),
  ];
}
