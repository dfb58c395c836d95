import { join, resolve } from 'node:path';
import { stringify } from 'smol-toml';
import { parseAddress } from '../../../base/http/address.ts';
import { createFile } from '../../../base/files/durable_files.ts';
import { readPemFile } from '../../../base/files/text_file.ts';
import { given } from '../../../base/given.ts';
import { loadClusterSecret } from '../../../server/certificates/cluster_secret.ts';
import { CertificateError } from '../../../server/certificates/errors.ts';
import { s3dCommand } from '../../../server/config/command_line.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { UsageError } from '../../../server/errors.ts';
import { callAdmin } from '../client/https_call.ts';
import { joinCredential, joinService } from '../../../server/certificates/join_credential.ts';
import type { Call } from '../../cli/call.ts';

interface Fetched {
  readonly nodes: readonly { readonly id: number }[];
  readonly [key: string]: unknown;
}

/** Runs `s3d join`, which creates this host's config from that of the cluster. */
export async function joinCluster(call: Call): Promise<void> {
  const address = call.arg(0);
  if (!URL.canParse(address)) throw call.mistake('the URL of an admin listener expected');
  const node = call.number('node') ?? -1;
  if (!Number.isInteger(node) || node < 0 || node > 65_535)
    throw call.mistake(`-node: an id from 0 to 65535 expected, got '${node}'`);
  const at = parseAddress(call.text('address') ?? '');
  if (at === undefined)
    throw call.mistake(`-address HOST:PORT expected, got '${call.text('address') ?? ''}'`);
  const file = call.text('config') ?? 'cluster.toml';
  const givenPath = call.text('base-path') ?? 'data/';
  const own = {
    id: node,
    host: at.host,
    port: at.port,
    path: `shards/node-${node}/`,
    ...given({ zone: call.text('zone'), rack: call.text('rack') }),
  };
  const basePath = resolve(givenPath);
  const fetched = await fetchConfig(new URL(address), {
    basePath,
    region: call.text('region') ?? 'us-east-1',
  });
  const config = {
    ...fetched,
    host: own.host,
    base_path: givenPath,
    nodes: [...fetched.nodes.filter((known) => known.id !== node), own],
  };
  try {
    // The file contains keys, so only its owner may read it.
    await createFile(file, { content: stringify(config), mode: 0o600 });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    throw new UsageError(`join: ${file} is there already; move it away, or name another with -config`);
  }
  // Check the new config now, so that the user sees errors immediately.
  await loadConfig(file);
  const start = s3dCommand('-config', file, '-node', String(node));
  call.output.result({ config: file, start }, `made ${file}; start the node, and it joins: ${start}`);
}

async function fetchConfig(
  url: URL,
  of: { readonly basePath: string; readonly region: string },
): Promise<Fetched> {
  if (url.protocol !== 'https:')
    throw new UsageError(`join: ${url.href}: https expected, since the answer holds keys`);
  const caFile = join(of.basePath, 'certs', 'ca.pem');
  try {
    const credential = joinCredential(await loadClusterSecret(join(of.basePath, 'cluster.secret')));
    const call = {
      url,
      method: 'GET',
      path: '/join',
      service: joinService,
      region: of.region,
      ...credential,
      ca: await readPemFile(caFile),
    };
    const answer = await callAdmin(call).catch((error: unknown) => {
      // Only the cluster's CA is trusted with the cluster's keys. A certificate of `[tls]` may cover the URL's name, and
      // then the listener shows the cluster's only to a client that asks for no name.
      const isOtherIssuer = error instanceof UsageError && /certificate/i.test(error.message);
      if (!isOtherIssuer) throw error;
      return callAdmin({ ...call, servername: '' });
    });
    return (answer as { readonly config: Fetched }).config;
  } catch (error) {
    if (error instanceof CertificateError) throw new UsageError(`join: ${error.message}`);
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') {
      throw new UsageError(`join: ${caFile}: there is no such file; copy it from a host of the cluster`);
    }
    throw error;
  }
}
