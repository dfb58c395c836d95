/** Converts a store that has a config file, when `s3d disk add` has named disks for it, or `s3d init -grow` hosts. */
import { stringify } from 'smol-toml';
import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { replaceFile } from '../../base/files/durable_files.ts';
import { isThere } from '../../base/files/is_there.ts';
import type { Logger } from '../../base/logger.ts';
import { loadClusterSecret } from '../../server/certificates/cluster_secret.ts';
import type { Config } from '../../server/config/config.ts';
import { convertedFilePath, orderFilePath, readGrowthOrder } from '../../server/config/converted.ts';
import type { Overrides } from '../../server/config/load.ts';
import { UsageError } from '../../server/errors.ts';
import { storeTables } from '../plan/config_tables.ts';
import { planMachine } from '../plan/store_plan.ts';
import { filesCode } from '../../backend/distributed/former_files.ts';
import { convertStore } from './convert.ts';
import { dueOrder, postponed, refuseOutgrown } from './order.ts';

interface Start {
  readonly load: (overrides: Overrides) => Promise<Config>;
  readonly logger: Logger;
  readonly say: (line: string) => void;
}

/** Converts a store that has an order, or finishes its conversion. A refusal leaves it as it was, and is only a warning. */
export async function convertIfOrdered(config: Config, { load, logger, say }: Start): Promise<void> {
  const { base_path: basePath } = config;
  const file = convertedFilePath(basePath);
  const convert = async (converted: Config, record: () => Promise<void>): Promise<void> => {
    const { clusterId } = await loadClusterSecret(config.cluster.secret_file);
    await convertStore(converted, {
      basePath,
      metadataPath: config.metadata.path,
      clusterId,
      record,
      say,
      logger,
    });
  };
  const record = (content: string) => () => replaceFile(file, { temporary: `${file}.tmp`, content });
  if (config.node_host !== undefined && config.backend === 'distributed') {
    // An order with disks is from before this config, so the folder would be an old copy.
    if (!(await isThere(orderFilePath(basePath))) || (await readGrowthOrder(basePath)).length > 0) return;
    // This config doesn't read the file. The former one does, and then finds that its store is a cluster.
    await convert(config, record(convertedText(config.port))).catch(withFormerConfig(config));
    await rm(orderFilePath(basePath));
    return;
  }
  if (config.backend === 'distributed') {
    if (config.nodes.length === 1 && (await isThere(file))) await convert(config, () => Promise.resolve());
    return;
  }
  await refuseOutgrown(config);
  if ((await dueOrder(basePath, say)).length === 0) return;
  // The ports are those without `-port`, which moves them at each start.
  const content = convertedText((await load({ port: undefined })).port);
  try {
    await convert(await load({ convertedText: content }), record(content));
  } catch (error) {
    if (!(error instanceof UsageError) || (await isThere(file))) throw error;
    say(postponed(basePath, error));
  }
}

function withFormerConfig({ file }: Config): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof UsageError) || error.kind !== 'refused') throw error;
    throw new UsageError(`${error.message}. Until then, use the former config, ${file}.before-cluster`, {
      cause: error,
    });
  };
}

/** Returns the text of `converted.toml` for a store with this port for clients. */
export function convertedText(port: number): string {
  // Relative paths let a copy of the store use its own folders.
  const plan = planMachine({ nodes: ['.'], db: ['.'] }, { code: filesCode, port });
  const key = { access_key_id: 'database', secret_access_key: randomBytes(20).toString('hex') };
  // How small objects are stored stays as the config has it.
  const { objects: _, ...tables } = storeTables(plan, key);
  return `# s3d lays these tables over the config since this store has grown. Keep the file with your copy of the config.\n${stringify(tables)}`;
}
