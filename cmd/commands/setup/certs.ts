import { existsSync } from 'node:fs';
import { s3dCommand } from '../../../server/config/command_line.ts';
import type { Config } from '../../../server/config/config.ts';
import { withEmbeddedDatabase } from '../../../server/config/embedded_database.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { isHost } from '../../../server/config/consistency.ts';
import { giveFile, ownerToGiveTo } from '../../../server/disks/owners.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Flags } from '../../../server/config/flags.ts';
import { certificateDirectory, makeIdentity } from '../../../server/certificates/cluster_identity.ts';
import type { Call } from '../../cli/call.ts';
import { serverFlagsOf } from '../server_flags.ts';

export async function certs(call: Call): Promise<void> {
  const { text, ...files } = await makeCertificates(serverFlagsOf(call));
  call.output.result(files, text.split('\n'));
}

/**
 * Creates the certificates and secrets that a config needs and that are missing. With `-node N -host
 * ADDRESS`, also creates the certificate with which node N can run on this host, where it will join or move to.
 * @returns the files, and the output for people
 */
export async function makeCertificates(
  flags: Flags,
): Promise<{ readonly made: readonly string[]; readonly kept: readonly string[]; readonly text: string }> {
  const { node, host } = flags;
  const isForAll = node === -1 && flags.dbNode === -1;
  const config = withEmbeddedDatabase(
    flags,
    await loadConfig(flags.configFile, isForAll ? flags : { basePath: flags.basePath }),
  );
  const directory = certificateDirectory(config);
  const owner = await ownerToGiveTo(config);
  const isNewDirectory = !existsSync(directory);
  const { written, foreign } = await makeIdentity(
    withDatabase(withNode(config, flags), flags),
    isForAll ? {} : { keepNamesOf: host },
  );
  if (owner !== undefined)
    for (const path of [...written, ...(isNewDirectory ? [directory] : [])]) await giveFile(path, owner);
  const known = config.nodes.find(({ id }) => id === node);
  const isMoved = known !== undefined && host !== undefined && known.host !== host;
  const text = [
    ...foreign.map((file) => `kept ${file}, which s3d did not issue`),
    ...written.map((file) => `made ${file}`),
    written.length === 0
      ? `nothing to do: ${directory} has what ${config.file} needs${isMoved ? `, and node ${node} at ${host}` : ''}`
      : `copy to each host what this collects: ${s3dCommand('certs', 'bundle', 'HOST', '-config', config.file, ...(flags.basePath === undefined ? [] : ['-base-path', flags.basePath]))}`,
    ...(isMoved
      ? [
          `${config.file} has node ${node} at ${known.host}: to start it at ${host}, set its host to that in the config there`,
        ]
      : []),
  ].join('\n');
  return { made: written, kept: foreign, text };
}

/** Returns the config with a database replica at the host that the flags name. Only its ID and host are of use. */
function withDatabase(config: Config, { dbNode: id, host }: Flags): Config {
  if (id === -1 || (host === undefined && config.db.some((db) => db.id === id))) return config;
  if (id === 0) throw new UsageError('certs: -db-node: the ids of databases begin with 1');
  if (host === undefined) {
    throw new UsageError(
      `certs: -db-node ${id}: ${config.file} has no such [[db]]; give its address with -host`,
    );
  }
  if (!isHost(host)) throw new UsageError(`-host: '${host}' is neither an IP address nor a host name`);
  const unused = { port: 1, raft_port: 1, path: '', leader: false, access_key_id: '', secret_access_key: '' };
  return { ...config, db: [...config.db, { id, host, ...unused }] };
}

/** Returns the config with the node at the host that the flags name. A node that moves is at both hosts. */
function withNode(config: Config, { node, host }: Flags): Config {
  const known = config.nodes.filter(({ id }) => id === node);
  if (node === -1 || (host === undefined && known.length > 0)) return config;
  if (host === undefined) {
    throw new UsageError(
      `certs: -node ${node}: ${config.file} has no such node; give its address with -host`,
    );
  }
  if (!isHost(host)) throw new UsageError(`-host: '${host}' is neither an IP address nor a host name`);
  if (known.some((at) => at.host === host)) return config;
  return { ...config, nodes: [...config.nodes, { id: node, host, port: 1, path: '' }] };
}
