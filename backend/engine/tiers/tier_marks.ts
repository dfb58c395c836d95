import { essential } from '../../../s3db/database.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { BackendError } from '../../errors.ts';
import { RemoteError } from '../../remotes/remote.ts';
import type { ReadRow } from '../../state/row.ts';
import { commit } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { tierExists, tierOwners, type Mark, type OwnerRow, type TierRow } from '../rows/tier_rows.ts';
import { MarkObject } from './mark_object.ts';
import { changeOf, readIdentity, sharesDirectory } from './ownership.ts';

const renewMs = 30_000;
/** A process that may belong to a copy of the store leaves the original this time to renew the mark first. */
const yieldMs = 2 * renewMs;

interface KeepOptions {
  readonly toDelete?: boolean;
  readonly signal?: AbortSignal;
}

interface Renewal {
  readonly tier: TierRow;
  /** The row as this renewal has last read or written it. */
  stored: Pick<ReadRow<OwnerRow>, 'row' | 'bytes'> | undefined;
  /** Whether this store is known to be the owner even if it can't write a new mark. */
  isProven: boolean;
}

/** Another process of this store has changed the row, and goes on with the renewal. */
class OvertakenError extends Error {}

/**
 * Renews the marks by which only one of a store's copies deletes in a tier. Like a lineage mark, each is written first to
 * the metadata and then to the remote, so older metadata doesn't know it. docs/internals/tiers.md has the rules.
 */
export class TierMarks {
  readonly #context: EngineContext;
  /** By tier: the last token that this process has made. A copy of the disks doesn't have this. */
  readonly #tokens = new Map<string, string>();

  constructor(context: EngineContext) {
    this.#context = context;
  }

  /** Returns the row of a store that claims a tier. */
  async claim(tier: TierRow, term = 0): Promise<OwnerRow> {
    const store = await readIdentity(this.#context);
    // A row without directories would fit every copy of the store.
    if (store.isUnreadable === true)
      throw new BackendError('ServiceUnavailable', "None of the store's disks answers.");
    return { ...this.#mint(tier, { term, count: 0 }), store, isWritten: false, found: 'unknown' };
  }

  /** Begins a new term, which outranks the marks of all other stores. `keep` then writes its mark. */
  async takeOver(tier: TierRow): Promise<void> {
    const seen = await (await this.#object(tier)).read();
    const row = tierOwners(tier);
    await commit(this.#context, async () => {
      const stored = await row.find(this.#context.state);
      const term = Math.max(seen?.term ?? 0, stored?.row.mark.term ?? 0) + 1;
      const conditions = [tierExists(tier), row.unchanged(stored)];
      const operations = [row.put(await this.claim(tier, term))];
      return { conditions, operations, freesSpace: true, result: undefined };
    });
  }

  /**
   * Compares the mark with the metadata, renews it if that is due, and records the result.
   * @returns with `toDelete`, whether this store may delete at the remote now
   */
  async keep(tier: TierRow, options: KeepOptions = {}): Promise<boolean> {
    const renewal = { tier, stored: await tierOwners(tier).find(this.#context.state), isProven: false };
    try {
      return await this.#renew(renewal, options).catch(async (error: unknown) => {
        if (!(error instanceof RemoteError)) throw error;
        if (options.signal?.aborted === true) return false;
        await this.#save(renewal, { found: 'unknown', error: error.message });
        // A full remote takes no mark, and only deletions make room there.
        return renewal.isProven;
      });
    } catch (error) {
      if (error instanceof OvertakenError) return false;
      throw error;
    }
  }

  /** Deletes the mark of a tier that was removed, if it is this store's. */
  async release(tier: TierRow, row: OwnerRow): Promise<void> {
    this.#tokens.delete(tier.name);
    if (changeOf(row, await readIdentity(this.#context)) !== undefined) return;
    await this.#tidy(tier, async () => {
      const object = await this.#object(tier);
      if (judge(row, await object.read()) === 'own') await object.delete();
    });
  }

  async #renew(renewal: Renewal, { toDelete = false, signal }: KeepOptions): Promise<boolean> {
    const { tier } = renewal;
    const store = await readIdentity(this.#context);
    if (changeOf(renewal.stored?.row, store) !== undefined) return false;
    let row = renewal.stored?.row ?? (await this.#save(renewal, {}));
    const object = await this.#object(tier, signal);
    const seen = await object.read();
    const found = judge(row, seen);
    const isOriginal = this.#tokens.get(tier.name) === row.mark.token || sharesDirectory(row, store);
    const hasArrived = seen?.token === row.mark.token;
    const ageMs = Math.abs(this.#context.clock() - row.renewedMs);
    const isDue = isOriginal
      ? toDelete || !hasArrived || ageMs >= renewMs
      : ageMs >= yieldMs || !row.isWritten;
    if (found !== 'own' || !isDue) {
      await this.#save(renewal, { found, error: undefined, isWritten: row.isWritten || hasArrived });
      return false;
    }
    renewal.isProven = isOriginal && seen?.term === row.mark.term;
    // The count rises only after the last mark has arrived. Otherwise a copy could count past the original.
    if (!hasArrived) await object.write(row.mark);
    const next = this.#mint(tier, { ...row.mark, count: row.mark.count + 1 });
    // Only a mark that arrives shows that this process is no copy's.
    if (!isOriginal) this.#tokens.delete(tier.name);
    row = await this.#save(renewal, { ...next, store, isWritten: true });
    const versionId = await object.write(row.mark);
    this.#tokens.set(tier.name, row.mark.token);
    // The mark is read back, because another store may have overwritten it meanwhile.
    row = await this.#save(renewal, { found: judge(row, await object.read()), error: undefined });
    if (versionId !== undefined) await this.#tidy(tier, () => object.prune(versionId));
    return row.found === 'own';
  }

  /** Changes the row, or creates it for the tier of an earlier release. */
  async #save(renewal: Renewal, change: Partial<OwnerRow>): Promise<OwnerRow> {
    const { tier, stored: from } = renewal;
    const row = tierOwners(tier);
    const to = { ...(from?.row ?? (await this.claim(tier))), ...change };
    const bytes = row.encode(to);
    if (from !== undefined && bytesEqual(bytes, from.bytes)) return to;
    if (!(await row.replace(this.#context.state, { from, to, conditions: [essential, tierExists(tier)] })))
      throw new OvertakenError();
    renewal.stored = { row: to, bytes };
    return to;
  }

  #mint(tier: TierRow, { term, count }: Omit<Mark, 'token'>): Pick<OwnerRow, 'mark' | 'renewedMs'> {
    const token = Buffer.from(this.#context.randomBytes(16)).toString('hex');
    this.#tokens.set(tier.name, token);
    return { mark: { term, count, token }, renewedMs: Math.floor(this.#context.clock()) };
  }

  async #object(tier: TierRow, signal?: AbortSignal): Promise<MarkObject> {
    return new MarkObject(await this.#context.remotes.bucket(tier, { isUrgent: true }), tier, signal);
  }

  async #tidy({ name }: TierRow, work: () => Promise<void>): Promise<void> {
    await work().catch((error: unknown) => {
      if (!(error instanceof RemoteError)) throw error;
      this.#context.logger.warn(
        { err: error, tier: name },
        "could not delete an old mark in a tier's bucket",
      );
    });
  }
}

/** An older mark is the owner's too: its successor was lost, it has arrived late, or the bucket is a copy. */
function judge({ mark, isWritten }: OwnerRow, seen: Mark | undefined): OwnerRow['found'] {
  if (seen === undefined) return isWritten ? 'unmarked' : 'own';
  const isOlder = seen.term === mark.term ? seen.count < mark.count : seen.term < mark.term;
  return isOlder || seen.token === mark.token ? 'own' : 'other';
}
