import { join } from 'node:path';
import { adminService } from '../../admin/authenticate.ts';
import { formatAddress } from '../../base/address.ts';
import { readTextFile } from '../../base/files/text_file.ts';
import type { Config } from '../config/config.ts';
import { adminUsesTls } from '../config/roles.ts';
import { UsageError } from '../errors.ts';
import { callAdmin } from './https_call.ts';

/** Client for an admin listener. Requests are signed with the key of an administrator in the config. */
export class AdminClient {
  readonly #config: Config;
  readonly #url: URL;

  constructor(config: Config, url: string | undefined) {
    this.#config = config;
    const address = formatAddress({ host: loopbackOf(config.host), port: config.port + 1000 });
    this.#url = new URL(url ?? `${adminUsesTls(config) ? 'https' : 'http'}://${address}`);
  }

  async get<T>(path: string): Promise<T> {
    return (await this.send('GET', path)) as T;
  }

  /**
   * Sends a request and returns the parsed answer.
   * @throws UsageError with the listener's error, or if the listener can't be reached
   */
  async send(method: string, path: string, body?: object): Promise<unknown> {
    const auth = this.#config.auth.find((entry) => entry.admin);
    if (auth === undefined) {
      throw new UsageError(`${this.#config.file}: auth: no [[auth]] has admin = true, and this needs one`);
    }
    const secure = this.#url.protocol === 'https:';
    const call = {
      url: this.#url,
      method,
      path,
      body,
      region: this.#config.region,
      accessKeyId: auth.access_key_id,
      secretAccessKey: auth.secret_access_key,
      ca: secure ? await readTextFile(join(this.#config.base_path, 'certs', 'ca.pem')) : undefined,
    };
    const answer = callAdmin({ ...call, service: adminService }).catch((error: unknown) => {
      // During an upgrade of the cluster, this program may reach gateways that know only the service name of S3.
      const isOlder = error instanceof UsageError && error.message.includes('expecting "s3"');
      if (!isOlder) throw error;
      return callAdmin({ ...call, service: 's3' });
    });
    return answer.catch((error: unknown) => {
      const isUnknownKey = error instanceof UsageError && error.message.endsWith('(401)');
      throw isUnknownKey ? new UsageError(`${error.message}; the key is from ${this.#config.file}`) : error;
    });
  }
}

/** Replaces a wildcard address by the loopback address, because clients can't verify a certificate for a wildcard. */
export function loopbackOf(host: string): string {
  if (host === '0.0.0.0') return '127.0.0.1';
  return host === '::' ? '::1' : host;
}
