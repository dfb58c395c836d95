/**
 * Preloaded module (`--import`) for an `s3d` process that runs all nodes of its config, and therefore opens no port for
 * them. It serves each shard store at its port all the same, so that the campaign can see which shards are really there.
 */
import { join } from 'node:path';
import { loadClusterSecret } from '../../../server/certificates/cluster_secret.ts';
import { hostFiles } from '../../../server/certificates/hosts.ts';
import { loadIdentity } from '../../../server/certificates/identity.ts';
import { parseFlags } from '../../../server/config/flags.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { shardHandlers } from '../../../shards/shard_server.ts';
import { ShardStore } from '../../../shards/store/shard_store.ts';
import { listenTransport } from '../../../transport/server.ts';

/** The store that was opened last in each directory. A disk that returns gets a new one. */
const stores = new Map<string, ShardStore>();

const open = ShardStore.open.bind(ShardStore);
ShardStore.open = async (options) => {
  const store = await open(options);
  const isFirst = !stores.has(options.directory);
  stores.set(options.directory, store);
  if (isFirst) await listen(options.directory, store);
  return store;
};

async function listen(directory: string, first: ShardStore): Promise<void> {
  const flags = parseFlags(process.argv.slice(2), {});
  const config = await loadConfig(flags.configFile, flags);
  const node = config.nodes.find(({ path }) => path === directory);
  if (node === undefined) throw new Error(`no node of the config has the path ${directory}`);
  const certificates = join(config.base_path, 'certs');
  const files = { ...hostFiles(certificates, node.host), caFile: join(certificates, 'ca.pem') };
  const latest = new Proxy(first, {
    get: (_, name) => {
      const store = stores.get(directory) ?? first;
      const member: unknown = Reflect.get(store, name);
      return typeof member === 'function' ? (member.bind(store) as unknown) : member;
    },
  });
  await listenTransport({
    ...(await loadClusterSecret(config.cluster.secret_file)),
    driver: 'auto',
    host: node.host,
    port: node.port,
    self: `node-${node.id}`,
    tls: await loadIdentity(files, { nowMs: Date.now(), names: [] }),
    handlers: shardHandlers(latest),
  });
}
