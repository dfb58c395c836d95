import assert from 'node:assert/strict';
import type { Suggestion } from '../../admin/cluster/api.ts';
import type { CodeStatus } from '../../admin/code/api.ts';
import type { CodeControl, CodeOrder } from '../../admin/code/code_control.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import {
  codeText,
  isSameCode,
  shardCount,
  usablePercent,
  type CodeShape,
} from '../../backend/distributed/erasure/codec.ts';
import { withCode } from '../../backend/distributed/members/code_changes.ts';
import type { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import { advanceGrowth, takesShards, type MemberSet } from '../../backend/distributed/members/members.ts';
import type { Membership } from '../../backend/distributed/ports.ts';
import { countOldContent, type OldContent } from '../../backend/distributed/recode/old_content.ts';
import { recodeRow, type RecodeRow } from '../../backend/distributed/recode/recode_row.ts';
import { Recoder } from '../../backend/distributed/recode/recoder.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import type { SpaceOptions } from '../../backend/engine/tiers/move_space.ts';
import { Mover } from '../../backend/engine/tiers/mover.ts';
import { reusedFor } from '../../base/async/reused_for.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../../base/text/counted.ts';
import { RESERVE_BYTES } from '../../shards/store/shard_store.ts';
import type { Config } from '../config/config.ts';
import {
  betterCode,
  codeWithParity,
  grownCode,
  isFirstCode,
  lossesOf,
  misfitOf,
  newStoreCode,
  protectsLess,
  type CodedStore,
} from './code_rules.ts';
import { recodeObstacle, writableDisks } from './recode_room.ts';
import { filesCode, formerFilesRow } from '../../backend/distributed/former_files.ts';
import { filesNode } from '../../backend/files_node.ts';

/** Time for which the recoder reuses the answers of the disks. */
const disksMs = 1000;
/** Time for which the count of weaker objects is reused. */
const countMs = 5000;

interface CodeParts {
  readonly config: Pick<Config, 'rs' | 'storage_classes' | 'lifecycle' | 'disks' | 'nodes'>;
  readonly engine: EngineContext;
  readonly registry: MemberRegistry;
  readonly nodes: Membership;
  readonly space: SpaceOptions;
}

/** Shows and changes the store's erasure code. The caller starts and closes `recoder`. */
export class StoreCode implements CodeControl {
  readonly recoder: Recoder;
  /** Returns what is stored with former codes that protect less than the current one, if there are such codes. */
  readonly weakerContent: () => Promise<OldContent | undefined>;
  readonly #parts: CodeParts;

  constructor(parts: CodeParts) {
    const { config, engine, registry, nodes, space } = parts;
    const disks = reusedFor(disksMs, () => writableDisks(nodes()));
    this.#parts = parts;
    const count = async (): Promise<OldContent | undefined> => {
      const store = this.#store(registry.current);
      const { former = [] } = store.members.codes ?? {};
      const addsFiles = !former.some((code) => isSameCode(code, filesCode)) && (await this.#hasFiles());
      const weaker = [...former, ...(addsFiles ? [filesCode] : [])].filter((code) =>
        protectsLess(code, store),
      );
      return weaker.length === 0 ? undefined : countOldContent(engine.state, weaker);
    };
    this.weakerContent = reusedFor(countMs, count, () => String(registry.current.version));
    this.recoder = new Recoder(engine, {
      members: registry,
      mover: new Mover(engine, { transitionRate: config.lifecycle.transition_rate }, space),
      obstacle: async (sizeBytes, relieved) =>
        recodeObstacle(await disks(), { code: this.#store(registry.current).current, sizeBytes, relieved }),
    });
  }

  async status(): Promise<CodeStatus> {
    const { engine, registry } = this.#parts;
    // The job changes the members before its row. Read in this order, it is never done with former codes left.
    const row = await recodeRow.read(engine.state);
    const store = this.#store(await registry.refresh());
    const { codes } = store.members;
    return {
      code: store.current,
      source: codes === undefined ? 'file' : 'runtime',
      former: codes?.former ?? [],
      suggested: betterCode(store) ?? null,
      recode: row !== undefined && row.sinceVersion === codes?.sinceVersion ? this.#describe(row) : null,
    };
  }

  async set({ code, allowsLosses, isDryRun }: CodeOrder): Promise<readonly string[]> {
    const { config, engine, registry } = this.#parts;
    await engine.requireFormat(7);
    await registry.refresh();
    const { roomy: usable } = await this.#disksByRoom();
    let losses: string[] = [];
    await registry.change((set) => {
      const store = { ...this.#store(set), usable };
      const misfit = misfitOf(code, store);
      if (misfit !== undefined) throw new ControlRefusedError('unfit_code', misfit);
      losses = lossesOf(code, store);
      if (isDryRun) return set;
      if (losses.length > 0 && !allowsLosses)
        throw new ControlRefusedError(
          'less_protection',
          `with ${codeText(code)}, ${losses.join(', and ')}; accept that with less_protection, or with -yes`,
        );
      return withCode(set, { code, configured: config.rs });
    });
    return losses;
  }

  async recode(): Promise<void> {
    const { config, engine, registry } = this.#parts;
    await engine.requireFormat(7);
    // Configs may differ between hosts, so the job needs a code that all processes follow.
    const { codes } = await registry.change((set) =>
      withCode(set, {
        code: this.#store(set).current,
        configured: config.rs,
        isAutomatic: this.#isAutomatic(set),
      }),
    );
    assert(codes !== undefined, 'the members have no code although one was set');
    await this.recoder.request(codes);
  }

  /**
   * Chooses the code after a step of growth, and has the old objects recoded that need it. Any process may call it at any time.
   * @returns false if it must be called again, as while the new code waits for disks that are away or full
   */
  async followGrowth(): Promise<boolean> {
    const { config, engine, registry } = this.#parts;
    if (await this.#isRestoredFolder(registry.current)) {
      await engine.requireFormat(11);
      await registry.change((set) => {
        if (set.codes !== undefined) return set;
        const automatic = withCode(set, { code: config.rs, configured: config.rs, isAutomatic: true });
        return { ...automatic, growth: { sinceVersion: automatic.version, stage: 'due' } };
      });
    }
    if (registry.current.growth?.stage === 'due') {
      await engine.requireFormat(7);
      const { roomy: usable } = await this.#disksByRoom();
      await registry.change((set) => {
        if (set.growth?.stage !== 'due') return set;
        const store = { ...this.#store(set), usable };
        const code = this.#isAutomatic(set) ? this.#grownCode(store) : store.current;
        if (isSameCode(code, store.current)) return advanceGrowth(set, 'done');
        if (misfitOf(code, store) !== undefined) return set;
        return advanceGrowth(withCode(set, { code, configured: config.rs, isAutomatic: true }), 'done');
      });
    }
    // Without a code in the members row, the recoder doesn't run.
    const recodesFiles = this.#store(registry.current).current.parity > 0 && (await this.#hasFiles());
    if (recodesFiles && registry.current.codes === undefined) await this.recode();
    const { current: members } = registry;
    const { codes } = members;
    const active = members.members.filter(takesShards).length;
    const isNeeded =
      codes !== undefined &&
      (recodesFiles ||
        (codes.isAutomatic === true &&
          codes.former.some(
            (code) => shardCount(code) > active || protectsLess(code, { members, ...codes }),
          )));
    // A request for a later code must not be overwritten by a process that has yet to hear of that code.
    if (isNeeded && (await recodeRow.read(engine.state))?.sinceVersion !== codes.sinceVersion) {
      if ((await registry.refresh()).codes?.sinceVersion === codes.sinceVersion)
        await this.recoder.request(codes);
      return false;
    }
    return members.growth?.stage !== 'due';
  }

  /** Returns whether a step of growth is about to give the store another code. */
  async isAboutToChange(): Promise<boolean> {
    const { current: members } = this.#parts.registry;
    const stage = members.growth?.stage ?? 'done';
    if (stage === 'done' || !this.#isAutomatic(members)) return false;
    if (stage === 'open') return true;
    // A disk that has just joined may not answer this process yet.
    const { cramped } = await this.#disksByRoom();
    const usable = members.members.map(({ id }) => id).filter((id) => !cramped.includes(id));
    const store = { ...this.#store(members), usable };
    const code = this.#grownCode(store);
    return !isSameCode(code, store.current) && misfitOf(code, store) === undefined;
  }

  /** Takes back an automatic widening, as far as the store needs to go on without a member. */
  withoutNeedFor(set: MemberSet, id: number): MemberSet {
    const { codes } = set;
    const members = set.members.filter((member) => takesShards(member) && member.id !== id);
    if (codes?.isAutomatic !== true || members.length >= shardCount(codes.current)) return set;
    const hadNarrower = [...codes.former, ...codes.recoded].some(
      (code) => shardCount(code) <= members.length,
    );
    if (!hadNarrower) return set;
    return withCode(set, {
      code: newStoreCode({ ...set, members }),
      configured: codes.current,
      isAutomatic: true,
    });
  }

  /** Returns what `health` suggests. It reads the metadata only while objects may have a former code. */
  async suggestions(): Promise<Suggestion[]> {
    const { config, registry } = this.#parts;
    // Until the members have been read, the store's code isn't known.
    if (registry.current.version === 0) return [];
    const store = this.#store(registry.current);
    const { current } = store;
    const { former = [], recoded = [] } = store.members.codes ?? {};
    const better =
      store.members.growth?.stage === 'open' && this.#isAutomatic(store.members)
        ? undefined
        : betterCode(store);
    const { parity } = config.disks;
    const suggestions = this.#paritySuggestions(store);
    if (better !== undefined && better.parity === (parity ?? better.parity))
      suggestions.push({
        problem:
          `the disks allow the code ${codeText(better)}: objects survive the loss of ${counted(better.parity, 'disk')} and ${usablePercent(better)}% of the space is usable, ` +
          `against ${current.parity} and ${usablePercent(current)}% with ${codeText(current)}`,
        remedy: `run 's3d admin code set ${codeText(better)}'; the store then can't shrink below ${better.data + better.parity} disks without a recode`,
      });
    if (
      store.members.growth?.stage === 'due' &&
      this.#isAutomatic(store.members) &&
      !isSameCode(this.#grownCode(store), current)
    )
      suggestions.push({
        problem: `new objects get the code ${codeText(this.#grownCode(store))} as soon as enough disks are up and have room`,
        remedy: "see 's3d admin node status'",
      });
    if (parity === undefined && ![current, ...former, ...recoded].some((code) => isSameCode(code, config.rs)))
      suggestions.push({
        problem: `the code ${codeText(config.rs)} in [rs] is not used, because ${codeText(current)} was set for the store`,
        remedy: `run 's3d admin code set ${codeText(config.rs)}', or correct the config`,
      });
    if (former.length === 0) return suggestions;
    const [{ recode }, weaker] = await Promise.all([this.status(), this.weakerContent()]);
    // The operator has not asked for this code, and loses nothing by objects that keep an equally safe one.
    if (store.members.codes?.isAutomatic === true && weaker === undefined && recode === null)
      return suggestions;
    const old =
      weaker === undefined || weaker.objects === 0
        ? `old objects may still have the code ${former.map(codeText).join(' or ')} instead of ${codeText(current)}`
        : `${weaker.isEstimated ? 'about ' : ''}${counted(weaker.objects, 'object or part', 'objects or parts')} (${readableBytes(weaker.bytes)}) still ${weaker.objects === 1 ? 'has' : 'have'} the code ${weaker.codes.map(codeText).join(' or ')}, which protects less than ${codeText(current)}`;
    suggestions.push(
      recode === null
        ? { problem: old, remedy: "run 's3d admin code recode'" }
        : {
            problem: `${old}; the job recode is ${recode.state}${recode.problem === null ? '' : `: ${recode.problem}`}`,
            remedy: "see 's3d admin code status'",
          },
    );
    return suggestions;
  }

  #grownCode(store: CodedStore): CodeShape {
    const { parity } = this.#parts.config.disks;
    return (parity === undefined ? undefined : codeWithParity(parity, store)) ?? grownCode(store);
  }

  /** Says why new objects don't get the parity of `EC:N`, unless a step of growth is about to give it to them. */
  #paritySuggestions(store: CodedStore): Suggestion[] {
    const { parity } = this.#parts.config.disks;
    const { members, current } = store;
    if (parity === undefined || parity === current.parity) return [];
    const code = codeWithParity(parity, store);
    const isGrowing = members.growth !== undefined && members.growth.stage !== 'done';
    if (code !== undefined && isGrowing && this.#isAutomatic(members)) return [];
    const problem = `the standard storage class is EC:${parity}, but new objects get the code ${codeText(current)}`;
    return [
      code === undefined
        ? {
            problem: `${problem}, because no code with that parity fits the disks and survives the loss of a disk or host`,
            remedy: 'correct MINIO_STORAGE_CLASS_STANDARD, or add disks',
          }
        : {
            problem: `${problem}, because that variable counts only when the store is made or grows`,
            remedy: `run 's3d admin code set ${codeText(code)}', or correct MINIO_STORAGE_CLASS_STANDARD`,
          },
    ];
  }

  /** Returns whether the code follows the disks. One that the operator has chosen doesn't. */
  #isAutomatic(set: MemberSet): boolean {
    const { rs, disks } = this.#parts.config;
    if (set.setSize !== undefined || disks.keep_code) return false;
    return set.codes === undefined ? isFirstCode(rs, set) : set.codes.isAutomatic === true;
  }

  /**
   * Returns whether the metadata is from a backup of the time when the store had one folder. That has no members, so all
   * of today's disks look like its first ones, and their code 1+0 like the operator's choice.
   */
  async #isRestoredFolder({ version, members, codes, growth }: MemberSet): Promise<boolean> {
    const { rs, disks, nodes } = this.#parts.config;
    if (version === 0 || members.length < 2 || codes !== undefined || growth !== undefined) return false;
    if (!isSameCode(rs, filesCode) || disks.keep_code) return false;
    const addedIds = nodes.flatMap(({ id, beside }) => (beside === undefined ? [] : [id]));
    const isAddedAtOnce = members.some(({ id, sinceVersion }) => sinceVersion === 1 && addedIds.includes(id));
    return isAddedAtOnce || this.#hasFiles();
  }

  /** Returns the IDs of the disks that answer. */
  async #disksByRoom(): Promise<{ readonly roomy: number[]; readonly cramped: number[] }> {
    const disks = await writableDisks(this.#parts.nodes());
    // The disk with the files gets its room from their recoding, which needs the new code first.
    const relieved = (await this.#hasFiles()) ? filesNode : undefined;
    const roomy = disks.flatMap(({ id, freeBytes }) =>
      freeBytes >= RESERVE_BYTES || id === relieved ? [id] : [],
    );
    return { roomy, cramped: disks.map(({ id }) => id).filter((id) => !roomy.includes(id)) };
  }

  async #hasFiles(): Promise<boolean> {
    return (await formerFilesRow.read(this.#parts.engine.state)) !== undefined;
  }

  #store(members: MemberSet): CodedStore {
    const { config, nodes } = this.#parts;
    const usable = nodes().flatMap((node) => (node.state() === 'up' ? [node.id] : []));
    return { members, current: members.codes?.current ?? config.rs, classes: config.storage_classes, usable };
  }

  #describe({ isDone, versions, bytes, pass, left = 0, problem, waiting }: RecodeRow): CodeStatus['recode'] {
    const isWaiting = waiting !== undefined || (pass === undefined && left > 0);
    const active = isWaiting ? 'waiting' : 'running';
    const unfinished = this.recoder.job.isPaused ? 'paused' : active;
    return {
      state: isDone ? 'done' : unfinished,
      versions,
      bytes,
      checked: pass?.checked ?? 0,
      left: Math.max(left, pass?.left ?? 0),
      problem: waiting ?? problem ?? null,
    };
  }
}
