import type { Problem } from '../../../admin/cluster/verdict.ts';
import { findFreedSince, readMove } from '../../../backend/migration/disks/before_freeing.ts';
import { auditHaltedKey, mayHaveMarks } from '../../../backend/state/lineage.ts';
import { abortable, withTimeout } from '../../../base/async/waiting.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { reasonOfOutdated } from '../../../s3db/backup/restore.ts';
import { UnavailableError, UnknownOutcomeError } from '../../../s3db/errors.ts';
import { minioPaths } from '../../config/minio_disks.ts';
import { twoStatesObstacle } from '../../database/databases.ts';
import type { NearbyReplica } from '../../database/hosted_replica.ts';
import type { Nearby } from '../../disks/in_service.ts';
import type { ProcessContext } from '../../process/context.ts';
import type { Passage, StateGate } from '../../process/state_gate.ts';
import { describeHalf, givenUpNodesRow, mayBeOtherHalf, nameNodes } from './halves.ts';
import { acceptOlder, describeOutdated, freedFilesWarning } from './verdict.ts';
import { Witnesses, type WitnessParts } from './witnesses.ts';
import { WriteMarks } from './write_marks.ts';

interface WatchParts extends WitnessParts {
  readonly gate: StateGate;
  readonly databases: Nearby<NearbyReplica>;
}

const pausesMs = { open: 1000, other: 250 };
/** Limits for a read of the database, and for the last marks. */
const limitsMs = { read: 2000, stop: 2000 };
/** Time for which requests wait for a witness that is slow. One that hangs must not keep the store from starting. */
const patienceMs = 15_000;
/** A database that was away for this long may have been stopped and started with other disks. */
const restartMs = 10_000;
/** Time for which hosts that start together may miss each other before the log speaks of it. */
const quietMs = 3000;

/** Sets the gate on the main thread, by the verdict and by the disks that have answered. docs/internals/old-states.md has the rules. */
export class OldStateWatch {
  readonly #context: ProcessContext;
  readonly #parts: WatchParts;
  readonly #witnesses: Witnesses;
  readonly #writeMarks: WriteMarks;
  readonly #loop: WorkLoop;
  #silentSinceMs: number | undefined;
  #missing: readonly number[] = [];
  #awaySinceMs: number | undefined;
  #readOnlySinceMs: number | undefined;
  #logged = '';
  /** Whether the outdated metadata needs files of MinIO that are gone. */
  #needsFreedFiles: boolean | undefined;
  #checking: Promise<unknown> = Promise.resolve();

  private constructor(context: ProcessContext, parts: WatchParts) {
    const { state, gate } = parts;
    this.#context = context;
    this.#parts = parts;
    this.#witnesses = new Witnesses(context, parts);
    this.#writeMarks = new WriteMarks({ state, gate, marks: this.#witnesses.marks });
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

  /** Returns a line for `health` while a disk that is up has not been compared with the metadata. */
  warnings(): Problem[] {
    const { silence } = this.#witnesses;
    if (silence === undefined) return [];
    const witness = silence.nodes.length > 0 ? nameNodes(silence.nodes) : 'the archive on the disks';
    return [
      { unknown: `the metadata could not be compared with ${witness} yet, so it may be an older copy` },
    ];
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
    // If the missing disks were recovered, a second history begins here. These marks show it even after a single write.
    await this.#witnesses.marks.compare({ raise: true });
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
    if (this.#witnesses.isDue(halt)) halt = await this.#examine(halt);
    const reason = halt && reasonOfOutdated(halt);
    if (reason !== undefined) return this.#closeAsOutdated(describeOutdated(reason));
    this.#needsFreedFiles = undefined;
    if (this.#awaitsWitness()) this.#set('unchecked', '');
    else if (await this.#isHalf()) this.#set('readOnly', describeHalf(this.#missing));
    else this.#set('open', '');
  }

  async #closeAsOutdated(verdict: string): Promise<void> {
    if (this.#needsFreedFiles === undefined) {
      // The gate closes before MinIO's disks are read, because one may hang.
      this.#set('closed', verdict);
      const move = await readMove(this.#parts.state);
      const { warnings } = await findFreedSince(move, { paths: minioPaths(this.#context.config) });
      this.#needsFreedFiles = warnings.length > 0;
    }
    this.#set('closed', this.#needsFreedFiles ? `${verdict}; ${freedFilesWarning}` : verdict);
  }

  #readHalt(): Promise<Uint8Array | undefined> {
    return this.#parts.state.get('state', auditHaltedKey, { deadlineMs: limitsMs.read });
  }

  /** Returns the halt after the witnesses were asked. */
  async #examine(halt: Uint8Array | undefined): Promise<Uint8Array | undefined> {
    try {
      await this.#witnesses.examine(halt);
      return await this.#readHalt();
    } catch (error) {
      // The step that has failed may be the write of a verdict.
      if (this.#parts.gate.passage !== 'closed') this.#set('unchecked', '');
      throw error;
    }
  }

  /** Returns whether the first request must still wait for a witness that is up, but slow. */
  #awaitsWitness(): boolean {
    const { silence } = this.#witnesses;
    const isSlow = silence !== undefined && (silence.nodes.length > 0 || silence.archive === 'late');
    this.#silentSinceMs = isSlow ? (this.#silentSinceMs ?? performance.now()) : undefined;
    const waitedMs = performance.now() - (this.#silentSinceMs ?? -Infinity);
    return this.#parts.gate.passage === 'unchecked' && waitedMs < patienceMs;
  }

  async #isHalf(): Promise<boolean> {
    const { state, gate, nodes } = this.#parts;
    // Disks that fail later were seen with this database, so they can't have replaced it.
    if (gate.passage === 'open') return false;
    const served = await mayHaveMarks(state);
    const missing = nodes().filter(({ id }) => served(id) && !this.#witnesses.hasAnswered(id));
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
    this.#witnesses.forget();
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

function isAway(error: unknown): boolean {
  return error instanceof UnavailableError || error instanceof UnknownOutcomeError;
}
