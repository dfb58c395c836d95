import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import { replaceFile } from '../../base/files/durable_files.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { jsonFields } from '../../base/parsing/json_fields.ts';
import { isClusterId } from '../../s3db/replica/replica_identity.ts';
import type { RecoveredCluster } from '../../s3db/server/server_options.ts';
import type { Config } from '../config/config.ts';
import { saveStateCopy } from '../disks/state_copies.ts';
import { UsageError } from '../errors.ts';

type Place = Pick<Config, 'base_path'>;

function fileOf(config: Place): string {
  return join(config.base_path, 'db-recovered.json');
}

/**
 * Records the database cluster with which a recovery goes on. Replicas that were thought lost can return as a majority
 * of their old cluster, so Raft alone can't keep this host from using them.
 */
export async function noteRecovered(config: Config, clusterId: string): Promise<void> {
  const file = fileOf(config);
  const content = `${JSON.stringify({ format: 1, cluster: clusterId })}\n`;
  await saveStateCopy(config, { name: 'db-recovered.json', text: content });
  await makeDirectory(config.base_path);
  await replaceFile(file, { temporary: `${file}.tmp`, content });
}

/**
 * Returns the cluster of this host's last recovery; undefined if there was none.
 * @throws UsageError if the record is damaged
 */
export async function recoveredCluster(config: Place): Promise<RecoveredCluster | undefined> {
  const file = fileOf(config);
  const bytes = await unlessMissing(readFile(file));
  if (bytes === undefined) return undefined;
  const { format, cluster } = jsonFields(bytes) ?? {};
  if (format === 1 && isClusterId(cluster)) return { id: cluster, file };
  throw new UsageError(
    `${file} is damaged; copy it from another host, or delete it if no disk from before the last 's3d recover' can return`,
  );
}
