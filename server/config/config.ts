import type { BackendType } from './backend.ts';
import type { TlsSettings } from './network.ts';
import type { ConfigFile } from './schema.ts';

interface Added {
  /** Set if only the disks file lists it: the ID of the config's node whose process runs it. */
  readonly beside?: number;
}

interface Moved {
  /** Set if only the disks file requires its mark: the config's own replicas need none. */
  readonly mark_is_implied?: true;
}

/** Checked configuration. All paths are absolute. In a running process, `nodes` and `db` follow the disks file. */
export interface Config extends Omit<ConfigFile, 'tls'>, TlsSettings {
  /** Backend that flags and config select. */
  readonly backend: BackendType;
  /** Databases with their Raft port. Its default is the REST port + 1000. */
  readonly db: (ConfigFile['db'][number] & { readonly raft_port: number } & Added & Moved)[];
  readonly nodes: (ConfigFile['nodes'][number] & Added)[];
  /** IDs of the shard nodes that `s3d disk remove` has taken out of `nodes`. */
  readonly released_nodes?: readonly number[];
  /** Path of the config file, for messages. */
  readonly file: string;
  /** Absolute path of the data directory. Relative paths in the config start there. */
  readonly base_path: string;
  /**
   * Number that was added to the databases' ports in the file because of `-port`. 0 unless one process runs all nodes.
   */
  readonly port_shift: number;
  /** Whether the file has no `[[db]]`, and the process that runs all nodes added one. */
  readonly embeds_database?: boolean;
}
