import { join } from 'node:path';
import { isThere } from '../../base/files/is_there.ts';
import { isLoopback } from '../../base/http/address.ts';
import { certificateDirectory } from '../../server/certificates/cluster_identity.ts';
import { hasFilesystemStore } from '../../server/config/backend.ts';
import type { Config } from '../../server/config/config.ts';
import { orderFilePath, readGrowthOrder } from '../../server/config/converted.ts';
import { hasSeeds } from '../../server/config/discovery.ts';
import { usesPostgres } from '../../server/config/postgres.ts';
import { replicaListPath } from '../../server/database/discovery.ts';
import { refusal } from '../plan/lists.ts';
import { requireConvertible } from './convert.ts';
import { refuseOutgrown } from './order.ts';

/** @throws UsageError if `s3d init -grow` can't make this machine the host `own` of a cluster */
export async function requireGrowable(config: Config, own: string): Promise<void> {
  const { file, node_host: known } = config;
  if (config.disks.copy_state)
    throw refusal(`-grow: a store of 's3d server' takes its hosts from its command line`);
  const isOneFolder = config.backend === 'filesystem';
  if (isOneFolder) {
    requireConvertible(config);
    await refuseOutgrown(config);
  }
  // A config that lists its nodes reads no order.
  if ((await readGrowthOrder(config.base_path)).length > 0)
    throw refusal(
      `-grow: the disks of 's3d disk add' have not joined yet; restart s3d first, or remove ${orderFilePath(config.base_path)}`,
    );
  if (known !== undefined && known !== own)
    throw refusal(`-hosts: this machine is ${known}, so name that host first`);
  if (
    known === undefined &&
    (hasSeeds(config) || new Set([...config.nodes, ...config.db].map(({ host }) => host)).size > 1)
  )
    throw refusal(`-grow: ${file} is for a cluster already; 's3d join' adds a host to that`);
  if (config.minio.disks.length > 0)
    throw refusal(
      `-grow: other hosts can't read MinIO's disks; finish moving in, and remove disks from [minio] first`,
    );
  if (config.nodes.some(({ zone, rack }) => (zone ?? rack) !== undefined))
    throw refusal(
      `-grow: the nodes have zones or racks, so add each host with 's3d join', which takes those`,
    );
  if (usesPostgres(config)) {
    const { hostname = '' } = URL.parse(config.metadata.url ?? '') ?? {};
    if (hostname === '' || (isLoopback(hostname.replaceAll(/[[\]]/g, '')) && !isLoopback(own)))
      throw refusal(
        `-grow: the other hosts can't reach PostgreSQL at metadata.url; put its network address there first`,
      );
  } else if (!hasFilesystemStore(config.metadata.path) && !(await isThere(replicaListPath(config)))) {
    // A config with seeds founds no database.
    throw refusal(
      `-grow: the store in ${config.base_path} has never run; start s3d once, or make a new cluster without -grow`,
    );
  }
  if (!(await isThere(join(certificateDirectory(config), 'ca.key'))))
    throw refusal(
      `-grow: ${certificateDirectory(config)} lacks ca.key, which signs the certificates of the hosts; restore it`,
    );
}
