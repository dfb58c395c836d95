import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';

import type { Logger } from '../../../base/logger.ts';
import { Pace } from '../../../base/async/pace.ts';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { encodeContent } from '../../engine/rows/content_row.ts';
import { EngineContentIndex } from '../content_index.ts';
import type { CodeShape } from '../erasure/codec.ts';
import { decodeLocator } from '../locator.ts';
import { emptyMember, encodeMembers, membersKey, seedMembers, type MemberSet } from '../members/members.ts';
import { defaultTiming } from '../ports.ts';
import { chunks, get, openCluster, type TestCluster } from './cluster.ts';
import { MemoryNode } from './memory_node.ts';
import { Rebalancer, type RebalancerOptions } from '../rebalance/rebalancer.ts';
import type { RepairPorts } from '../transfer/repair_ports.ts';
import { RepairScanner } from '../repair/repair_scanner.ts';

export const downMs = 60_000;
export const run = {
  signal: new AbortController().signal,
  keep: () => Promise.resolve(true),
  turnMs: 10_000,
};

/** Node whose disk can be full. */
class DiskNode extends MemoryNode {
  override freeBytes = 1e12;
  refusals = 0;

  override async put(...args: Parameters<MemoryNode['put']>): ReturnType<MemoryNode['put']> {
    if (this.freeBytes > 0) return super.put(...args);
    this.refusals += 1;
    throw Object.assign(new Error('no space left'), { code: 'log_full' });
  }
}

/** Cluster in memory, with the parts that repair it. Those go by `clock`. */
export class RepairCluster {
  readonly clock = new ManualClock();
  readonly warnings: string[] = [];
  /** IDs of the members that were reported empty. */
  readonly emptied: number[] = [];
  readonly nodes: DiskNode[];
  readonly state: TestCluster['state'];
  readonly store: TestCluster['store'];
  readonly contents: EngineContentIndex;
  readonly tools: ReturnType<TestCluster['store']['repairTools']>;
  readonly #pace = new Pace({ perSecond: Infinity });
  readonly #members: { current: MemberSet };
  readonly #bodies = new Map<Uint8Array, Buffer>();

  private constructor(parts: TestCluster & { nodes: DiskNode[]; members: { current: MemberSet } }) {
    this.nodes = parts.nodes;
    this.state = parts.state;
    this.store = parts.store;
    this.#members = parts.members;
    this.contents = new EngineContentIndex(parts.state);
    this.tools = parts.store.repairTools({ contents: this.contents, pace: this.#pace });
  }

  /** @param hosts one letter for each node, which is the name of its host */
  static async open(rs: CodeShape, hosts: string): Promise<RepairCluster> {
    const nodes = Array.from(hosts, (host, id) => new DiskNode(id, host));
    const members = { current: seedMembers(nodes.map(({ id, host }) => ({ id, host, port: id + 1 }))) };
    const cluster = await openCluster(rs, {
      nodes: () => nodes,
      membersVersion: () => members.current.version,
      epochs: { lingerMs: 0, leaseMs: 300 },
      timing: defaultTiming,
    });
    await cluster.state.set('state', membersKey, encodeMembers(members.current));
    return new RepairCluster({ ...cluster, nodes, members });
  }

  /** Options that all workers share. */
  get ports(): RepairPorts & { readonly pace: Pace } {
    const { contents, state, clock } = this;
    const warn: Logger['warn'] = (_, message) => void this.warnings.push(message);
    const logger = { debug: () => undefined, info: () => undefined, warn, error: warn };
    return {
      contents,
      state,
      clock,
      logger,
      nodes: () => this.nodes,
      timing: defaultTiming,
      pace: this.#pace,
    };
  }

  scanner(): RepairScanner {
    return new RepairScanner({ ...this.ports, floorPerSecond: Infinity });
  }

  rebalancer(options: Partial<RebalancerOptions> = {}): Rebalancer {
    return new Rebalancer({
      ...this.ports,
      mover: this.tools.mover,
      members: () => this.#members.current,
      onEmptied: async (members) => void this.emptied.push(...members.map(({ id }) => id)),
      downMs,
      holder: 'test',
      randomBytes,
      ...options,
    });
  }

  node(id: number): DiskNode {
    const node = this.nodes[id];
    assert(node !== undefined, `there is no node ${id}`);
    return node;
  }

  setHost(host: string, state: MemoryNode['current']): void {
    for (const node of this.nodes.filter((candidate) => candidate.host === host)) {
      node.current = state;
      // Reads ask nodes that are down as a last resort.
      if (state === 'down') node.die();
      else node.resume();
    }
  }

  /** Orders the removal of a member. */
  async remove(id: number): Promise<void> {
    this.#members.current = emptyMember(this.#members.current, { id, remove: true, shards: 1 });
    this.node(id).emptying = true;
    await this.state.set('state', membersKey, encodeMembers(this.#members.current));
  }

  /** Writes objects whose IDs are the same in every run. With `isQueued` false, their batches add no queue rows. */
  async write(count: number, { isQueued = true } = {}): Promise<void> {
    for (let i = 0; i < count; i += 1) {
      const id = hash('sha256', `object ${this.#bodies.size}`, 'buffer');
      const body = randomBytes(200);
      const { locator, conditions, operations } = await this.store.write(id, chunks(body), {
        sizeBytes: 200,
      });
      const value = encodeContent({ sizeBytes: 200, locator });
      await this.state.batch({
        conditions,
        operations: [{ type: 'put', table: 'objects', key: id, value }, ...(isQueued ? operations : [])],
      });
      this.#bodies.set(id, body);
    }
  }

  get ids(): Uint8Array[] {
    return [...this.#bodies.keys()];
  }

  placements(): Promise<(readonly (number | null)[])[]> {
    return Promise.all(this.ids.map(async (id) => decodeLocator(await this.#locatorOf(id)).placement));
  }

  /** Returns the highest number of shards that an object has on one host. */
  async mostOnOneHost(): Promise<number> {
    const byHost = (await this.placements()).flatMap((ids) => [
      ...Map.groupBy(ids, (id) => this.nodes[id ?? -1]?.host).values(),
    ]);
    return Math.max(...byHost.map((shards) => shards.length));
  }

  /** Returns whether all objects have the bytes that were written. */
  async isReadable(): Promise<boolean> {
    for (const [id, body] of this.#bodies) {
      if (!(await get(this.store, await this.#locatorOf(id))).equals(body)) return false;
    }
    return true;
  }

  async #locatorOf(id: Uint8Array): Promise<Uint8Array> {
    const locator = await this.contents.find(id);
    assert(locator !== undefined, 'the object is gone');
    return locator;
  }
}
