import type { RaftStorage, StoredEntriesRead, StoredRange } from '../../s3db/driver/driver_ports.ts';
import type { Entry, HardState, LogIndex, SnapshotMeta } from '../../s3db/raft/types.ts';
import type { ReplicaPlace } from './state.ts';

/** The simulated disk reported an error. The replica must stop. */
export class DiskFailedError extends Error {
  override readonly name = 'DiskFailedError';
}

/** The log during one run of a replica with the real driver. */
export interface SimulatedLog extends RaftStorage {
  /** Whether a sync never ends. */
  readonly hangs: boolean;
  /** Ends the process at once. */
  kill(): void;
}

export type NewLog = (place: ReplicaPlace) => SimulatedLog;

/** Draws what becomes of a sync, and how long it takes in microseconds. */
export function drawSync({ world }: Pick<ReplicaPlace, 'world'>): {
  readonly outcome: 'ends' | 'fails' | 'hangs';
  readonly delay: number;
} {
  const { settings, random, calm } = world;
  const { stall, failure, hang, syncDelay } = settings.disk;
  const stalls = random.chance(stall) && !calm;
  const fails = random.chance(failure) && !calm;
  if (hang > 0 && random.chance(hang) && !calm && world.mayHang()) return { outcome: 'hangs', delay: 0 };
  return { outcome: fails ? 'fails' : 'ends', delay: random.around(syncDelay) * (stalls ? 100 : 1) };
}

/** Returns a promise that never settles, for the calls of a process that has ended. */
export function never(): Promise<never> {
  return new Promise(() => undefined);
}

/** The model of the log in `Disk`. */
export class ModelLog implements SimulatedLog {
  readonly #place: ReplicaPlace;
  /** Writes that wait until their data is durable. */
  #waiting: { readonly resolve: () => void; readonly reject: (error: Error) => void }[] = [];
  /** Entries that were compacted and are still needed by followers. */
  #kept: Entry[] = [];
  #syncing = false;
  #dead = false;
  hangs = false;

  constructor(place: ReplicaPlace) {
    this.#place = place;
  }

  append({ hardState, entries }: Parameters<RaftStorage['append']>[0]): Promise<void> {
    return this.#write(hardState, entries);
  }

  restart(snapshot: SnapshotMeta, hardState?: HardState): Promise<void> {
    this.#kept = [];
    return this.#write(hardState, [], snapshot);
  }

  async compact(upTo: SnapshotMeta, needed: LogIndex = upTo.index): Promise<void> {
    if (this.#dead) return never();
    const { disk } = this.#place;
    const compacted = disk.entries.slice(0, Math.max(0, upTo.index - disk.snapshot.index));
    this.#kept = [...this.#kept, ...compacted].filter(({ index }) => index >= needed);
    compactModel(this.#place, upTo);
  }

  async read({ after, to, maxBytes }: StoredRange): Promise<StoredEntriesRead | undefined> {
    if (this.#dead) return never();
    const all = [...this.#kept, ...this.#place.disk.entries];
    const at = after - (all[0]?.index ?? Infinity);
    const prevTerm = all[at]?.term;
    const entries = all.slice(at + 1, at + 1 + Math.max(1, Math.min(to - after, maxBytes / 100)));
    return prevTerm === undefined || entries.length === 0 ? undefined : { prevTerm, entries };
  }

  kill(): void {
    this.#dead = true;
  }

  #write(
    hardState: HardState | undefined,
    entries: readonly Entry[],
    snapshot?: SnapshotMeta,
  ): Promise<void> {
    if (this.#dead) return never();
    const { world, watched, disk } = this.#place;
    world.checks.handedOver(watched, snapshot === undefined ? { entries } : { entries, snapshot });
    disk.write(hardState, entries, snapshot);
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      this.#sync();
    });
  }

  /** Syncs everything that was written before the sync began. Only one sync runs at a time. */
  #sync(): void {
    if (this.#syncing || this.#waiting.length === 0) return;
    this.#syncing = true;
    const { disk } = this.#place;
    const covered = this.#waiting.splice(0);
    const written = disk.written;
    const { outcome, delay } = drawSync(this.#place);
    this.hangs = outcome === 'hangs';
    if (this.hangs) return;
    this.#place.after(delay, () => {
      this.#syncing = false;
      if (outcome === 'fails') {
        for (const { reject } of covered) reject(new DiskFailedError('EIO'));
        return;
      }
      disk.synced(written);
      for (const { resolve } of covered) resolve();
      this.#sync();
    });
  }
}

/** Drops the entries up to an index from the model of the log and from what the checks remember. */
export function compactModel({ disk, watched }: ReplicaPlace, upTo: SnapshotMeta): void {
  disk.compact(upTo);
  watched.terms.splice(0, upTo.index - watched.base);
  watched.base = Math.max(watched.base, upTo.index);
}
