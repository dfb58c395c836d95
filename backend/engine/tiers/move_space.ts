import { essential } from '../../../s3db/database.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import { readBackups, type RetainedBackups } from '../../state/backup_rows.ts';
import { movedRow, movesNeedBackup, recodedRow, recodeNeedsBackups } from '../../state/moved_row.ts';
import type { EngineContext } from '../context.ts';

/** Time for which the answers of the disks are reused. */
const reuseMs = 5000;
/** Share of the limit that a gateway reserves at once, so that few moves write the row. A restart forgets what is left of it. */
const reservedShare = 0.001;
const maxAttempts = 20;

/** As in the options of the engine. */
export interface SpaceOptions {
  readonly keepForBackupBytes?: (() => Promise<number>) | undefined;
  readonly retainedBackups?: RetainedBackups | undefined;
  readonly isSpaceScarce?: ((kind: 'content') => Promise<boolean>) | undefined;
}

interface Move {
  /** Size of the old copy on the disks. */
  readonly sizeBytes: number;
  /** Whether the move gives full disks room, as one to a tier does. */
  readonly freesSpace: boolean;
  readonly isRecode?: boolean | undefined;
}

/** The backups for which an old copy is kept, and the row that counts such copies. */
interface Hold {
  readonly oldestMs: number;
  readonly newestMs: number;
  readonly row: typeof movedRow;
  readonly whenFull: string;
}

interface Disks {
  readonly readMs: number;
  /** 0 while a disk is nearly full. */
  readonly limitBytes: number;
  readonly isScarce: boolean;
}

/** A move must wait, because there is no space to keep its old copy. */
export class NoSpaceToMoveError extends Error {
  override readonly name = 'NoSpaceToMoveError';
}

/**
 * Limits the space of the old copies that moves leave on the disks. The garbage collector never frees them early, so the
 * limit applies before a move. The count protects only space: if it is wrong, no content is lost.
 */
export class MoveSpace {
  readonly #context: EngineContext;
  readonly #options: SpaceOptions;
  #disks: Disks | undefined;
  /** What this gateway has reserved under a backup, and not used yet. */
  #credit = { backupMs: -Infinity, bytes: 0 };
  #turn: Promise<unknown> = Promise.resolve();

  constructor(context: EngineContext, options: SpaceOptions) {
    this.#context = context;
    this.#options = options;
  }

  /**
   * Takes the space for a move. Returns a function that gives it back if the move fails.
   * @throws NoSpaceToMoveError
   */
  async take(move: Move): Promise<() => void> {
    const hold = await this.#holdOf(move);
    const taken = this.#turn.then(() => this.#take(move, hold));
    // The caller gets the error.
    this.#turn = taken.catch(() => undefined);
    return taken;
  }

  async #holdOf({ isRecode }: Move): Promise<Hold | undefined> {
    const { state } = this.#context;
    if (this.#options.keepForBackupBytes === undefined) return undefined;
    const retained = isRecode === true ? await this.#options.retainedBackups?.(state) : undefined;
    const [oldestMs, newestMs] = [retained?.at(0), retained?.at(-1)];
    if (oldestMs !== undefined && newestMs !== undefined)
      return { oldestMs, newestMs, row: recodedRow, whenFull: recodeNeedsBackups };
    const last = (await readBackups(state)).at(-1);
    return (
      last && { oldestMs: last.createdMs, newestMs: last.createdMs, row: movedRow, whenFull: movesNeedBackup }
    );
  }

  async #take({ sizeBytes, freesSpace }: Move, hold: Hold | undefined): Promise<() => void> {
    const { limitBytes, isScarce } = await this.#readDisks();
    if (isScarce && !freesSpace)
      throw new NoSpaceToMoveError(
        'transitions between storage classes wait, because the disks have no room for second copies: add space or delete objects',
      );
    if (hold === undefined || limitBytes === Infinity) return () => undefined;
    const backupMs = hold.newestMs;
    if (this.#credit.backupMs !== backupMs) this.#credit = { backupMs, bytes: 0 };
    const credit = this.#credit;
    if (credit.bytes < sizeBytes) {
      const bytes = Math.max(sizeBytes - credit.bytes, Math.floor(limitBytes * reservedShare));
      if (await this.#reserve(hold, { bytes, limitBytes })) credit.bytes += bytes;
      // Without such a move, the next backup would free nothing on full disks.
      else if (freesSpace && (limitBytes === 0 || isScarce)) return () => undefined;
      else throw new NoSpaceToMoveError(hold.whenFull);
    }
    credit.bytes -= sizeBytes;
    return () => void (credit.bytes += sizeBytes);
  }

  /** Returns whether there was space. The last move may exceed the limit, or an object above the limit would never move. */
  async #reserve(
    { oldestMs, newestMs, row }: Hold,
    wanted: { readonly bytes: number; readonly limitBytes: number },
  ): Promise<boolean> {
    const { state } = this.#context;
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const from = await row.find(state);
      const isHeld = from !== undefined && from.row.backupMs >= oldestMs && from.row.backupMs <= newestMs;
      const before = isHeld ? from.row : { backupMs: newestMs, bytes: 0, isFull: false };
      const isFull = before.bytes >= wanted.limitBytes;
      if (isFull && before.isFull) return false;
      const to = isFull
        ? { ...before, isFull }
        : { backupMs: newestMs, bytes: before.bytes + wanted.bytes, isFull };
      if (await row.replace(state, { from, to, conditions: [essential] })) return !isFull;
    }
    throw new UnavailableError('other gateways are reserving space for transitions; will retry');
  }

  async #readDisks(): Promise<Disks> {
    const { monotonicMs } = this.#context;
    if (this.#disks !== undefined && monotonicMs() - this.#disks.readMs < reuseMs) return this.#disks;
    const [limitBytes = Infinity, isScarce = false] = await Promise.all([
      this.#options.keepForBackupBytes?.(),
      this.#options.isSpaceScarce?.('content'),
    ]);
    return (this.#disks = { readMs: monotonicMs(), limitBytes, isScarce });
  }
}
