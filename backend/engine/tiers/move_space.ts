import { essential } from '../../../s3db/database.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import { readBackups } from '../../state/backup_rows.ts';
import { movedRow, movesNeedBackup } from '../../state/moved_row.ts';
import type { EngineContext } from '../context.ts';

/** Time for which the answers of the disks are reused. */
const reuseMs = 5000;
/** Share of the limit that a gateway reserves at once, so that few moves write the row. A restart forgets what is left of it. */
const reservedShare = 0.001;
const maxAttempts = 20;

/** As in the options of the engine. */
export interface SpaceOptions {
  readonly keepForBackupBytes?: (() => Promise<number>) | undefined;
  readonly isSpaceScarce?: ((kind: 'content') => Promise<boolean>) | undefined;
}

interface Move {
  /** Size of the old copy on the disks. */
  readonly sizeBytes: number;
  readonly isToTier: boolean;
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
    const keeps = this.#options.keepForBackupBytes !== undefined;
    const backup = keeps ? (await readBackups(this.#context.state)).at(-1) : undefined;
    const taken = this.#turn.then(() => this.#take(move, backup?.createdMs));
    // The caller gets the error.
    this.#turn = taken.catch(() => undefined);
    return taken;
  }

  async #take({ sizeBytes, isToTier }: Move, backupMs: number | undefined): Promise<() => void> {
    const { limitBytes, isScarce } = await this.#readDisks();
    if (isScarce && !isToTier)
      throw new NoSpaceToMoveError(
        'transitions between storage classes wait, because the disks have no room for second copies: add space or delete objects',
      );
    if (backupMs === undefined || limitBytes === Infinity) return () => undefined;
    if (this.#credit.backupMs !== backupMs) this.#credit = { backupMs, bytes: 0 };
    const credit = this.#credit;
    if (credit.bytes < sizeBytes) {
      const bytes = Math.max(sizeBytes - credit.bytes, Math.floor(limitBytes * reservedShare));
      if (await this.#reserve({ backupMs, bytes, limitBytes })) credit.bytes += bytes;
      // A move to a tier adds nothing to full disks, and without it the next backup would free nothing.
      else if (isToTier && (limitBytes === 0 || isScarce)) return () => undefined;
      else throw new NoSpaceToMoveError(movesNeedBackup);
    }
    credit.bytes -= sizeBytes;
    return () => void (credit.bytes += sizeBytes);
  }

  /** Returns whether there was space. The last move may exceed the limit, or an object above the limit would never move. */
  async #reserve(wanted: {
    readonly backupMs: number;
    readonly bytes: number;
    readonly limitBytes: number;
  }): Promise<boolean> {
    const { state } = this.#context;
    const { backupMs } = wanted;
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const from = await movedRow.find(state);
      const before = from?.row.backupMs === backupMs ? from.row : { bytes: 0, isFull: false };
      const isFull = before.bytes >= wanted.limitBytes;
      if (isFull && before.isFull) return false;
      const to = { backupMs, bytes: before.bytes + (isFull ? 0 : wanted.bytes), isFull };
      if (await movedRow.replace(state, { from, to, conditions: [essential] })) return !isFull;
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
