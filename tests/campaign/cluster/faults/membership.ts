import { setTimeout as sleep } from 'node:timers/promises';
import { FaultNotPossibleError, type Fault } from '../../fault.ts';
import type { NodeFleet } from '../node_fleet.ts';
import { whole } from '../recovery.ts';
import { withBacklog } from './backlog.ts';
import { killNodes } from './processes.ts';
import { wholeMs, type Scene } from './scene.ts';

/** Adds, removes and replaces nodes. */
export class Membership {
  readonly #scene: Scene<NodeFleet>;

  constructor(scene: Scene<NodeFleet>) {
    this.#scene = scene;
  }

  get faults(): Fault[] {
    return [
      { name: 'a node that is replaced', run: () => this.#replace() },
      { name: 'a node that joins', run: () => this.#join() },
      { name: 'a node that is removed', run: async () => this.#remove(await this.#extraNode()) },
      { name: 'a drain that is taken back', run: () => this.#drainAndBack() },
      { name: 'workers killed in partitions of a move', isLong: true, run: () => this.#removeWithKills() },
    ];
  }

  /** Replaces a node by another machine with a new address and an empty disk. */
  async #replace(): Promise<void> {
    const { fleet } = this.#scene;
    const id = this.#scene.random.pick([0, 1, 2, 3]);
    fleet.moveNode(id);
    this.#scene.log(`node ${id} is replaced by another at port ${fleet.addressOf(id).port}`);
    await fleet.kill(`node-${id}`);
    await fleet.wipe(id);
    if (this.#scene.random.chance(0.5))
      await fleet.admin('POST', `/nodes/${id}/replace`, fleet.addressOf(id));
    await fleet.startNode(id);
  }

  async #join(): Promise<void> {
    const { fleet } = this.#scene;
    if (fleet.extraNode !== undefined) {
      await this.#remove(fleet.extraNode);
      await whole(this.#scene, 'a removal');
    }
    await this.#add();
    // Kills a node while shards are moved, so that moves are interrupted too.
    if (this.#scene.random.chance(0.5)) await killNodes(this.#scene, 1);
  }

  /** @throws FaultNotPossibleError if all nodes that this campaign can add have been used */
  async #add(): Promise<number> {
    const { fleet, random, log } = this.#scene;
    const id = fleet.takeNewNode();
    if (id === undefined) throw new FaultNotPossibleError('no node is left that was never a member');
    log(`node ${id} joins`);
    if (random.chance(0.5)) await fleet.admin('POST', '/nodes', { id, ...fleet.addressOf(id) });
    await fleet.startNode(id);
    fleet.extraNode = id;
    return id;
  }

  /** Returns the node that was added last. Adds one if there is none, because five nodes can't lose a member. */
  async #extraNode(): Promise<number> {
    const { fleet } = this.#scene;
    if (fleet.extraNode !== undefined) return fleet.extraNode;
    const id = await this.#add();
    await whole(this.#scene, 'a node joined');
    return id;
  }

  async #removeWithKills(): Promise<void> {
    const id = await this.#extraNode();
    await withBacklog(this.#scene, 'rebalance', (killWorker) => this.#remove(id, killWorker));
  }

  async #remove(id: number, meanwhile?: () => Promise<void>): Promise<void> {
    const { fleet, wholeness, onViolation } = this.#scene;
    this.#scene.log(`node ${id} is removed`);
    await fleet.admin('DELETE', `/nodes/${id}`);
    if (meanwhile !== undefined) await meanwhile();
    else if (this.#scene.random.chance(0.4)) {
      const other = this.#scene.random.pick([0, 1, 2, 3, 4]);
      this.#scene.log(`kill -9 node ${other} meanwhile`);
      await fleet.kill(`node-${other}`);
      await sleep(3000);
      await fleet.startNode(other);
    }
    const untilMs = performance.now() + wholeMs;
    while (performance.now() < untilMs) {
      const member = (await wholeness.members()).find((candidate) => candidate.id === id);
      if (member?.state === 'removed') {
        await fleet.kill(`node-${id}`);
        await fleet.wipe(id);
        fleet.extraNode = undefined;
        const { misplaced } = await wholeness.look({ readAll: false });
        if (misplaced.length > 0) {
          onViolation(
            `node ${id} was said to be empty, and ${misplaced.length} shards lie on no member: ${misplaced.slice(0, 3).join(', ')}`,
          );
        }
        return;
      }
      await sleep(1000);
    }
    onViolation(`node ${id} was not removed in ${wholeMs / 1000} s`);
  }

  async #drainAndBack(): Promise<void> {
    const { fleet } = this.#scene;
    await this.#extraNode();
    const id = this.#scene.random.pick(fleet.gateways);
    this.#scene.log(`node ${id} is drained, and taken back`);
    await fleet.admin('POST', `/nodes/${id}/drain`);
    await sleep(this.#scene.random.between(1000, 15_000));
    await fleet.admin('POST', `/nodes/${id}/activate`);
  }
}
