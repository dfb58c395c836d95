import { join } from 'node:path';
import type { DiskChange } from '../../../admin/cluster/api.ts';
import type { DiskToAdd } from '../../../admin/cluster/cluster_control.ts';
import { ControlRefusedError } from '../../../control/refused_error.ts';
import type { MemberRegistry } from '../../../backend/distributed/members/member_registry.ts';
import {
  addMember,
  advanceGrowth,
  certifyMember,
  memberOf,
  reserveMember,
  takesShards,
  type MemberSet,
} from '../../../backend/distributed/members/members.ts';
import { makePrivateDirectory } from '../../../base/files/private_directory.ts';
import { sleep } from '../../../base/time/clock.ts';
import type { Stamp } from '../../../shards/errors.ts';
import { movePort } from '../../config/port_shift.ts';
import { adminAddress, anchorOf, type NodeConfig } from '../../config/roles.ts';
import { UsageError } from '../../errors.ts';
import type { ProcessContext } from '../../process/context.ts';
import { isTaken } from '../../process/listener_failure.ts';
import type { NearbyNode } from '../../shard_host/own_node.ts';
import { isSame, directoriesOf, folderOn, isNodeOf, nameOf } from '../../disks/directories.ts';
import { DiskCalls } from '../../disks/disk_calls.ts';
import { hangMs } from '../../disks/disk_watch.ts';
import type { Nearby } from '../../disks/in_service.ts';
import { markNode } from '../../disks/marks.ts';
import type { OwnDisks } from '../../disks/own_disks.ts';
import { probe } from '../../disks/probe.ts';
import { checkNewDisk } from './new_disk.ts';
import { isOffered } from './offers.ts';

export interface AdderParts {
  readonly disks: Pick<OwnDisks, 'failed' | 'place'>;
  readonly own: Nearby<NearbyNode>;
  readonly registry: Pick<MemberRegistry, 'change'>;
}

const mostIdOrPort = 65_535;
const portTries = 100;
const pollMs = 50;

/**
 * Adds a disk to this process: reserves an ID, marks the disk, records it in the disks file, and makes the node a member
 * when it serves. No shard goes there before the last step, and a second call goes on where the first one ended.
 */
export class DiskAdder {
  readonly #context: ProcessContext;
  readonly #parts: AdderParts;
  readonly #calls = new DiskCalls({
    ms: hangMs,
    late: (disk) =>
      new ControlRefusedError(
        'disk_busy',
        `${disk}, or another disk of its host, does not answer; check it and try again`,
      ),
  });

  constructor(context: ProcessContext, parts: AdderParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Must not be called twice at the same time. */
  async add(order: DiskToAdd): Promise<DiskChange> {
    const { path } = order;
    if (!(await isOffered(this.#context.config, path))) {
      const message = `${path} was not offered on its host; run 's3d disk add' there, or list it in [disks] offered of its config`;
      throw new ControlRefusedError('not_offered', message);
    }
    return this.take(order);
  }

  /** Like `add`, for a path that the operator has given to this process. */
  async take(order: DiskToAdd): Promise<DiskChange> {
    const { path } = order;
    const warnings = this.#nodeAt(path) === undefined ? await this.#prepare(order) : [];
    const node = this.#nodeAt(path);
    if (node === undefined) throw new Error(`${path} is missing among the nodes that it was added to`);
    const set = await this.#join(node, order);
    const port = this.#context.roles.isWholeStore ? undefined : node.port;
    return {
      host: node.host,
      path,
      node: node.id,
      port,
      warnings: [...warnings, ...setWarnings(set, node.id)],
    };
  }

  #nodeAt(disk: string): NodeConfig | undefined {
    return this.#context.roles.nodes.find(({ path }) => isNodeOf(disk, path));
  }

  /** Marks the disk, and has its node opened. Returns warnings. */
  async #prepare(order: DiskToAdd): Promise<readonly string[]> {
    const { config, roles, identity } = this.#context;
    const { disks, registry } = this.#parts;
    const { path: disk, allowsSystemDisk } = order;
    const folder = folderOn(disk, config);
    const { host = config.host, bind } = roles.nodes[0] ?? {};
    const here = directoriesOf({ nodes: config.nodes, dbs: config.db }).filter((one) => one.host === host);
    const user = here.find(({ path }) => isNodeOf(disk, path));
    if (user !== undefined)
      throw new UsageError(
        `${disk} is the disk of ${nameOf(user)}; 's3d disk replace' takes a new disk in its place`,
      );
    const { stamp, warnings } = await this.#calls.run(disk, async () => {
      const others = here.filter((one) => !disks.failed.some((failed) => isSame(failed, one)));
      const probes = await Promise.all(others.map((one) => probe(one, { write: false })));
      const working = others.filter((_, at) => 'volume' in (probes[at] ?? {}));
      return checkNewDisk(disk, { folder, working, allowsSystemDisk });
    });
    const before = await registry.change((set) => set);
    const port = await this.#freePort(before, { host, bind, wanted: order.port });
    let id = 0;
    await registry.change((set) => {
      id = this.#freeId(set, { stamp, host, folder });
      return reserveMember(set, { id, host, port, weight: order.weight, set: order.set });
    });
    const node = { id, host, port, path: join(folder, 'shards'), beside: anchorOf(roles) };
    await this.#calls.run(disk, async () => {
      if (folder !== disk) await makePrivateDirectory(folder);
      await markNode(node, { config, clusterId: identity.clusterId });
    });
    await disks.place(this.#context, [{ role: 'node', ...node }]);
    return warnings;
  }

  /** Returns an ID that no node has ever had, or the one that an interrupted attempt has reserved for this disk. */
  #freeId(
    { members }: MemberSet,
    {
      stamp,
      host,
      folder,
    }: { readonly stamp: Stamp | undefined; readonly host: string; readonly folder: string },
  ): number {
    const { config, identity } = this.#context;
    const ofFiles = [...config.nodes.map(({ id }) => id), ...(config.released_nodes ?? [])];
    if (stamp === undefined) {
      const used = [...ofFiles, ...members.map(({ id }) => id)];
      let id = Math.max(...used);
      while (used.includes(id)) id = (id + 1) % (mostIdOrPort + 1);
      return id;
    }
    const isReserved = members.some(
      (one) => one.id === stamp.nodeId && one.state === 'removed' && one.host === host,
    );
    if (stamp.clusterId === identity.clusterId && isReserved && !ofFiles.includes(stamp.nodeId))
      return stamp.nodeId;
    throw new UsageError(
      `${folder}/shards is marked for another node or store; nothing was changed. If that one doesn't need it, move it away`,
    );
  }

  /** Returns the wanted port, or else the first free one above those of the host's nodes. */
  async #freePort(
    { members }: MemberSet,
    { host, bind, wanted }: Pick<NodeConfig, 'host' | 'bind'> & { readonly wanted: number | undefined },
  ): Promise<number> {
    const { config, roles } = this.#context;
    const nodes = [...config.nodes, ...members.filter(({ state }) => state !== 'removed')];
    const ofNodes = nodes.filter((one) => one.host === host).map(({ port }) => port);
    const ofReplicas = config.db.filter((db) => db.host === host).flatMap((db) => [db.port, db.raft_port]);
    // The next start may be without the `-port` that has moved these ports.
    const moved = [...ofReplicas, config.port, adminAddress(config).port];
    const used = [...ofNodes, ...moved, ...moved.map((port) => movePort(port, -config.port_shift))];
    const following = Array.from({ length: portTries }, (_, at) => movePort(Math.max(...ofNodes), at + 1));
    for (const port of wanted === undefined ? following : [wanted]) {
      if (!used.includes(port) && (roles.isWholeStore || !(await isTaken({ host, bind, port })))) return port;
    }
    throw new UsageError(
      `port ${wanted ?? following[0]} is in use on ${host}; name a free one with -node-port`,
    );
  }

  async #join(node: NodeConfig, order: DiskToAdd): Promise<MemberSet> {
    const { registry } = this.#parts;
    const { id, host, port, beside } = node;
    const before = await registry.change((set) => set);
    const { state = 'removed' } = before.members.find((member) => member.id === id) ?? {};
    const known = `${order.path} is the disk of node ${id}`;
    if (state !== 'active' && state !== 'removed')
      throw new UsageError(`${known}, which is ${state}; 's3d admin node activate ${id}' uses it again`);
    const store = await this.#untilOpen(id);
    if (typeof store === 'string') {
      const advice =
        state === 'active'
          ? "'s3d disk replace' takes a new disk in its place"
          : "correct that and add it again, or give it up with 's3d disk remove'";
      throw new UsageError(`${known}, which is out of service: ${store}; ${advice}`);
    }
    const { expectsMore = false } = order;
    if (state === 'active') return expectsMore ? before : registry.change((set) => advanceGrowth(set, 'due'));
    if ((await this.#calls.run(order.path, () => store.usage())).shards > 0)
      throw new UsageError(
        `${known}, which was removed; run 's3d disk remove' for it, empty it, and add it again`,
      );
    const added = { id, host, port, weight: order.weight, set: order.set, expectsMore };
    const after = await registry.change((set) => certifyMember(addMember(set, added), { id, as: beside }));
    this.#context.logger.info({ node: id, path: node.path, port }, 'a disk was added');
    return after;
  }

  /** Returns the node's store, or the reason why it doesn't serve. */
  async #untilOpen(id: number): Promise<NearbyNode['store'] | string> {
    const { own, disks } = this.#parts;
    for (let waitedMs = 0; ; waitedMs += pollMs) {
      const store = own.current.get(id)?.store;
      if (store !== undefined) return store;
      const problem = disks.failed.find((one) => isSame(one, { role: 'node', id }));
      if (problem?.state !== 'opening' || waitedMs > hangMs) return problem?.reason ?? 's3d is stopping';
      await sleep(pollMs);
    }
  }
}

function setWarnings(members: MemberSet, id: number): string[] {
  const { set } = memberOf(members, id);
  const { length } = members.members.filter((member) => member.set === set && takesShards(member));
  const { setSize = 0 } = members;
  return length >= setSize
    ? []
    : [`erasure set ${set} has ${length} of ${setSize} disks, and stores nothing until it is complete`];
}
