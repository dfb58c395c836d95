import { dirname, resolve } from 'node:path';
import { messageOf } from '../../../base/text/error_causes.ts';
import type { DiskChange } from '../../../admin/cluster/api.ts';
import type { NodeView } from '../../../admin/cluster/cluster_view.ts';
import { ControlRefusedError } from '../../../control/refused_error.ts';
import { codeText, shardCount } from '../../../backend/distributed/erasure/codec.ts';
import type { MemberRegistry } from '../../../backend/distributed/members/member_registry.ts';
import type { MemberSet, MemberState } from '../../../backend/distributed/members/members.ts';
import { arrayOf, integer, optional, text } from '../../../backend/state/fields.ts';
import type { GlobalState } from '../../../backend/state/global_state.ts';
import { auditHaltedKey } from '../../../backend/state/lineage.ts';
import { defineRow, type ValueOf } from '../../../backend/state/row.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { essential } from '../../../s3db/database.ts';
import { entryOf } from '../../config/disks_file.ts';
import type { ProcessContext } from '../../process/context.ts';
import { isSame, directoriesOf, mountPointOf, nameOf, type DataDirectory } from '../../disks/directories.ts';
import { isOn } from '../../disks/mark_disk.ts';
import type { OwnDisks } from '../../disks/own_disks.ts';
import { otherFilesOn, uncheckedText } from './other_files.ts';
import { diskStore } from '../../../backend/migration/disks/rows.ts';
import { minioPaths } from '../../config/minio_disks.ts';

/** The removals that are under way. `nodes` are those of the disk's process, by which it finds the row after a restart. */
export const removalRows = defineRow({
  key: 'disk-removal/',
  kind: 'disk removal',
  version: 1,
  fields: { host: text, path: text, nodes: arrayOf(integer), obstacle: optional(text) },
});
type Removal = ValueOf<typeof removalRows>;

export interface RemoverParts {
  readonly state: GlobalState;
  readonly disks: Pick<OwnDisks, 'place'>;
  readonly registry: Pick<MemberRegistry, 'change'>;
  readonly nodes: () => Promise<readonly NodeView[]>;
  /** Begins to empty a node. Throws if too few would be left. */
  readonly removeNode: (id: number) => Promise<void>;
  /** Asks that a replica leave its disk, and returns the reason if it can't. */
  readonly vacate: (id: number, options: { readonly dryRun: boolean }) => Promise<string | undefined>;
}

/** Empties disks of this process and lets them go. No two calls of its methods may run at the same time. */
export class DiskRemover {
  readonly #context: ProcessContext;
  readonly #parts: RemoverParts;

  constructor(context: ProcessContext, parts: RemoverParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Begins a removal, unless it has begun. A refusal changes nothing. */
  async begin(path: string): Promise<DiskChange> {
    const { roles } = this.#context;
    const { state, registry, removeNode, vacate } = this.#parts;
    const [first, ...more] = this.#requireOneDisk(path);
    const { found: kept, unchecked } = await otherFilesOn(path, this.#context.config);
    if (kept.length > 0) {
      const message = `${path} also has ${kept.join(', ')}, which the store needs; move that to another disk first, or remove only ${first.path} and keep the disk`;
      throw new ControlRefusedError('other_files', message);
    }
    const hasMinio = minioPaths(this.#context.config).some(
      (disk) => isOn(path, { path: disk }) || isOn(disk, first),
    );
    if (hasMinio && (await diskStore.read(state))?.isFreed !== true) {
      const message = `${path} has MinIO's files, from which objects may still be read; finish the move with 's3d admin migrate free -all' first`;
      throw new ControlRefusedError('other_files', message);
    }
    if (await state.exists('state', auditHaltedKey)) {
      const message = `deletion is halted, so ${path} may have objects that this metadata doesn't know; check your objects and run 's3d admin audit resume' first`;
      throw new ControlRefusedError('audit_halted', message);
    }
    const node = first.role === 'node' ? first.id : undefined;
    const members = await registry.change((set) => set);
    const staying = roles.nodes.filter(({ id }) => id !== node && !isLeaving(stateOf(members, id)));
    if (staying.length === 0) {
      const message = `${path} is the last disk of its process; add another first, or run 's3d admin node remove ${node} -wait' and stop the process`;
      throw new ControlRefusedError('last_disk', message);
    }
    const { line } = this.#context.config.disks;
    if (line.length > 0 && !staying.some((one) => line.includes(mountPointOf(one.path)))) {
      const message = `${path} is the last disk that the line of 's3d server' names, so a start would not find the store without it; add ${staying.map((one) => mountPointOf(one.path)).join(' ')} to the line and restart s3d first`;
      throw new ControlRefusedError('last_disk', message);
    }
    for (const { id } of [first, ...more].filter(({ role }) => role === 'db')) {
      const obstacle = await vacate(id, { dryRun: true });
      if (obstacle !== undefined) throw new ControlRefusedError('replica_stays', obstacle);
    }
    if (node !== undefined && !isLeaving(stateOf(members, node))) {
      requireRoom(node, await this.#parts.nodes());
      await removeNode(node);
    }
    const removal = { host: first.host, path, nodes: roles.nodes.map(({ id }) => id), obstacle: undefined };
    await rowOf(removal).write(state, removal);
    const warnings = directoriesOf(roles)
      .filter((one) => one.role === 'db' && !isOn(path, one) && dirname(resolve(one.path)) === dirname(path))
      .map((one) => `${nameOf(one)} stays in ${one.path}; if that is the same disk, remove it too`);
    // A disk that is dead or hangs must be removable, and the removal erases nothing.
    if (unchecked.length > 0) warnings.push(`keep the disk afterwards: ${uncheckedText(unchecked)}`);
    if (node !== undefined) warnings.push(...oldCopyWarnings(await registry.change((set) => set), node));
    return { host: first.host, path, node, warnings };
  }

  /** Takes the next step of each removal, and returns whether there was one. */
  async goOn(): Promise<boolean> {
    const all = await Array.fromAsync(removalRows.scan(this.#parts.state));
    const own = all.filter(({ row }) => this.#context.roles.nodes.some(({ id }) => row.nodes.includes(id)));
    for (const { row } of own) {
      const { isOver, obstacle } = await this.#step(row).catch((error: unknown) => ({
        isOver: false,
        obstacle: messageOf(error),
      }));
      if (!isOver && obstacle === row.obstacle) continue;
      if (obstacle !== undefined)
        this.#context.logger.warn({ path: row.path, obstacle }, 'the removal of a disk waits');
      const operations = [isOver ? rowOf(row).delete() : rowOf(row).put({ ...row, obstacle })];
      await this.#parts.state.batch({ conditions: [essential], operations });
    }
    return own.length > 0;
  }

  async #step({
    path,
  }: Removal): Promise<{ readonly isOver: boolean; readonly obstacle?: string | undefined }> {
    const { config, roles } = this.#context;
    const { registry, vacate, disks } = this.#parts;
    const members = await registry.change((set) => set);
    const nodes = roles.nodes.filter((node) => isOn(path, node));
    const states = nodes.map(({ id }) => stateOf(members, id));
    // The operator has activated the node again.
    if (!states.every(isLeaving)) return { isOver: true };
    const replica = roles.dbs.find((db) => isOn(path, db));
    if (replica !== undefined)
      return { isOver: false, obstacle: await vacate(replica.id, { dryRun: false }) };
    if (states.includes('removing')) return { isOver: false };
    const released = nodes.map((node) => ({ ...entryOf(config, 'node', node), state: 'released' as const }));
    if (released.length > 0) await disks.place(this.#context, released);
    return { isOver: true };
  }

  /** Returns the directories at or below the path, the node's first. */
  #requireOneDisk(path: string): [DataDirectory, ...DataDirectory[]] {
    const { config, roles } = this.#context;
    const own = directoriesOf(roles);
    const [first, ...more] = own.filter((one) => isOn(path, one));
    if (first === undefined)
      throw new ControlRefusedError(
        'unknown_disk',
        `the process of this node has no directory at or below ${path}`,
      );
    const twin = more.find(({ role }) => role === first.role);
    if (twin !== undefined)
      throw new ControlRefusedError(
        'several_disks',
        `${path} has both ${first.path} and ${twin.path}; name one disk`,
      );
    const foreign = directoriesOf({ nodes: config.nodes, dbs: config.db }).find(
      (one) => one.host === first.host && isOn(path, one) && !own.some((other) => isSame(one, other)),
    );
    if (foreign === undefined) return [first, ...more];
    const message = `another process runs ${nameOf(foreign)} on ${path}; remove only ${first.path}, and that one by 's3d admin ${foreign.role === 'db' ? 'db leave' : 'node remove'} ${foreign.id}'`;
    throw new ControlRefusedError('other_process', message);
  }
}

function rowOf({ host, path }: Removal): typeof removalRows {
  return removalRows.at(`${host}${path}`);
}

function stateOf({ members }: MemberSet, id: number): MemberState | undefined {
  return members.find((member) => member.id === id)?.state;
}

function isLeaving(state: MemberState | undefined): boolean {
  return state === 'removing' || state === 'removed';
}

/** The parts of old copies of a recode need a disk for each of their shards until they are freed. */
function oldCopyWarnings({ members, codes }: MemberSet, node: number): string[] {
  const { length } = members.filter(({ id, state }) => id !== node && state === 'active');
  if (codes === undefined) return [];
  const wider = codes.former.filter((code) => shardCount(code) > length).map(codeText);
  const narrowed = `the other disks are too few for ${wider.join(' and ')}, so the store's code is now ${codeText(codes.current)}; objects with a wider code are recoded first`;
  const waits = [...codes.former, ...codes.recoded]
    .filter((code) => shardCount(code) > length)
    .map(
      (code) =>
        `if old copies of multipart objects with the code ${codeText(code)} are left, this waits until they are freed: after [gc] delay and the next backup`,
    );
  return wider.length > 0 ? [narrowed, ...waits] : waits;
}

/** Refuses a removal that is known to fill the other disks, which would stop writes and never end. */
function requireRoom(id: number, nodes: readonly NodeView[]): void {
  const { usedBytes = 0, set, membership } = nodes.find((node) => node.id === id) ?? {};
  const others = nodes.filter((node) => node.id !== id && node.membership === 'active' && node.set === set);
  const freeBytes = others.reduce((sum, node) => sum + (node.freeBytes ?? Infinity), 0);
  if (membership !== 'active' || others.length === 0 || usedBytes <= freeBytes) return;
  const message = `node ${id} holds ${readableBytes(usedBytes)}, and only ${readableBytes(freeBytes)} are free on the disks that would take them; add a disk first`;
  throw new ControlRefusedError('no_room', message);
}
