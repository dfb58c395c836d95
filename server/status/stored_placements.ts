import type { NodeView } from '../../admin/cluster/cluster_view.ts';
import { holdsShards } from '../../admin/cluster/failed_disks.ts';
import { lastArchiveId } from '../../backend/state/archive_ids.ts';
import { EngineContentIndex } from '../../backend/distributed/content_index.ts';
import type { CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { decodeLocator, type ContentLayout } from '../../backend/distributed/locator.ts';
import { domainsFor } from '../../backend/distributed/placement/failure_domains.ts';
import type { Membership } from '../../backend/distributed/ports.ts';
import {
  backlogRows,
  outlineOfBacklog,
  sampleCrowded,
  sampleRepairs,
  type QueuedRepair,
} from '../../backend/distributed/repair/repair_sample.ts';
import {
  arePlacementsChecked,
  nodesWithLosses,
  pendingComparisons,
  readRequests,
} from '../../backend/distributed/repair/scan_cursor.ts';
import {
  idOf,
  isSmallAndWhole,
  sampleUnqueued,
  withAbsentShards,
} from '../../backend/distributed/repair/unqueued_repairs.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { foregroundClock } from '../../base/time/clock.ts';
import { sharedReading } from '../metrics/reading.ts';
import { formerFilesRow } from '../../backend/distributed/former_files.ts';
import { shortGroups, unknownLine, type Exposure } from '../../backend/migration/disks/exposure.ts';
import { sumOf } from '../../backend/migration/disks/tally.ts';

/** Number of metadata rows that are read for their erasure codes. They may have inline content, so they are few. */
const sampledRows = 100;
const sampleKeptMs = 60_000;
/** The count of a backlog is kept for a multiple of the time that it took. */
const backlogKept = { times: 30, mostMs: 60_000 };

/** What the metadata says about the places of the shards. */
export interface StoredPlacements {
  /** Content that lacks shards, also what no scan has queued yet, and what has shards on nodes that are down. */
  readonly short: readonly QueuedRepair[];
  /** Content with more shards in one failure domain than the members require. */
  readonly crowded: readonly QueuedRepair[];
  /** Number of objects that are short or crowded. */
  readonly lessProtected: number;
  /** The content in both parts of the repair queue, each once. */
  readonly queued: readonly QueuedRepair[];
  /** Whether all other content is known to be spread as well as the members allow. */
  readonly isChecked: boolean;
  /** Reasons why more content may lack shards, one line each. */
  readonly comparing: readonly string[];
  /** Nodes that have lost shards which are not all queued yet. */
  readonly nodesWithLosses: readonly number[];
  /** Erasure codes of a sample of the content. The config may no longer have them. */
  readonly codes: readonly CodeShape[];
  /** Whether objects may still be files of the filesystem backend, which have no parity. */
  readonly hasFiles?: boolean;
  /** What is only in MinIO's files. Its `hosts` are never undefined if this process has shard nodes. */
  readonly inMinio?: Exposure;
}

export interface PlacementSources {
  readonly exposure?: () => Promise<Exposure | undefined>;
  readonly ownHost?: string | undefined;
  readonly state: GlobalState;
  readonly nodes: Membership;
}

type PlacementReader = (seen?: readonly NodeView[]) => Promise<StoredPlacements>;

interface Sample {
  readonly contents: readonly ContentLayout[];
  readonly isAll: boolean;
}

/** Returns a function that reads where the shards are: our own, and MinIO's of the objects that are not copied yet. */
export function placementReader(sources: PlacementSources): PlacementReader {
  const read = backlogReader(sources);
  return async (seen) => {
    // In this order, an object that is copied in between counts twice, and is never missed.
    const exposure = await sources.exposure?.();
    const stored = await read(seen);
    if (exposure === undefined) return stored;
    const groups = exposure.groups.map((group) => ({
      ...group,
      hosts: group.hosts.map((host) => host ?? sources.ownHost),
    }));
    return {
      ...stored,
      inMinio: { ...exposure, groups },
      lessProtected: stored.lessProtected + sumOf(shortGroups(exposure)).versions,
      comparing: [...stored.comparing, ...(exposure.isKnown ? [] : [unknownLine(exposure)])],
    };
  };
}

/**
 * Returns a function that reads the repair queue, and how far it can be trusted to be complete. It takes the nodes as they
 * were seen before: one that called itself checked then has recorded its losses, so the reading has them.
 *
 * Counting a backlog takes thousands of rows, and people watch a rebuild closely. So its count is kept while nothing else
 * changes. The end of a backlog, more urgent content and a change of the nodes all show at once.
 */
function backlogReader(sources: PlacementSources): PlacementReader {
  const read = freshReader(sources);
  let kept:
    { readonly outline: string; readonly reading: Promise<StoredPlacements>; untilMs: number } | undefined;
  return async (seen = []) => {
    const backlog = await outlineOfBacklog(sources.state);
    if (backlog === undefined) {
      kept = undefined;
      return read(seen);
    }
    const { requests } = await readRequests(sources.state);
    const outline = JSON.stringify([
      backlog,
      requests.map(({ node, isLoss }) => [node, isLoss]),
      seen.map((node) => [node.id, node.state, node.membership, doubtsOf(node)]),
    ]);
    const startMs = performance.now();
    if (kept?.outline === outline && startMs < kept.untilMs) return kept.reading;
    const own = (kept = { outline, reading: read(seen), untilMs: startMs + backlogKept.mostMs });
    const stored = await own.reading.finally(() => (own.untilMs = 0));
    if (stored.queued.length >= backlogRows)
      own.untilMs = startMs + Math.min(backlogKept.times * (performance.now() - startMs), backlogKept.mostMs);
    return stored;
  };
}

function freshReader({ state, nodes }: PlacementSources): PlacementReader {
  const keptSample = sharedReading(() => sampleContents(state), { keepMs: () => sampleKeptMs });
  const ports = { state, nodes, contents: new EngineContentIndex(state), clock: foregroundClock };
  return async (seen = []) => {
    const members = nodes();
    // Read the state of the passes before the queue. A pass fills the queue before it ends, so its findings are never
    // missed.
    const [unqueued, comparing, withLosses, hasPassed, files] = await Promise.all([
      sampleUnqueued(ports),
      pendingComparisons(state),
      nodesWithLosses(state),
      arePlacementsChecked(state, members),
      formerFilesRow.read(state),
    ]);
    const [inQueue, crowded, { contents, isAll }, isCompared] = await Promise.all([
      sampleRepairs(state),
      sampleCrowded(state),
      hasPassed ? keptSample().then((kept) => kept ?? sampleContents(state)) : sampleContents(state),
      // After a crash, the scan waits for the lease of the process that has ended.
      comparing.length === 0 || (withLosses.length === 0 && isSmallAndWhole(ports)),
    ]);
    const queuedIds = new Set(inQueue.map(({ content }) => idOf(content)));
    const holders = seen.filter(holdsShards);
    const short = await withAbsentShards(ports, {
      known: [...inQueue, ...unqueued.filter((one) => one.weight > 1 || !queuedIds.has(idOf(one.content)))],
      down: holders.filter((node) => node.state === 'down').map(({ id }) => id),
    });
    const isSpread = (content: ContentLayout): boolean =>
      !domainsFor(members, content).isLessProtected(content.placement);
    const byId = new Map([...crowded, ...inQueue].map((one) => [idOf(one.content), one]));
    const shortIds = new Set(short.map(({ content }) => idOf(content)));
    const codes = new Map(contents.map(({ data, parity }) => [`${data} ${parity}`, { data, parity }]));
    return {
      short,
      lessProtected: countOf([...short, ...crowded.filter(({ content }) => !shortIds.has(idOf(content)))]),
      crowded,
      queued: [...byId.values()],
      // A new or small store needn't wait for the pass.
      isChecked: hasPassed || (isAll && contents.every(isSpread)),
      comparing: [...holders.flatMap(doubtsOf), ...(isCompared ? [] : comparing)],
      nodesWithLosses: withLosses,
      codes: [...codes.values()],
      hasFiles: files !== undefined,
    };
  };
}

/** Returns why a node may lack shards of which the metadata knows nothing. */
function doubtsOf({ id, state, shards, isUnchecked }: NodeView): string[] {
  if (state === 'down') return [];
  if (shards === undefined) return [`node ${id}: it did not report on its disk in time`];
  return isUnchecked === true ? [`node ${id}: it has not yet reported whether its disk lost shards`] : [];
}

/** Returns the number of objects that these entries of the queue stand for. */
export function countOf(queued: readonly QueuedRepair[]): number {
  return Math.round(queued.reduce((sum, { weight }) => sum + weight, 0));
}

/** Content IDs are hashes, so the first rows are a random sample. */
async function sampleContents(state: GlobalState): Promise<Sample> {
  const page = await new EngineContentIndex(state).list({ startAfter: lastArchiveId, limit: sampledRows });
  const contents = page.contents.map(({ locator }) => decodeLocator(locator));
  return {
    contents: contents.filter(({ placement }) => placement.length > 0),
    isAll: page.next === undefined,
  };
}
