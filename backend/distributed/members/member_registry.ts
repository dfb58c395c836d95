import type { Logger } from '../../../base/logger.ts';
import { ConditionFailedError, UnavailableError } from '../../../s3db/errors.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { decodeMembers, encodeMembers, maxMembersAttempts, membersKey, type MemberSet } from './members.ts';
import { putRow, tryBatch, unchanged } from '../../state/state_rows.ts';
import { essential } from '../../../s3db/database.ts';

interface MemberRegistryOptions {
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Members from the configuration. They are written if there is no row yet, and used while the row can't be read. */
  readonly seeds: MemberSet;
  /** Whether `seeds` may be incomplete, so that another process must write the first row. */
  readonly joinsOnly?: boolean;
  /** Called with each new member set. */
  readonly onChange?: (set: MemberSet) => void;
  /** Polling interval for the members row (default 2 s). */
  readonly pollMs?: number;
}

const defaultPollMs = 2000;
const readMs = 5000;

/**
 * Current cluster members as this process knows them, read regularly from a row that all processes share. They can be
 * outdated by up to one polling interval. Code that makes permanent decisions from them (see `Epochs`) must record the
 * version it used.
 */
export class MemberRegistry {
  readonly #options: MemberRegistryOptions;
  #current: MemberSet;
  #stopTimer: (() => void) | undefined;
  #polling: Promise<void> = Promise.resolve();
  #closed = false;

  private constructor(options: MemberRegistryOptions) {
    this.#options = options;
    this.#current = { ...options.seeds, version: 0 };
  }

  /**
   * Reads the members row, or writes it if it doesn't exist. If the database doesn't answer, the configured members are
   * used until it does.
   */
  static async open(options: MemberRegistryOptions): Promise<MemberRegistry> {
    const registry = new MemberRegistry(options);
    options.onChange?.(registry.#current);
    await registry.#poll();
    registry.#schedule();
    return registry;
  }

  get current(): MemberSet {
    return this.#current;
  }

  /**
   * Reads the members row now instead of at the next poll.
   * @throws UnavailableError
   */
  async refresh(): Promise<MemberSet> {
    const { state } = this.#options;
    const before = this.#current;
    const row = await state.get('state', membersKey, { deadlineMs: readMs });
    if (row === undefined) return this.#seed();
    const found = decodeMembers(row);
    // `found` was read after `before`, so use it even if its version is lower. In that case, the database was restored
    // from a backup.
    if (before === this.#current && !isSame(found, before)) this.#follow(found);
    else this.#take(found);
    return this.#current;
  }

  /**
   * Applies `change` to the newest member set and stores the result. If another process changes the set first, calls
   * `change` again with that set. Writes nothing if `change` returns the set unchanged.
   * @throws UnavailableError, UnknownOutcomeError, and whatever `change` throws; in that last case nothing was changed
   */
  async change(change: (set: MemberSet) => MemberSet): Promise<MemberSet> {
    const { state } = this.#options;
    for (let attempt = 0; attempt < maxMembersAttempts; attempt += 1) {
      const before = await state.get('state', membersKey);
      const current = before === undefined ? await this.#seed() : decodeMembers(before);
      const next = change(current);
      if (next === current) {
        this.#take(current);
        return current;
      }
      // A store whose disk is full must be able to take another.
      const isChanged = await tryBatch(state, {
        conditions: [essential, unchanged(membersKey, before ?? encodeMembers(current))],
        operations: [putRow(membersKey, encodeMembers(next))],
      });
      if (!isChanged) continue;
      this.#take(next);
      return next;
    }
    throw new Error(`other processes changed the members ${maxMembersAttempts} times in a row; try again`);
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#stopTimer?.();
    await this.#polling;
  }

  #schedule(): void {
    if (this.#closed) return;
    this.#stopTimer = this.#options.clock.after(this.#options.pollMs ?? defaultPollMs, () => {
      this.#polling = this.#poll().then(() => {
        this.#schedule();
      });
    });
  }

  async #poll(): Promise<void> {
    try {
      await this.refresh();
    } catch (error) {
      this.#options.logger.info(
        { err: error },
        'could not read the members row; continuing with the last known members',
      );
    }
  }

  async #seed(): Promise<MemberSet> {
    if (this.#options.joinsOnly === true) {
      throw new UnavailableError('the cluster has no shard nodes yet: start one whose config names them all');
    }
    const { state, seeds } = this.#options;
    try {
      await state.batch({
        conditions: [essential, { table: 'state', key: membersKey, exists: false }],
        operations: [putRow(membersKey, encodeMembers(seeds))],
      });
      this.#take(seeds);
      return seeds;
    } catch (error) {
      if (!(error instanceof ConditionFailedError)) throw error;
      const row = await state.get('state', membersKey);
      if (row === undefined) throw new Error('the members row was removed', { cause: error });
      const found = decodeMembers(row);
      this.#take(found);
      return found;
    }
  }

  #take(set: MemberSet): void {
    if (set.version > this.#current.version) this.#follow(set);
  }

  #follow(set: MemberSet): void {
    this.#current = set;
    this.#options.onChange?.(set);
  }
}

function isSame(a: MemberSet, b: MemberSet): boolean {
  return Buffer.compare(encodeMembers(a), encodeMembers(b)) === 0;
}
