/** Decides whether the database continues the archive's history, begins a new one, or must leave the disks alone. */
import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import type { HistoryStore } from '../../backend/distributed/archive/history_store.ts';
import { withDeadline } from '../../backend/distributed/waiting.ts';
import { BackendError } from '../../backend/errors.ts';
import type { DiskArchiveReport } from '../../backend/state/archive_rows.ts';
import { auditHaltedKey, hasForeignLineage } from '../../backend/state/lineage.ts';
import { systemClock } from '../../base/time/clock.ts';
import { ArchiveFiles } from '../../s3db/backup/archive/archive_files.ts';
import {
  ArchiveRefusedError,
  ArchiveUnavailableError,
  type ArchiveStore,
} from '../../s3db/backup/archive/archive_store.ts';
import { Archiver, hasDiverged } from '../../s3db/backup/archive/archiver.ts';
import { catalogOf, type Segment } from '../../s3db/backup/archive/catalog.ts';
import { decodeLogPage, type LogPage } from '../../s3db/backup/archive/feed_messages.ts';
import { readSegment } from '../../s3db/backup/archive/segments.ts';
import { isHaltOfRestore } from '../../s3db/backup/restore.ts';
import type { ArchiverPorts } from './ports.ts';
import { isRoutine } from '../../backend/state/routine_rows.ts';

export interface History {
  readonly id: string;
  readonly store: HistoryStore;
  readonly files: ArchiveFiles;
  readonly archiver: Archiver;
}

/** The first format whose processes keep the archive's files and its hold. */
const archiveFormat = 7;
/** A page after this index has no entries, and only names the database. */
export const beyondTheLog = 10 ** 14;
const markDeadline = { clock: systemClock, ms: 2000 };
/** Time for which the disks with the newest files may stay away before the history is given up. */
const lostPatienceMs = 60_000;

export class Histories {
  readonly #ports: ArchiverPorts;
  #lostSinceMs: number | undefined;

  constructor(ports: ArchiverPorts) {
    this.#ports = ports;
  }

  /** Returns the history to write to, or the reason why there must be none yet. Changes nothing. */
  async open(report: DiskArchiveReport | undefined): Promise<History | string> {
    const { database } = await this.#page(beyondTheLog);
    if (report?.history !== undefined && report.database === database) {
      const history = await this.#continued(report.history, database);
      this.#lostSinceMs = undefined;
      if (history !== undefined) return history;
    }
    return (await this.#obstacle()) ?? this.#open(randomBytes(16).toString('hex'), database);
  }

  async #continued(id: string, database: string): Promise<History | undefined> {
    try {
      const history = await this.#open(id, database);
      await this.#checkLog(history.store);
      return history;
    } catch (error) {
      if (!(error instanceof ArchiveRefusedError || (await this.#staysLost(id)))) throw error;
      this.#ports.logger.warn(
        { err: error },
        "the archive on the disks can't be continued; a new one begins",
      );
      return undefined;
    }
  }

  async #open(id: string, database: string): Promise<History> {
    const { disks, clusterId, source, logger } = this.#ports;
    const store = disks.history(id);
    const files = new ArchiveFiles(store, clusterId);
    files.checkDatabase(database);
    const report = (line: string): void => logger.info({}, `archive on the disks: ${line}`);
    // `Upkeep` decides about bases and old files, by their sizes.
    const never = { windowMs: Infinity, baseIntervalMs: Infinity };
    return {
      id,
      store,
      files,
      archiver: await Archiver.open({ files, source, report, isRoutine, ...never }),
    };
  }

  /**
   * A database from an older copy of its disks has the same ID, and continues all files of which it has rows. Only the
   * files without rows show that it would fork the history. A crash leaves such a file too, but the log confirms that one.
   * @throws ArchiveRefusedError
   */
  async #checkLog(store: HistoryStore): Promise<void> {
    const { store: unrecorded } = await store.unrecorded();
    const [recorded, found] = [await newestSegment(store), await newestSegment(unrecorded)];
    const isAhead = found !== undefined && found.last > (recorded?.last ?? 0);
    const newest = isAhead ? found : recorded;
    if (newest === undefined) return;
    const files = new ArchiveFiles(isAhead ? unrecorded : store, this.#ports.clusterId);
    const { head } = await readSegment(files, newest);
    const page = await this.#page(head.last);
    if (hasDiverged(head, page) || (isAhead && page.previous === undefined))
      throw new ArchiveRefusedError(`the database does not have entry ${head.last} of ${store.location}`);
  }

  async #staysLost(id: string): Promise<boolean> {
    const { disks, clock } = this.#ports;
    if ((await disks.history(id).protection()).lost.length === 0) return false;
    this.#lostSinceMs ??= clock.monotonicMs();
    return clock.monotonicMs() - this.#lostSinceMs >= lostPatienceMs;
  }

  async #obstacle(): Promise<string | undefined> {
    try {
      await this.#ports.requireFormat(archiveFormat);
    } catch (error) {
      if (error instanceof BackendError) return error.message;
      throw error;
    }
    if (!(await this.#isForeign())) return undefined;
    return "the disks have served other metadata than this; stop s3d and run 's3d recover', or give that metadata up by 's3d admin audit resume'";
  }

  /** The archive of a database that was started empty would look like the newest state, and its rows would block a restore. */
  async #isForeign(): Promise<boolean> {
    const { state, nodes, code } = this.#ports;
    const halt = await state.get('state', auditHaltedKey);
    // An operator has chosen this state, although it may be from before the disks' lineage began.
    if (halt !== undefined && isHaltOfRestore(halt)) return false;
    const up = nodes().filter((node) => node.state() === 'up');
    const answers = await Promise.allSettled(
      up.map(({ storage }) => withDeadline(storage.mark(), markDeadline)),
    );
    const marks = answers.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    const { data, parity } = code();
    // Up to M disks may be new, and have no mark.
    const needed = Math.max(data, parity + 1);
    if (marks.length < needed)
      throw new ArchiveUnavailableError(`${marks.length} disks answer, but it needs ${needed}`);
    return hasForeignLineage(
      state,
      marks.filter((mark) => mark !== undefined),
    );
  }

  async #page(after: number): Promise<LogPage> {
    return decodeLogPage(await buffer(this.#ports.source.page(after)));
  }
}

async function newestSegment(store: ArchiveStore): Promise<Segment | undefined> {
  return catalogOf(await store.list()).segments.at(-1);
}
