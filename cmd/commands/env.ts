import { join } from 'node:path';
import { formatAddress } from '../../base/address.ts';
import { certificateDirectory } from '../certificates/cluster_identity.ts';
import { loopbackOf } from './admin_client.ts';
import { exportLine } from '../config/command_line.ts';
import type { Config } from '../config/config.ts';
import type { Flags } from '../config/flags.ts';
import { loadConfig } from '../config/load.ts';
import { UsageError } from '../errors.ts';

export const envUsage = `eval "$(s3d env [-config FILE] [-base-path DIR] [-host HOST])"
  sets the environment variables of aws-cli and the AWS SDKs in this shell: the first access key of the config with its
  secret, the region, the address and the CA`;

/**
 * Runs `s3d env`.
 * @returns shell commands that set the variables
 * @throws UsageError if the config has no access key
 */
export async function envCommand(flags: Flags): Promise<string> {
  const config = await loadConfig(flags.configFile, flags);
  const scheme = config.tls ? 'https' : 'http';
  return clientEnvironment(
    config,
    `${scheme}://${formatAddress({ host: loopbackOf(config.host), port: config.port })}`,
  ).join('\n');
}

/** Returns the shell commands that set the environment of an S3 client for the server at `url`. */
export function clientEnvironment(config: Config, url: string): string[] {
  const [auth] = config.auth;
  if (auth === undefined)
    throw new UsageError(`${config.file}: auth: there is no access key; add an [[auth]]`);
  const variables = [
    { AWS_ACCESS_KEY_ID: auth.access_key_id, AWS_SECRET_ACCESS_KEY: auth.secret_access_key },
    { AWS_DEFAULT_REGION: config.region, AWS_ENDPOINT_URL: url },
    ...(config.tls ? [{ AWS_CA_BUNDLE: join(certificateDirectory(config), 'ca.pem') }] : []),
  ];
  return variables.map(exportLine);
}
