import { archivePrefix } from '../../../s3db/backup/archive/archive_store.ts';
import { byteString } from '../../../base/bytes/byte_string.ts';
import { essential } from '../../../s3db/database.ts';
import { withinRowLocks } from '../../../s3db/locked_rows.ts';
import { diskArchiveRow } from '../../state/archive_rows.ts';
import { auditReportRow } from '../../state/audit_report.ts';
import { Lineage } from '../../state/lineage.ts';
import { EpochWatch } from '../audit/epoch_watch.ts';
import { NodeLineage } from '../audit/node_lineage.ts';
import { removeOrphans, type Orphan } from '../audit/orphan_removal.ts';
import { surveyMembers, type ArchivePorts } from './archive_ports.ts';
import { forgetFile, readFileRows, type FileRow } from './archive_rows.ts';
import { countDistinct } from './archive_shards.ts';
import { historyPrefix, historyPrefixOf } from './file_id.ts';
import { protectionOf } from './protection.ts';

export interface SweepRequest {
  /** The history that the caller writes. Undefined if it writes none. */
  readonly current: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Number of shards after which the node's lineage mark is checked again. */
const shardsPerCheck = 100;

/**
 * Deletes former histories, and the shards that failed writes and deletions have left. It does for the archive what the
 * orphan audit does for objects. What it can't delete now stays for the next sweep.
 */
export class ArchiveSweep {
  readonly #ports: ArchivePorts;
  readonly #lineage: NodeLineage;
  readonly #epochs: EpochWatch;

  constructor(ports: ArchivePorts) {
    this.#ports = ports;
    this.#lineage = new NodeLineage({ ...ports, lineage: new Lineage(ports) });
    this.#epochs = new EpochWatch(ports, () => undefined);
  }

  async run({ current, signal }: SweepRequest): Promise<void> {
    const { state } = this.#ports;
    // The order matters. A history that begins after the files were listed is not among them, and one that began before
    // is in the report.
    const rows = await readFileRows(state, archivePrefix);
    const { files } = await surveyMembers(this.#ports, archivePrefix);
    const liveEpochs = await this.#epochs.live();
    const report = await diskArchiveRow.read(state);
    const isOff = report === undefined || report.state === 'yielded';
    const kept = [current, isOff ? undefined : report.history].flatMap((id) =>
      id === undefined ? [] : [historyPrefix(id)],
    );
    const former = rows.filter(
      ({ contentId }) => !kept.some((one) => one.equals(historyPrefixOf(contentId))),
    );
    const formerIds = new Set(former.map(({ contentId }) => byteString(contentId)));
    const placements = new Map(rows.map(({ contentId, placement }) => [byteString(contentId), placement]));
    const unneeded = [...files].flatMap(([id, { shards }]) =>
      formerIds.has(id)
        ? shards
        : shards.filter(
            ({ epoch, index, node }) => !liveEpochs.has(epoch) && placements.get(id)?.[index] !== node.id,
          ),
    );
    if (former.length === 0 && unneeded.length === 0) return;

    const isSuperseded =
      current === undefined
        ? isOff
        : report?.state === 'running' && report.history === current && (await this.#isReadable(current));
    if (isSuperseded && (await this.#isMetadataRight())) {
      await this.#forget(former);
      await this.#remove(
        Map.groupBy(unneeded, ({ node }) => node.id),
        signal,
      );
      return;
    }
    // Restored metadata names files that were deleted since. Their rows would keep repairs and drains waiting.
    await this.#forget(
      former.filter(
        ({ contentId, data }) => countDistinct(files.get(byteString(contentId))?.shards ?? []) < data,
      ),
    );
  }

  async #isReadable(history: string): Promise<boolean> {
    const { spare = -1 } = await protectionOf(this.#ports, historyPrefix(history));
    return spare >= 0;
  }

  /**
   * A former history may be the only copy of the right metadata. So it also stays after `audit resume`, until an audit
   * has found that this metadata knows the content of the nodes.
   */
  async #isMetadataRight(): Promise<boolean> {
    if ((await this.#lineage.compare({ raise: false })) === undefined) return false;
    return (await auditReportRow.read(this.#ports.state))?.awaitingApproval.length === 0;
  }

  async #forget(files: readonly FileRow[]): Promise<void> {
    for (const some of withinRowLocks(files.map(forgetFile), (operations) => ({
      conditions: [],
      operations,
    })))
      await this.#ports.state.batch({ conditions: [essential], operations: some.flat() });
  }

  async #remove(byNode: ReadonlyMap<number, readonly Orphan[]>, signal?: AbortSignal): Promise<void> {
    const ports = { ...this.#ports, lineage: this.#lineage };
    let shards = 0;
    for (const node of ports.nodes()) {
      const left = (byNode.get(node.id) ?? []).map(({ contentId, index, epoch }) => ({
        contentId,
        index,
        epoch,
      }));
      while (left.length > 0 && node.state() === 'up' && signal?.aborted !== true)
        shards += await removeOrphans(ports, { node, orphans: left.splice(0, shardsPerCheck) });
    }
    if (shards > 0)
      ports.logger.info({ shards }, 'deleted shards that the archive on the disks no longer needs');
  }
}
