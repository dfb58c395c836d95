/** A store with the real shard store and recoder, on six disks in memory. */
import assert from 'node:assert/strict';
import { vi } from 'vitest';
import { epochPrefix, isFenced } from '../../../backend/distributed/epochs.ts';
import { codeText, parseCodeText } from '../../../backend/distributed/erasure/codec.ts';
import { decodeLocator } from '../../../backend/distributed/locator.ts';
import { MemberRegistry } from '../../../backend/distributed/members/member_registry.ts';
import { seedMembers } from '../../../backend/distributed/members/members.ts';
import { defaultTiming } from '../../../backend/distributed/ports.ts';
import { nodesOnHosts, openCluster } from '../../../backend/distributed/testing/cluster.ts';
import type { EngineContext } from '../../../backend/engine/context.ts';
import { openEngineAndContext, type Engine } from '../../../backend/engine/engine.ts';
import { keptObject, undoEntries } from '../../../backend/engine/rows/undo_rows.ts';
import { decodeVersion } from '../../../backend/engine/rows/version_row.ts';
import { owner } from '../../../backend/engine/testing/encrypted_objects.ts';
import { readContent } from '../../../backend/engine/tiers/piece_copy.ts';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { quietLogger as logger } from '../../../base/testing/quiet_logger.ts';
import { toHex } from '../../../s3db/key_bytes.ts';
import { StoreCode } from '../../../server/cluster/store_code.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { Machine } from '../machine.ts';
import { bucket } from '../store.ts';
import { hourMs, type World } from '../world.ts';

const { lifecycle, disks } = await loadConfig('cluster.toml');
const codes = ['2+2', '4+2', '3+2'].map((text) => parseCodeText(text)!);
const rs = codes[0]!;

export class CodedSite implements AsyncDisposable {
  machine!: Machine;
  engine!: Engine;
  #context!: EngineContext;
  #registry!: MemberRegistry;
  #code!: StoreCode;
  #changes = 0;
  readonly #nodes = nodesOnHosts([6]);
  readonly #world: World;

  private constructor(world: World) {
    this.#world = world;
  }

  static async open(world: World): Promise<CodedSite> {
    const site = new CodedSite(world);
    await site.#start(new Machine(world));
    await site.engine.createBucket({ bucket, owner, region: 'us-east-1' });
    return site;
  }

  /** The shards, named like the contents of a `Machine`. */
  readonly contents = {
    keys: () =>
      this.#nodes.flatMap(({ id, shards }) =>
        [...shards].map(([key, { stat }]) => `${id} ${toHex(stat.contentId)} ${key}`),
      ),
    delete: (name: string) => {
      const [node, , ...key] = name.split(' ');
      return this.#nodes[Number(node)]!.shards.delete(key.join(' '));
    },
  };

  async changeCode(): Promise<void> {
    const code = codes[++this.#changes % codes.length]!;
    await this.#code.set({ code, allowsLosses: true, isDryRun: false });
    await this.#code.recode();
    const { state } = this.machine;
    const version = this.#registry.current.codes!.sinceVersion;
    await vi.waitUntil(() => isFenced(state, version), { timeout: 30_000, interval: 2 });
  }

  /** Does a few pages of a pass, so that other steps come between those of one recoding. */
  async recode(): Promise<void> {
    for (let turn = 0; turn < 4; turn++) await this.#code.recoder.runNow();
  }

  /** Once the store has said that a recoding is done, no present or kept version may have another code. */
  async check(): Promise<void> {
    const { code, recode } = await this.#code.status();
    if (recode?.state !== 'done') return;
    const all = {
      table: 'versions',
      prefix: new Uint8Array(0),
      startAfter: Uint8Array.of(2),
      limit: 1000,
    } as const;
    const { state } = this.machine;
    const present = (await state.scan(all)).items.map(({ value }) => decodeVersion(value));
    const kept = await Array.fromAsync(undoEntries.scan(state), ({ row }) => keptObject(row) ?? []);
    for (const { contentId, deleteMarker } of [...present, ...kept.flat()])
      if (!deleteMarker) assert.deepEqual(new Set(await this.#codesOf(contentId)), new Set([codeText(code)]));
  }

  async restart(): Promise<void> {
    await this[Symbol.asyncDispose]();
    const machine = new Machine(this.#world, this.machine.state.rows);
    // The audit removes the epochs of a dead process.
    for (const key of await Array.fromAsync(machine.state.listKeys('state', epochPrefix)))
      await machine.state.delete('state', key);
    await this.#start(machine);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.machine.crash();
    await this.#code.recoder.close();
    await this.engine.close();
  }

  async #codesOf(contentId: Uint8Array): Promise<string[]> {
    const { locator, parts = [] } = (await readContent(this.#context, contentId)).row;
    if (locator !== undefined) return [codeText(decodeLocator(locator))];
    return (await Promise.all(parts.map((part) => this.#codesOf(part.contentId)))).flat();
  }

  async #start(machine: Machine): Promise<void> {
    const { clock, randomBytes } = this.#world;
    const { state } = machine;
    const nodes = () => this.#nodes;
    const seeds = seedMembers(this.#nodes.map(({ id, host }) => ({ id, host, port: id + 1 })));
    const registry = await MemberRegistry.open({ state, clock: new ManualClock(), logger, seeds });
    const { store: data } = await openCluster(rs, {
      ...{ state, nodes, inlineBytes: 0, epochs: { lingerMs: 0 }, timing: defaultTiming },
      rs: () => registry.current.codes?.current ?? rs,
      membersVersion: () => registry.current.version,
      refreshMembers: () => registry.refresh(),
    });
    const { engine, context } = await openEngineAndContext({
      ...{ type: 'distributed', state, data, logger, region: 'us-east-1', gcDelayMs: hourMs },
      ...{ clock, monotonicClock: clock, randomBytes, runsBackgroundJobs: false, cache: { sizeBytes: 0 } },
      isSpaceScarce: async (kind) => kind === 'content' && machine.space !== 'plenty',
    });
    const config = { rs, storage_classes: [], lifecycle, disks, nodes: [] };
    this.#code = new StoreCode({ config, engine: context, registry, nodes, space: {} });
    [this.machine, this.engine, this.#context, this.#registry] = [machine, engine, context, registry];
  }
}
