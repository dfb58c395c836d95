import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import { ServerProcess } from '../../harness/server_process.ts';
import { run, type Namespaces } from './namespaces.ts';

/**
 * Starts s3d by a command line, and waits until it is ready.
 * @throws Error with the log, which is removed with the test's folder
 */
export async function startServer(
  [command = '', ...args]: readonly string[],
  logFile: string,
): Promise<ServerProcess> {
  try {
    return await ServerProcess.start({ name: args.slice(-3).join(' '), command, args, logFile });
  } catch (error) {
    throw new Error(`s3d did not start:\n${(await readFile(logFile, 'utf8')).slice(-4000)}`, {
      cause: error,
    });
  }
}

interface ClientOptions {
  readonly network: Namespaces;
  /** Output of `s3d env -json`. */
  readonly variables: string;
  readonly ca: string;
  readonly folder: string;
}

/** Gateway to ask. Without a URL, the one that `s3d env` has named. */
interface Gateway {
  readonly url?: string;
  /** Address of the URL's host. */
  readonly address?: string;
  /** Another network than that of the client. */
  readonly network?: Namespaces;
  /** Whether the test has just killed a server. Only then is a request repeated after a 503. */
  readonly isAfterFault?: boolean;
}

export interface StoreClient {
  /** Makes a bucket, and stores an object that is too large for the metadata. */
  store(gateway?: Gateway): Promise<void>;
  /** Checks that the object is returned as it was stored. */
  expectStored(gateway?: Gateway): Promise<void>;
}

/** Returns a client that verifies the store's certificate. It is curl, because it runs in a private network. */
export async function storeClient({
  network: own,
  variables,
  ca,
  folder,
}: ClientOptions): Promise<StoreClient> {
  const env = JSON.parse(variables) as Record<string, string>;
  const content = randomBytes(1_000_000);
  await writeFile(join(folder, 'sent'), content);
  await writeFile(join(folder, 'ca.pem'), ca);
  const request = (
    path: string,
    { url = env['AWS_ENDPOINT_URL'], address, network = own, isAfterFault = false }: Gateway,
    ...args: string[]
  ) =>
    run([
      ...[...network.prefix, 'curl', '--silent', '--show-error', '--fail', '--max-time', '60'],
      ...['--retry', isAfterFault ? '5' : '0', '--cacert', join(folder, 'ca.pem')],
      ...['--aws-sigv4', `aws:amz:${env['AWS_DEFAULT_REGION']}:s3`],
      ...['--user', `${env['AWS_ACCESS_KEY_ID']}:${env['AWS_SECRET_ACCESS_KEY']}`],
      ...['--header', 'x-amz-content-sha256: UNSIGNED-PAYLOAD'],
      ...(address === undefined ? [] : ['--connect-to', `::${address}:`]),
      ...[...args, `${url}${path}`],
    ]);
  /** Waits until the gateway has found the other servers, which may have started after it. */
  const waitFor = async (check: 'ready' | 'write', gateway: Gateway): Promise<void> => {
    const admin = new URL(gateway.url ?? env['AWS_ENDPOINT_URL']!);
    admin.port = String(Number(admin.port) + 1000);
    const ask = () => request(`/health/${check}`, { ...gateway, url: admin.origin });
    await expect.poll(ask, { timeout: 60_000 }).toContain('"ok"');
  };
  return {
    store: async (gateway = {}) => {
      await waitFor('write', gateway);
      await request('/first', gateway, '--request', 'PUT');
      await request('/first/object', gateway, '--upload-file', join(folder, 'sent'));
    },
    expectStored: async (gateway = {}) => {
      await waitFor('ready', gateway);
      await request('/first/object', gateway, '--output', join(folder, 'received'));
      expect((await readFile(join(folder, 'received'))).equals(content)).toBe(true);
    },
  };
}
