import { randomBytes } from 'node:crypto';
import { NodeLineage } from '../../../backend/distributed/audit/node_lineage.ts';
import { defaultTiming, type Membership, type ShardNode } from '../../../backend/distributed/ports.ts';
import type { GlobalState } from '../../../backend/state/global_state.ts';
import { auditHaltedKey, Lineage, mayHaveMarks } from '../../../backend/state/lineage.ts';
import { abortable, withTimeout } from '../../../base/async/waiting.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { byteString } from '../../../base/bytes/byte_string.ts';
import { sleep, systemClock } from '../../../base/time/clock.ts';
import { patientForegroundClock } from '../../../base/time/patient_clock.ts';
import { reasonOfOutdated } from '../../../s3db/backup/restore.ts';
import { essential } from '../../../s3db/database.ts';
import { UnavailableError, UnknownOutcomeError } from '../../../s3db/errors.ts';
import { twoStatesObstacle, type ConnectedDatabase } from '../../database/databases.ts';
import type { NearbyReplica } from '../../database/hosted_replica.ts';
import { readReplacedIn } from '../../database/replaced_databases.ts';
import type { Nearby } from '../../disks/in_service.ts';
import type { ProcessContext } from '../../process/context.ts';
import type { Passage, StateGate } from '../../process/state_gate.ts';
import { givenUpNodesRow, mayBeOtherHalf } from './halves.ts';
import { acceptOlder, describeOutdated, readReplicaList, recordOutdated, replacedReason } from './verdict.ts';
import { WriteMarks } from './write_marks.ts';

interface WatchParts {
  readonly state: GlobalState;
  readonly gate: StateGate;
  readonly database: ConnectedDatabase;
  readonly databases: Nearby<NearbyReplica>;
  readonly nodes: Membership;
  /** Reads the members row, so that `nodes` has all of them. */
  readonly refreshMembers: () => Promise<unknown>;
  /** Returns how the archive on the disks shows that the database is an older copy; undefined if it doesn't. */
  readonly examineArchive: () => Promise<string | undefined>;
}

const pausesMs = { open: 1000, other: 250, afterSilence: 10_000 };
/** Limits for a read of the database, for a disk, for the archive, and for the first connections to other hosts. */
const limitsMs = { read: 2000, disk: 3000, archive: 5000, connect: 2000, stop: 2000 };
/** A database that was away for this long may have been stopped and started with other disks. */
const restartMs = 10_000;
/** Time for which hosts that start together may miss each other before the log speaks of it. */
const quietMs = 3000;

/** Decides on the main thread whether the metadata may be served. docs/internals/old-states.md has the rules. */
export class OldStateWatch {
  readonly #context: ProcessContext;
  readonly #parts: WatchParts;
  readonly #lineage: Lineage;
  readonly #marks: NodeLineage;
  readonly #writeMarks: WriteMarks;
  readonly #loop: WorkLoop;
  /** Nodes that have answered since the database started, and those of them that have stayed up since. */
  readonly #seen = new Set<number>();
  readonly #examined = new Set<number>();
  /** The halt under which they were examined; undefined before the first time. */
  #examinedHalt: string | undefined;
  /** When to ask again what did not answer. */
  #retry: { readonly atMs: number; readonly up: string } | undefined;
  #missing: readonly number[] = [];
  #awaySinceMs: number | undefined;
  #readOnlySinceMs: number | undefined;
  #logged = '';
  #checking: Promise<unknown> = Promise.resolve();

  private constructor(context: ProcessContext, parts: WatchParts) {
    const { state, gate, nodes } = parts;
    const ports = { clock: systemClock, logger: context.logger };
    const timing = { ...defaultTiming, callMs: limitsMs.disk };
    this.#context = context;
    this.#parts = parts;
    this.#lineage = new Lineage({ ...ports, state, randomBytes });
    this.#marks = new NodeLineage({ ...ports, lineage: this.#lineage, nodes, timing });
    this.#writeMarks = new WriteMarks({ state, gate, marks: this.#marks });
    this.#loop = new WorkLoop({
      name: 'the watch for outdated metadata',
      turn: (signal) => abortable(signal, () => this.#turn()),
      failed: (error) => {
        // Other parts report a database that is away.
        context.logger[isAway(error) ? 'debug' : 'warn'](
          { err: error },
          'could not compare the metadata with the disks; will retry',
        );
        return isAway(error) ? pausesMs.other : pausesMs.open;
      },
    });
  }

  /** Resolves after the first check, or soon if the database is away. The gate lets nothing pass before that check. */
  static async start(context: ProcessContext, parts: WatchParts): Promise<OldStateWatch> {
    const watch = new OldStateWatch(context, parts);
    context.shutdown.add('watch for outdated metadata', () => watch.#close());
    watch.#loop.start();
    await Promise.allSettled([watch.#checking]);
    return watch;
  }

  /** @throws ControlRefusedError */
  async acceptOlder(): Promise<void> {
    await acceptOlder(this.#parts.state, this.#parts.database);
    await this.#check();
  }

  /** Allows writes without the disks that keep them from being taken now. */
  async acceptMissing(): Promise<void> {
    await this.#check();
    if (this.#parts.gate.passage !== 'readOnly') return;
    await givenUpNodesRow.write(this.#parts.state, { nodes: this.#missing });
    await this.#check();
  }

  async #turn(): Promise<number> {
    await this.#check();
    if (this.#parts.gate.passage !== 'open') return pausesMs.other;
    await this.#writeMarks.follow();
    return pausesMs.open;
  }

  /** Checks run one after the other, so that an earlier one never has the last word. */
  #check(): Promise<void> {
    const check = Promise.allSettled([this.#checking]).then(async () => {
      try {
        await this.#decide();
        this.#awaySinceMs = undefined;
      } catch (error) {
        if (isAway(error)) await this.#whileAway();
        throw error;
      }
    });
    this.#checking = check;
    return check;
  }

  async #decide(): Promise<void> {
    let halt = await this.#readHalt();
    if (await this.#examine(halt)) halt = await this.#readHalt();
    const reason = halt && reasonOfOutdated(halt);
    if (reason !== undefined) this.#set('closed', describeOutdated(reason));
    else if (await this.#isHalf()) this.#set('readOnly', describeHalf(this.#missing));
    else this.#set('open', '');
  }

  #readHalt(): Promise<Uint8Array | undefined> {
    return this.#parts.state.get('state', auditHaltedKey, { deadlineMs: limitsMs.read });
  }

  /** Looks for a newer state on the disks if one has come up, or after a decision. Returns whether it has looked. */
  async #examine(halt: Uint8Array | undefined): Promise<boolean> {
    const { state, nodes } = this.#parts;
    const haltText = byteString(halt ?? new Uint8Array());
    if (this.#examinedHalt === undefined) await this.#awaitNodes();
    const up = nodes().filter(isUp);
    const upText = up.map(({ id }) => id).join();
    for (const id of this.#examined) if (!up.some((node) => node.id === id)) this.#examined.delete(id);
    const isDue =
      this.#retry?.up === upText
        ? performance.now() >= this.#retry.atMs
        : this.#retry !== undefined || up.some(({ id }) => !this.#examined.has(id));
    if (haltText === this.#examinedHalt && !isDue) return false;

    const own = await this.#examineOwnDisks(up);
    const known = halt && reasonOfOutdated(halt);
    const archive = own.isReplaced || known !== undefined ? {} : await this.#examineArchive();
    const reason = own.isReplaced ? replacedReason : archive.reason;
    if (reason !== undefined && reason !== known && !(await recordOutdated(state, { reason, halt })))
      throw new UnavailableError('the halt of deletion has just changed');
    const answered = (await this.#lineage.examine(this.#marks.stores())).filter(
      (id) => up.some((node) => node.id === id) && !own.silent.includes(id),
    );
    await this.#takeBack(answered);
    for (const id of answered) for (const set of [this.#seen, this.#examined]) set.add(id);
    const isComplete = archive.isSilent !== true && answered.length === up.length;
    const pauseMs = this.#parts.gate.passage === 'open' ? pausesMs.afterSilence : pausesMs.open;
    this.#retry = isComplete ? undefined : { atMs: performance.now() + pauseMs, up: upText };
    this.#examinedHalt = haltText;
    return true;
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

  async #examineOwnDisks(up: readonly ShardNode[]): Promise<{ isReplaced: boolean; silent: number[] }> {
    const own = this.#context.roles.nodes.filter(({ id }) => up.some((node) => node.id === id));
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

  /** A disk that hangs must not keep the store from starting, so a failure only leads to another try. */
  async #examineArchive(): Promise<{ reason?: string | undefined; isSilent?: boolean }> {
    const examining = this.#parts.examineArchive().then(
      (reason) => ({ reason }),
      (error: unknown) => {
        this.#context.logger.info({ err: error }, 'could not compare the archive on the disks; will retry');
        return { isSilent: true };
      },
    );
    const limit = { ms: limitsMs.archive, clock: patientForegroundClock };
    return withTimeout(examining, { ...limit, late: () => ({ isSilent: true }) });
  }

  /** A disk that has returned can be taken away and recovered again, so the operator's word no longer covers it. */
  async #takeBack(returned: readonly number[]): Promise<void> {
    await givenUpNodesRow.update(this.#parts.state, {
      change: (row) => {
        const nodes = row?.nodes.filter((id) => !returned.includes(id));
        return nodes === undefined || nodes.length === row?.nodes.length ? undefined : { nodes };
      },
      attempts: 8,
      conditions: [essential],
    });
  }

  async #isHalf(): Promise<boolean> {
    const { state, gate, nodes } = this.#parts;
    // Disks that fail later were seen with this database, so they can't have replaced it.
    if (gate.passage === 'open') return false;
    const served = await mayHaveMarks(state);
    const missing = nodes().filter(({ id }) => served(id) && !this.#seen.has(id));
    this.#missing = missing.map(({ id }) => id);
    if (!mayBeOtherHalf(missing, { all: nodes(), code: this.#context.settings.code })) return false;
    const givenUp = (await givenUpNodesRow.read(state))?.nodes ?? [];
    return missing.some(({ id }) => !givenUp.includes(id));
  }

  async #whileAway(): Promise<void> {
    this.#awaySinceMs ??= performance.now();
    const obstacle = await twoStatesObstacle(this.#parts.databases);
    const isLong = performance.now() - this.#awaySinceMs >= restartMs;
    if (!isLong && this.#parts.gate.passage !== 'unchecked') return;
    this.#seen.clear();
    this.#examined.clear();
    this.#examinedHalt = undefined;
    if (obstacle !== undefined) this.#set('closed', obstacle);
    else if (this.#parts.gate.passage !== 'closed') this.#set('unchecked', '');
  }

  #set(passage: Passage, reason: string): void {
    const { gate } = this.#parts;
    const { logger, roles } = this.#context;
    if (passage !== gate.passage || (reason !== '' && reason !== gate.reason)) gate.set(passage, reason);
    this.#readOnlySinceMs = passage === 'readOnly' ? (this.#readOnlySinceMs ?? performance.now()) : undefined;
    const isEarly = !roles.isWholeStore && performance.now() - (this.#readOnlySinceMs ?? -Infinity) < quietMs;
    if (reason === this.#logged || passage === 'unchecked' || isEarly) return;
    this.#logged = reason;
    if (passage === 'open') logger.info({}, 'the metadata is read and written again');
    else logger.error({}, reason);
  }

  async #close(): Promise<void> {
    await this.#loop.close();
    if (this.#parts.gate.passage !== 'open') return;
    const finishing = this.#writeMarks.finish().catch((error: unknown) => {
      // That is usual when all hosts stop together.
      this.#context.logger.info({ err: error }, 'the disks did not get a mark for the last changes');
    });
    await withTimeout(finishing, { ms: limitsMs.stop, late: () => undefined });
  }
}

function describeHalf(missing: readonly number[]): string {
  const nodes = `${missing.slice(0, 20).join(', ')}${missing.length > 20 ? ' and more' : ''}`;
  return `s3d has started without the disks of shard ${missing.length === 1 ? 'node' : 'nodes'} ${nodes}, which may have been recovered elsewhere, so it takes no writes; bring them back, or, if nobody has gone on with them, run 's3d admin db accept-missing'`;
}

function isUp(node: ShardNode): boolean {
  return node.state() === 'up';
}

function isAway(error: unknown): boolean {
  return error instanceof UnavailableError || error instanceof UnknownOutcomeError;
}
