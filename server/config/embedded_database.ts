import { resolve } from 'node:path';
import type { Config } from './config.ts';
import { movePorts } from './port_shift.ts';
import type { Flags } from './flags.ts';
import { namesDatabase } from './roles.ts';

/**
 * If one process runs all nodes, adds a database to a config without `[[db]]`: one replica on 127.0.0.1:6660, with its files
 * below `base_path` and the access key of the first `[[auth]]`. `-port` moves its ports by the same number as the
 * gateway's. Otherwise the config isn't changed, and `chooseRoles` refuses it if it can't work.
 */
export function withEmbeddedDatabase(flags: Flags, config: Config): Config {
  const isWholeStore = config.backend === 'distributed' && flags.node === -1 && !flags.dbOnly;
  if (!isWholeStore || namesDatabase(config) || (flags.nodeHost ?? config.node_host) !== undefined)
    return config;
  const [auth] = config.auth;
  const database = {
    id: 1,
    host: '127.0.0.1',
    port: 6660,
    raft_port: 7660,
    path: resolve(config.metadata.path, 'db'),
    leader: true,
    access_key_id: auth?.access_key_id ?? 'predastore',
    secret_access_key: auth?.secret_access_key ?? 'predastore',
  };
  return { ...config, db: [movePorts(database, config.port_shift)], embeds_database: true };
}
