/**
 * The disks file records the directories that were added, moved or let go while s3d ran. It is laid over `[[nodes]]` and
 * `[[db]]`, so that s3d never edits the operator's config. `server/disks/README.md` describes the format.
 */
import { dirname, join, relative, resolve } from 'node:path';
import { z } from 'zod';
import { readTextFile } from '../../base/files/text_file.ts';
import { given } from '../../base/given.ts';
import { hasCode } from '../../base/system_errors.ts';
import { UsageError } from '../errors.ts';
import type { Config } from './config.ts';
import { movePort, movePorts } from './port_shift.ts';
import type { DbConfig, NodeConfig } from './roles.ts';

const port = z.int().min(1).max(65_535);
const id = z.int().min(0).max(65_535);
const entrySchema = z.strictObject({
  role: z.enum(['node', 'db']),
  id,
  host: z.string().min(1),
  port,
  raft_port: port.optional(),
  path: z.string().min(1),
  beside: id.optional(),
  state: z.literal('released').optional(),
});
const fileSchema = z.strictObject({ version: z.literal(1), entries: z.array(entrySchema) });

/** Place of a shard node or replica. If the config lists its ID, only the path and the state count. */
export type DiskEntry = Readonly<z.infer<typeof entrySchema>>;

/** A byte-order mark. Releases before 0.17 refuse a disks file that begins with it, before they open a port. */
export const releaseBarrier = '\uFEFF';

export function withBarrier(text: string, isBarred: boolean): string {
  return (isBarred ? releaseBarrier : '') + (text.startsWith(releaseBarrier) ? text.slice(1) : text);
}

export function disksFilePath(config: Pick<Config, 'base_path'>): string {
  return join(config.base_path, 'disks.json');
}

/** @throws UsageError if the file exists but can't be used. Without it, s3d would open directories that it has given up. */
export async function readDiskEntries(config: Pick<Config, 'base_path'>): Promise<DiskEntry[]> {
  const file = disksFilePath(config);
  const text = await readTextFile(file).catch((error: unknown) => {
    if (hasCode(error, 'ENOENT', 'ENOTDIR')) return undefined;
    throw new UsageError(`${file} can't be read: ${String(error)}`, { cause: error });
  });
  return text === undefined ? [] : parseDiskEntries(file, text);
}

/** @throws UsageError */
export function parseDiskEntries(file: string, text: string): DiskEntry[] {
  try {
    return fileSchema
      .parse(JSON.parse(withBarrier(text, false)))
      .entries.map((entry) => ({ ...entry, path: resolve(dirname(file), entry.path) }));
  } catch (error) {
    const reason = error instanceof z.ZodError ? z.prettifyError(error).replaceAll('\n', '') : String(error);
    throw new UsageError(
      `${file} is damaged, or from a later version of s3d (${reason}); it says which disks were added or removed, so correct it or restore it from your copy`,
    );
  }
}

/** Paths below `base_path` are stored relative to it, so that a copy of the store doesn't open those of the original. */
export function disksFileText({ base_path: base }: Config, all: readonly DiskEntry[]): string {
  const entries = all.map((one) =>
    one.path.startsWith(`${base}/`) ? { ...one, path: relative(base, one.path) } : one,
  );
  return `${JSON.stringify(fileSchema.parse({ version: 1, entries }), undefined, 2)}\n`;
}

/** Returns the entry for a shard node or replica. Like the config, the file has the ports before `-port` moves them. */
export function entryOf(config: Config, role: DiskEntry['role'], member: NodeConfig | DbConfig): DiskEntry {
  const entry = { role, id: member.id, host: member.host, port: member.port, path: member.path };
  const ports =
    'raft_port' in member
      ? movePorts({ port: member.port, raft_port: member.raft_port }, -config.port_shift)
      : {};
  return { ...entry, ...ports, ...given({ beside: member.beside }) };
}

/**
 * Lays the entries over a config, which may have earlier entries already.
 * @throws UsageError if the config gives the ID of an added disk to another one
 */
export function withDiskEntries(config: Config, entries: readonly DiskEntry[]): Config {
  if (entries.length === 0) return config;
  const nodes = new Map(config.nodes.map((node) => [node.id, node]));
  const dbs = new Map(config.db.map((db) => [db.id, db]));
  const released = new Set(config.released_nodes);
  const isImplied = config.db.every((db) => db.require_mark !== true || db.mark_is_implied === true);
  const implied = isImplied ? ({ mark_is_implied: true } as const) : {};
  for (const entry of entries) {
    const place = { path: entry.path, require_mark: true };
    const isReleased = entry.state === 'released';
    if (entry.role === 'db') {
      if (isReleased) dbs.delete(entry.id);
      else if (dbs.has(entry.id) || entry.beside !== undefined)
        dbs.set(entry.id, { ...(dbs.get(entry.id) ?? addedReplica(config, entry)), ...place, ...implied });
      continue;
    }
    const listed = nodes.get(entry.id);
    if (listed !== undefined) requireSameDisk(config, { listed, entry });
    if (isReleased) {
      nodes.delete(entry.id);
      released.add(entry.id);
    } else if (listed !== undefined || entry.beside !== undefined) {
      nodes.set(entry.id, { ...(listed ?? addedNode(config, entry)), ...place });
    }
  }
  return { ...config, nodes: [...nodes.values()], db: [...dbs.values()], released_nodes: [...released] };
}

function requireSameDisk(
  config: Config,
  { listed, entry }: { readonly listed: NodeConfig; readonly entry: DiskEntry },
): void {
  if (entry.beside === undefined || listed.beside !== undefined || resolve(listed.path) === entry.path)
    return;
  throw new UsageError(
    `${config.file}: nodes: id ${entry.id} has the path ${listed.path}, but 's3d disk add' gave that id to ${entry.path}; choose another id, or correct the path in ${disksFilePath(config)} if it is the same disk`,
  );
}

/** An added node takes its address and failure domain from a node of the config, so it follows when those are edited. */
function addedNode({ nodes }: Config, entry: DiskEntry): NodeConfig {
  const like =
    nodes.find((node) => node.id === entry.beside) ?? nodes.find(({ host }) => host === entry.host);
  return {
    id: entry.id,
    host: like?.host ?? entry.host,
    port: entry.port,
    path: entry.path,
    ...given({ beside: entry.beside, bind: like?.bind, zone: like?.zone, rack: like?.rack }),
  };
}

function addedReplica(config: Config, entry: DiskEntry): DbConfig {
  const { access_key_id, secret_access_key } = config.db[0] ?? config.discovery;
  if (access_key_id === undefined || secret_access_key === undefined) {
    throw new UsageError(
      `${disksFilePath(config)} has database ${entry.id}, but ${config.file} has no key for it; add the [[db]] tables of the others`,
    );
  }
  const { host, bind, beside, path } = addedNode(config, entry);
  const ports = { port: entry.port, raft_port: entry.raft_port ?? movePort(entry.port, 1000) };
  return {
    id: entry.id,
    host,
    path,
    leader: false,
    access_key_id,
    secret_access_key,
    ...movePorts(ports, config.port_shift),
    ...given({ bind, beside }),
  };
}
