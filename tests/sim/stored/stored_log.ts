import type { RaftStorage, StoredEntriesRead, StoredRange } from '../../../s3db/driver/driver_ports.ts';
import type { WalRaftStorage } from '../../../s3db/driver/raft_storage.ts';
import type { Entry, HardState, LogIndex, SnapshotMeta } from '../../../s3db/raft/types.ts';
import { compactModel, DiskFailedError, drawSync, never, type SimulatedLog } from '../log.ts';
import type { ReplicaPlace } from '../state.ts';
import { SlowFiles } from './slow_files.ts';
import { openLog, StoredDisk, type StoredWorld } from './stored_world.ts';

/**
 * The real log on a simulated disk, during one run of a replica. The model in `Disk` follows it: it tells the checks
 * what is durable.
 */
export class StoredLog implements SimulatedLog {
  readonly #place: ReplicaPlace;
  readonly #world: StoredWorld;
  readonly #disk: StoredDisk;
  readonly #opened: Promise<WalRaftStorage>;
  /** Number of records that were written and that are durable, since the start. */
  #written = 0;
  #durable = 0;
  #isOpen = false;
  #dead = false;
  hangs = false;
  /** Functions that end the current syncs: one of the log, and one of its directory. They fail after the process has ended. */
  readonly #syncs = new Set<() => void>();

  constructor(place: ReplicaPlace, world: StoredWorld) {
    if (!(place.disk instanceof StoredDisk)) throw new Error('the disk is not one of a StoredWorld');
    this.#place = place;
    this.#world = world;
    this.#disk = place.disk;
    this.#opened = world.work.run(() => this.#open());
    world.logs.add(this);
  }

  append(batch: Parameters<RaftStorage['append']>[0]): Promise<void> {
    return this.#write(batch, (storage) => storage.append(batch));
  }

  restart(snapshot: SnapshotMeta, hardState?: HardState): Promise<void> {
    const entries: Entry[] = [];
    const written = hardState === undefined ? { entries, snapshot } : { entries, snapshot, hardState };
    return this.#write(written, (storage) => storage.restart(snapshot, hardState));
  }

  async compact(upTo: SnapshotMeta, needed?: LogIndex): Promise<void> {
    if (this.#dead) return never();
    compactModel(this.#place, upTo);
    await this.#alive(async () => (await this.#opened).compact(upTo, needed));
  }

  async read(range: StoredRange): Promise<StoredEntriesRead | undefined> {
    if (this.#dead) return never();
    let read: StoredEntriesRead | undefined;
    const work = async (): Promise<void> => {
      read = await (await this.#opened).read(range);
    };
    await this.#alive(() => this.#world.work.run(work));
    return read;
  }

  kill(): void {
    this.#world.logs.delete(this);
    this.#dead = true;
    for (const end of this.#syncs) end();
  }

  async #open(): Promise<WalRaftStorage> {
    await this.#disk.closed;
    const { storage, recovered } = await openLog(new SlowFiles(this.#disk.files, () => this.#sync()));
    if (recovered.snapshot === undefined) await storage.restart(this.#disk.snapshot, this.#disk.hardState);
    this.#isOpen = true;
    return storage;
  }

  async #write(
    written: { hardState?: HardState; entries: readonly Entry[]; snapshot?: SnapshotMeta },
    run: (storage: WalRaftStorage) => Promise<void>,
  ): Promise<void> {
    if (this.#dead) return never();
    const { hardState, entries, snapshot } = written;
    const before = this.#disk.written;
    this.#place.world.checks.handedOver(this.#place.watched, written);
    this.#disk.write(hardState, entries, snapshot);
    this.#written += this.#disk.written - before;
    const end = this.#written;
    await this.#alive(async () => run(await this.#opened));
    if (end <= this.#durable) return;
    this.#disk.synced(end - this.#durable);
    this.#durable = end;
  }

  /** Runs a call of the log. It never returns if the process has ended meanwhile. */
  async #alive(run: () => Promise<void>): Promise<void> {
    try {
      await run();
    } catch (error) {
      if (!this.#dead)
        throw error instanceof Error && 'code' in error ? new DiskFailedError(error.message) : error;
    }
    if (this.#dead) await never();
  }

  /** Resolves after the time that a sync takes. */
  async #sync(): Promise<void> {
    if (!this.#isOpen || this.#dead) return;
    const { outcome, delay } = drawSync(this.#place);
    // After a crash, the next process has other files.
    const { files } = this.#disk;
    this.#fill();
    const hangs = outcome === 'hangs';
    this.hangs ||= hangs;
    const { promise, resolve } = Promise.withResolvers<undefined>();
    const end = (): void => resolve(undefined);
    this.#syncs.add(end);
    if (!hangs) this.#place.after(delay, end);
    await promise;
    this.#syncs.delete(end);
    if (outcome === 'fails') files.fault = ({ kind }) => (kind === 'sync' ? 'lose' : undefined);
  }

  /** Sometimes leaves so little space that the next writes fail, or only the larger ones. In the end, there is room. */
  #fill(): void {
    const { settings, random, calm } = this.#place.world;
    const { files } = this.#disk;
    if (calm) files.capacityBytes = Infinity;
    else if (settings.disk.full > 0 && random.chance(settings.disk.full)) files.fill(random.below(2000));
  }
}
