/** Tells by their marks where the disks of a host are mounted now. Nothing here writes. */
import { readFile } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { mountOf, readMounts } from '../../base/files/mount_table.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { ownText } from '../../base/files/text_file.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { jsonFields } from '../../base/parsing/json_fields.ts';
import { patientForegroundClock } from '../../base/time/patient_clock.ts';
import { identityFile } from '../../s3db/replica/replica_identity.ts';
import { readStamp } from '../../shards/store/stamp.ts';
import type { Config } from '../config/config.ts';
import { entryOf, type DiskEntry } from '../config/disks_file.ts';
import type { DbConfig, NodeConfig, Roles } from '../config/roles.ts';
import { readCheckedFile } from './checked_file.ts';
import { isSame, diskFolder, folderOn, mountPointOf, nameOf, type DataDirectory } from './directories.ts';
import { DiskCalls } from './disk_calls.ts';
import { realPathOf } from './links.ts';

type Name = Pick<DataDirectory, 'role' | 'id'>;
type Members = Pick<Roles, 'nodes' | 'dbs'>;
type User = Name & { readonly member: NodeConfig | DbConfig };

/** The folder of a disk, and who uses it. The first user's mark tells the disk. */
interface Place {
  readonly folder: string;
  readonly users: readonly [User, ...User[]];
}

/** Another disk in the place of a directory's own. */
export interface Stranger {
  /** Whether it belongs to another store. */
  readonly isForeign: boolean;
  readonly text: string;
}

const answerMs = 3000;

export class SwappedDisks {
  readonly #config: Config;
  readonly #clusterId: string;
  readonly #calls = new DiskCalls({
    ms: answerMs,
    clock: patientForegroundClock,
    mayOverlap: true,
    late: (path) => new Error(`${path} doesn't answer`),
  });

  constructor(config: Config, clusterId: string) {
    this.#config = config;
    this.#clusterId = clusterId;
  }

  /**
   * Returns the entries for the disks file by which each disk is used where it is. A missing disk whose place is taken gets
   * one that has become free.
   * @param failed if given, only these are looked for, and the places of the others stay as they are
   */
  async moves(members: Members, failed?: readonly Name[]): Promise<DiskEntry[]> {
    const config = this.#config;
    const all = placesOf(members);
    const doubtful = all.filter(({ users }) => failed?.some((one) => isSame(one, users[0])) ?? true);
    if (doubtful.length === 0) return [];
    const spare = config.disks.line
      .map((path) => folderOn(path, config))
      .filter((one) => !all.some(({ folder }) => folder === one));
    const folders = [...doubtful.map(({ folder }) => folder), ...spare];
    const holders = await Promise.all(folders.map((folder) => this.#holderOf(folder)));
    const targets = new Map<Place, string>();
    for (const place of doubtful) {
      const found = folders.filter(
        (_, at) => typeof holders[at] === 'object' && isSame(holders[at], place.users[0]),
      );
      // If a disk has two copies, nobody knows which is the newer one.
      if (found[0] !== undefined && found.length === 1 && found[0] !== place.folder)
        targets.set(place, found[0]);
    }
    const taken = new Set(targets.values());
    const free = [...targets.keys()].map(({ folder }) => folder).filter((folder) => !taken.has(folder));
    for (const place of doubtful.filter((one) => !targets.has(one) && taken.has(one.folder)))
      targets.set(place, free.shift() ?? place.folder);
    return [...targets].flatMap(([{ folder, users }, target]) =>
      users.map(({ role, member }) =>
        entryOf(config, role, { ...member, path: join(target, relative(folder, member.path)) }),
      ),
    );
  }

  /** Says what is mounted in the place of a directory's disk, if that is another disk with a mark. */
  async stranger(directory: Name, members: Members): Promise<Stranger | undefined> {
    const place = placesOf(members).find(({ users }) => users.some((user) => isSame(user, directory)));
    const holder = place && (await this.#holderOf(place.folder));
    if (place === undefined || holder === undefined) return undefined;
    const disk = mountPointOf(place.folder);
    if (holder === 'foreign') return { isForeign: true, text: `${disk} belongs to another store` };
    // A node's new disk may have only its replica yet.
    if (place.users.some((user) => isSame(user, holder))) return undefined;
    if (holder.role === 'db' && place.users[0].role === 'node') return undefined;
    return { isForeign: false, text: `the disk of ${nameOf(holder)} is mounted at ${disk}` };
  }

  /** Returns whose disk is in a folder. One that fails or hangs is nobody's; its supervisor reports that. */
  #holderOf(folder: string): Promise<Name | 'foreign' | undefined> {
    const read = async (): Promise<Name | 'foreign' | undefined> => {
      const files = new NodeFileSystem();
      const stamp = (await readStamp(files, join(folder, 'shards'))) ?? (await readStamp(files, folder));
      if (stamp !== undefined)
        return stamp.clusterId === this.#clusterId ? { role: 'node', id: stamp.nodeId } : 'foreign';
      // A store of `s3d server` in one folder has no shard node.
      const store = await readCheckedFile(join(folder, 'store.json'));
      if (typeof store === 'object' && store['clusterId'] !== this.#clusterId) return 'foreign';
      const id = await unlessMissing(readSlot(join(folder, 'db')));
      return id === undefined ? undefined : { role: 'db', id };
    };
    return this.#calls.run(folder, read).catch(() => undefined);
  }
}

/** Returns the ID of the replica in a directory, which must have a mark. */
export async function readSlot(directory: string): Promise<number> {
  const [line = ''] = ownText(await readFile(join(directory, identityFile))).split('\n');
  const { slot } = jsonFields(Buffer.from(line)) ?? {};
  if (typeof slot !== 'number') throw new Error(`${identityFile} is damaged`);
  return slot;
}

/**
 * Returns the members with `require_mark` for each node that has a mount to itself, and for the replica beside it. Such a node
 * is a disk, whatever its config says. A mount with other folders of s3d doesn't count, because those can't follow the disk.
 */
export async function withOwnMounts(config: Config, members: Members): Promise<Members> {
  const { nodes, dbs } = members;
  if (nodes.every((node) => node.require_mark === true)) return members;
  const mounts = (await readMounts()) ?? [];
  const isHere = ({ host }: User['member']): boolean => nodes.some((node) => node.host === host);
  const ofNodes = config.nodes.filter(isHere).map(folderOfNode);
  const others = config.db.filter(
    (db) => isHere(db) && !(dbs.some(({ id }) => id === db.id) && ofNodes.includes(folderOfReplica(db))),
  );
  const folders = [...ofNodes, config.base_path, ...others.map(({ path }) => path)];
  const points = await Promise.all(
    folders.map(async (one) => mountOf(await realPathOf(one), mounts)?.point ?? '/'),
  );
  const own = ofNodes.filter(
    (_, at) => points[at] !== '/' && points.filter((one) => one === points[at]).length === 1,
  );
  return {
    nodes: nodes.map((node) => (own.includes(folderOfNode(node)) ? { ...node, require_mark: true } : node)),
    dbs: dbs.map((db) => (own.includes(folderOfReplica(db)) ? { ...db, require_mark: true } : db)),
  };
}

/** Without `require_mark`, a directory is no disk, and another's mark in it is a mistake in the config. */
function placesOf({ nodes, dbs }: Members): Place[] {
  const user = (role: Name['role'], member: User['member']): User => ({ role, id: member.id, member });
  const replicas = dbs.filter((db) => db.require_mark === true).map((db) => user('db', db));
  const ofNodes = nodes
    .filter((node) => node.require_mark === true)
    .map((node): Place => {
      const folder = folderOfNode(node);
      return {
        folder,
        users: [user('node', node), ...replicas.filter((db) => folderOfReplica(db.member) === folder)],
      };
    });
  // A replica that has moved needs a mark also if the node on its disk needs none.
  const alone = replicas.filter(
    (db) =>
      basename(db.member.path) === 'db' &&
      !nodes.some((node) => folderOfNode(node) === folderOfReplica(db.member)),
  );
  return [...ofNodes, ...alone.map((db): Place => ({ folder: folderOfReplica(db.member), users: [db] }))];
}

function folderOfNode({ path }: User['member']): string {
  return diskFolder(resolve(path));
}

function folderOfReplica({ path }: User['member']): string {
  return dirname(resolve(path));
}
