import { randomBytes } from 'node:crypto';
import { NodeLineage } from '../../../backend/distributed/audit/node_lineage.ts';
import { defaultTiming, type Membership, type ShardNode } from '../../../backend/distributed/ports.ts';
import type { GlobalState } from '../../../backend/state/global_state.ts';
import { Lineage, mayHaveMarks } from '../../../backend/state/lineage.ts';
import { withTimeout } from '../../../base/async/waiting.ts';
import { byteString } from '../../../base/bytes/byte_string.ts';
import { sleep, systemClock } from '../../../base/time/clock.ts';
import { patientForegroundClock } from '../../../base/time/patient_clock.ts';
import { reasonOfOutdated } from '../../../s3db/backup/restore.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { ConnectedDatabase } from '../../database/databases.ts';
import { readReplacedIn } from '../../database/replaced_databases.ts';
import type { ProcessContext } from '../../process/context.ts';
import { takeBackNodes } from './halves.ts';
import { readReplicaList, recordOutdated, replacedReason } from './verdict.ts';

export interface WitnessParts {
  readonly state: GlobalState;
  readonly database: ConnectedDatabase;
  readonly nodes: Membership;
  /** Reads the members row, so that `nodes` has all of them. */
  readonly refreshMembers: () => Promise<unknown>;
  /** Returns how the archive on the disks shows that the database is an older copy; undefined if it doesn't. */
  readonly examineArchive: () => Promise<string | undefined>;
}

/** The witnesses that are up, but have not answered. */
interface Silence {
  readonly nodes: readonly number[];
  /** `late`: the comparison with the archive has taken too long. `failed`: it has ended with an error. */
  readonly archive: 'late' | 'failed' | undefined;
}

/** Limits for a disk, for the archive, and for the first connections to other hosts. */
const limitsMs = { disk: 3000, archive: 5000, connect: 2000 };
const retryMs = { first: 500, longest: 10_000 };

/** Asks the disks whether they know of a newer state than the metadata has, and records the verdict if one does. */
export class Witnesses {
  readonly marks: NodeLineage;
  readonly #context: Pick<ProcessContext, 'logger' | 'roles'>;
  readonly #parts: WitnessParts;
  readonly #lineage: Lineage;
  /** Nodes that have answered since the database started, and those of them that have stayed up since. */
  readonly #seen = new Set<number>();
  readonly #examined = new Set<number>();
  /** The halt under which they were examined; undefined before the first time. */
  #examinedHalt: string | undefined;
  #silence: Silence | undefined;
  /** The next attempt after a silence. It is due at once if other nodes than `up` are up. */
  #retry: { readonly atMs: number; readonly pauseMs: number; readonly up: string } | undefined;

  constructor(context: Pick<ProcessContext, 'logger' | 'roles'>, parts: WitnessParts) {
    const { state, nodes } = parts;
    const ports = { clock: systemClock, logger: context.logger };
    const timing = { ...defaultTiming, callMs: limitsMs.disk };
    this.#context = context;
    this.#parts = parts;
    this.#lineage = new Lineage({ ...ports, state, randomBytes });
    this.marks = new NodeLineage({ ...ports, lineage: this.#lineage, nodes, timing });
  }

  /** Undefined if all have answered the last time. */
  get silence(): Silence | undefined {
    return this.#silence;
  }

  hasAnswered(node: number): boolean {
    return this.#seen.has(node);
  }

  /** Forgets all answers, because the database may have been started with other disks. */
  forget(): void {
    this.#seen.clear();
    this.#examined.clear();
    this.#examinedHalt = undefined;
  }

  /** Returns whether a disk has come up or has yet to answer, or an operator has made a decision. */
  isDue(halt: Uint8Array | undefined): boolean {
    const up = this.#idsUp();
    for (const id of this.#examined) if (!up.includes(id)) this.#examined.delete(id);
    if (haltText(halt) !== this.#examinedHalt) return true;
    if (this.#retry === undefined) return up.some((id) => !this.#examined.has(id));
    return this.#retry.up !== up.join() || performance.now() >= this.#retry.atMs;
  }

  /** @param halt the value of the row `auditHaltedKey` */
  async examine(halt: Uint8Array | undefined): Promise<void> {
    const { state } = this.#parts;
    if (this.#examinedHalt === undefined) await this.#awaitNodes();
    const up = this.#idsUp();
    const own = await this.#examineOwnDisks(up);
    const known = halt && reasonOfOutdated(halt);
    const archive = own.isReplaced || known !== undefined ? {} : await this.#examineArchive();
    const reason = own.isReplaced ? replacedReason : archive.reason;
    if (reason !== undefined && reason !== known && !(await recordOutdated(state, { reason, halt })))
      throw new UnavailableError('the halt of deletion has just changed');
    const answered = (await this.#lineage.examine(this.marks.stores())).filter(
      (id) => up.includes(id) && !own.silent.includes(id),
    );
    await takeBackNodes(state, answered);
    for (const id of answered) for (const set of [this.#seen, this.#examined]) set.add(id);
    const nodes = up.filter((id) => !this.#examined.has(id));
    const isComplete = archive.silence === undefined && nodes.length === 0;
    const pauseMs = Math.min(
      this.#retry === undefined ? retryMs.first : 2 * this.#retry.pauseMs,
      retryMs.longest,
    );
    this.#silence = isComplete ? undefined : { nodes, archive: archive.silence };
    this.#retry = isComplete ? undefined : { atMs: performance.now() + pauseMs, pauseMs, up: up.join() };
    this.#examinedHalt = haltText(halt);
  }

  #idsUp(): number[] {
    return this.#parts.nodes().flatMap((node) => (isUp(node) ? node.id : []));
  }

  /** The nodes of other hosts count as down until the first connection stands. */
  async #awaitNodes(): Promise<void> {
    const { nodes, refreshMembers } = this.#parts;
    await refreshMembers();
    const untilMs = performance.now() + limitsMs.connect;
    const served = await mayHaveMarks(this.#parts.state);
    const isAwaited = (node: ShardNode): boolean => node.isLocal !== true && served(node.id) && !isUp(node);
    while (nodes().some(isAwaited) && performance.now() < untilMs) await sleep(20);
  }

  async #examineOwnDisks(up: readonly number[]): Promise<{ isReplaced: boolean; silent: number[] }> {
    const own = this.#context.roles.nodes.filter(({ id }) => up.includes(id));
    const late = (): never => {
      throw new Error("the disk doesn't answer");
    };
    const limit = { ms: limitsMs.disk, clock: patientForegroundClock, late };
    // The supervisor of a disk reports why it can't be read.
    const lists = await Promise.allSettled(own.map(({ path }) => withTimeout(readReplacedIn(path), limit)));
    const replaced = lists.flatMap((list) => (list.status === 'fulfilled' ? list.value : []));
    const list = replaced.length === 0 ? undefined : await readReplicaList(this.#parts.database);
    return {
      isReplaced: list !== undefined && replaced.includes(list.cluster),
      silent: own.flatMap(({ id }, at) => (lists[at]?.status === 'rejected' ? id : [])),
    };
  }

  #examineArchive(): Promise<{ reason?: string | undefined; silence?: Silence['archive'] }> {
    const examining = this.#parts.examineArchive().then(
      (reason) => ({ reason }),
      (error: unknown) => {
        this.#context.logger.info({ err: error }, 'could not compare the archive on the disks; will retry');
        return { silence: 'failed' } as const;
      },
    );
    const limit = { ms: limitsMs.archive, clock: patientForegroundClock };
    return withTimeout(examining, { ...limit, late: () => ({ silence: 'late' }) as const });
  }
}

function haltText(halt: Uint8Array | undefined): string {
  return byteString(halt ?? new Uint8Array());
}

function isUp(node: ShardNode): boolean {
  return node.state() === 'up';
}
