import { access, constants, readdir, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { freeSpaceOf } from '../../../base/files/free_space.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import type { Move } from '../../../s3db/cluster/move_rules.ts';
import type { ReplicaList } from '../../../s3db/cluster/replica_list.ts';
import { requireFreePort } from '../../../transport/listen_any.ts';
import { databaseKeys, needsSeeds } from '../../config/discovery.ts';
import { entryOf } from '../../config/disks_file.ts';
import { movePort, movePorts } from '../../config/port_shift.ts';
import { anchorOf, type DbConfig, type NodeConfig } from '../../config/roles.ts';
import { isSame, diskFolder, type DataDirectory } from '../../disks/directories.ts';
import { DiskCalls } from '../../disks/disk_calls.ts';
import { markReplica } from '../../disks/marks.ts';
import type { OwnDisks } from '../../disks/own_disks.ts';
import { noMark, probe } from '../../disks/probe.ts';
import type { ProcessContext } from '../../process/context.ts';
import { folderOf } from './layout.ts';
import type { PlannedMove } from './move_row.ts';

/** Names for a replica's directory. Those of former replicas are never deleted or used again. */
const directoryNames = ['db', ...Array.from({ length: 8 }, (_, at) => `db-${at + 2}`)];
const diskMs = 5000;
/** Distance between the ports that are tried, as `init` has it between those of one machine. */
const portStep = 19;
const maxPortTries = 50;

export const namesOneReplica =
  "names only one replica; add [discovery] with seeds and the database's key to the config of each host, and restart s3d there";

type Disks = Pick<OwnDisks, 'directories' | 'failed' | 'place'>;

/** Gives replicas a directory and ports in this process. */
export class ReplicaHost {
  readonly #context: ProcessContext;
  readonly #disks: Disks;
  readonly #calls = new DiskCalls({
    ms: diskMs,
    mayOverlap: true,
    late: (path) => new Error(`${path} does not answer`),
  });

  constructor(context: ProcessContext, disks: Disks) {
    this.#context = context;
    this.#disks = disks;
  }

  /** Reason why this process can take no replica. */
  get obstacle(): string | undefined {
    const { config, roles } = this.#context;
    if (config.embeds_database === true)
      return `${config.file} has no [[db]]; add one for the present database first`;
    // That replica's process would not learn of those on other hosts, and could not start once its own has left.
    return needsSeeds(config, roles) ? `${config.file} ${namesOneReplica}` : undefined;
  }

  /** Returns whether a flag names the replica. The process couldn't start again if it were released. */
  isPinned(slot: number): boolean {
    return this.#context.flags.dbNode === slot;
  }

  hasNode(id: number): boolean {
    return this.#context.roles.nodes.some((node) => node.id === id);
  }

  runs({ slot, path }: PlannedMove): boolean {
    return this.#context.roles.dbs.some((db) => db.id === slot && resolve(db.path) === path);
  }

  /** Returns the nodes whose disks work and have room but no replica, the emptiest first. */
  async nodesWithRoom(bytes: number): Promise<number[]> {
    const { directories } = this.#disks;
    const measured = await Promise.all(
      directories.filter((one) => !this.#hasFailed(one)).map((one) => this.#measure(one)),
    );
    const working = measured.filter((one) => one !== undefined);
    const hasSeveralDisks = new Set(working.map(({ device }) => device)).size > 1;
    // The rows of the directories may not show the last move yet.
    const hasReplica = (node: (typeof working)[number]): boolean =>
      directories.some((one) => one.role === 'db' && folderOf(one) === folderOf(node)) ||
      (hasSeveralDisks && working.some((one) => one.role === 'db' && one.device === node.device));
    return working
      .filter((one) => one.role === 'node' && one.roomBytes > bytes && !hasReplica(one))
      .sort((a, b) => b.roomBytes - a.roomBytes)
      .map(({ id }) => id);
  }

  /** Chooses the directory and the address. Changes nothing. */
  async plan(move: Move, list: ReplicaList): Promise<PlannedMove> {
    const node = this.#node(move.node);
    const path = await this.#calls.run(node.path, () => this.#freeDirectory(node.path));
    if (path === undefined)
      throw new Error(`the disk of ${node.path} has too many folders of former replicas`);
    const same = this.#replica(move.slot);
    const { port, raft_port: raftPort } = same ?? (await this.#freePorts(node, list));
    return { ...move, host: (same ?? node).host, path, port, raftPort };
  }

  /** Marks the directory as an empty replica that can only join this cluster, and has the process run it from now on. */
  async start(move: PlannedMove, clusterId: string): Promise<void> {
    const { config, roles } = this.#context;
    const { slot: id, host, port, raftPort, path } = move;
    const added = { id, host, port, raft_port: raftPort, leader: false, beside: anchorOf(roles) };
    const db: DbConfig = { ...(this.#replica(id) ?? { ...added, ...databaseKeys(config) }), path };
    const node = this.#node(move.node);
    await this.#calls.run(node.path, async () => {
      // Without the node's mark, the path leads to an empty mount point.
      const found = await probe({ ...node, role: 'node', requiresMark: true }, { write: true });
      if ('state' in found) throw new Error(`${node.path} can't take database ${id}: ${found.reason}`);
      if ((await probe({ ...db, role: 'db', requiresMark: true }, { write: false })) === noMark)
        await markReplica(db, { mayFound: false, clusterId });
    });
    // The old disk may have come back meanwhile. The next turn then ends the move.
    if (move.from === id && !this.#hasFailed({ role: 'db', id })) return;
    await this.#disks.place(this.#context, [entryOf(config, 'db', db)]);
  }

  /** Returns the body of `POST /v1/join` for a new replica of this process. */
  announcement({ slot, host, port, raftPort }: PlannedMove): object {
    return { id: slot, host, port, raft_port: raftPort, certified_as: this.#replica(slot)?.beside };
  }

  /** Stops a replica for good. Its files stay. */
  async release(slot: number): Promise<void> {
    const db = this.#replica(slot);
    if (db === undefined) return;
    await this.#disks.place(this.#context, [
      { ...entryOf(this.#context.config, 'db', db), state: 'released' },
    ]);
  }

  #replica(slot: number): DbConfig | undefined {
    return this.#context.roles.dbs.find(({ id }) => id === slot);
  }

  #node(id: number): NodeConfig {
    const node = this.#context.roles.nodes.find((one) => one.id === id);
    if (node === undefined) throw new Error(`shard node ${id} no longer belongs to this process`);
    return node;
  }

  #hasFailed(directory: Pick<DataDirectory, 'role' | 'id'>): boolean {
    return this.#disks.failed.some((one) => isSame(one, directory));
  }

  async #measure(
    directory: DataDirectory,
  ): Promise<(DataDirectory & { readonly device: number; readonly roomBytes: number }) | undefined> {
    const { role, path } = directory;
    try {
      return await this.#calls.run(path, async () => {
        const isUsable = role === 'node' && (await this.#freeDirectory(path)) !== undefined;
        return {
          ...directory,
          device: (await stat(path)).dev,
          roomBytes: isUsable ? await freeSpaceOf(path) : 0,
        };
      });
    } catch (error) {
      this.#context.logger.warn(
        { path, err: error },
        'this disk could not be checked, and gets no replica now',
      );
      return undefined;
    }
  }

  /** Returns an unused directory beside that of a node, or within it if the node has only that part of the disk. */
  async #freeDirectory(nodePath: string): Promise<string | undefined> {
    const own = resolve(nodePath);
    const isBeside = diskFolder(own) !== own && (await canWriteBeside(own));
    for (const name of directoryNames) {
      const path = join(isBeside ? dirname(own) : own, name);
      if (this.#context.roles.dbs.some((db) => resolve(db.path) === path)) continue;
      if (((await unlessMissing(readdir(path))) ?? []).length === 0) return path;
    }
    return undefined;
  }

  /** Prefers the ports of the other replicas, because a firewall is likely to let those through. */
  async #freePorts(
    node: NodeConfig,
    { replicas }: ReplicaList,
  ): Promise<Pick<DbConfig, 'port' | 'raft_port'>> {
    const { config } = this.#context;
    const isHere = ({ host }: { readonly host: string }): boolean => host === node.host;
    const taken = [
      ...replicas.filter(isHere).flatMap(({ port, raftPort }) => [port, raftPort]),
      ...config.db.filter(isHere).flatMap((db) => [db.port, db.raft_port]),
      ...config.nodes.filter(isHere).map(({ port }) => port),
    ];
    // The hosts of `s3d server` look for each other's replicas at their seeds.
    const seeds = config.disks.copy_state
      ? config.discovery.seeds.filter(isHere).map(({ port }) => port)
      : [];
    const port = Math.min(...seeds);
    const like = seeds.length > 0 ? { port, raftPort: movePort(port, 1000) } : replicas[0];
    for (let tries = 0; like !== undefined && tries < maxPortTries; tries++) {
      const ports = movePorts({ port: like.port, raft_port: like.raftPort }, tries * portStep);
      const both = [ports.port, ports.raft_port];
      if (both.some((port) => taken.includes(port))) continue;
      const tried = await Promise.allSettled(
        both.map((port) => requireFreePort(port, node.bind ?? node.host)),
      );
      if (tried.every(({ status }) => status === 'fulfilled')) return ports;
    }
    throw new Error(`no free ports were found for a database on ${node.host}`);
  }
}

async function canWriteBeside(directory: string): Promise<boolean> {
  const parent = dirname(directory);
  if ((await stat(parent)).dev !== (await stat(directory)).dev) return false;
  return access(parent, constants.W_OK).then(
    () => true,
    () => false,
  );
}
