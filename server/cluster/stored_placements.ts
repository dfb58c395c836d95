import { EngineContentIndex } from '../../backend/distributed/content_index.ts';
import type { CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { decodeLocator, type ContentLayout } from '../../backend/distributed/locator.ts';
import { domainsFor } from '../../backend/distributed/members/failure_domains.ts';
import type { Membership } from '../../backend/distributed/ports.ts';
import {
  sampleCrowded,
  sampleRepairs,
  type QueuedRepair,
} from '../../backend/distributed/repair/repair_sample.ts';
import {
  arePlacementsChecked,
  nodesWithLosses,
  pendingComparisons,
} from '../../backend/distributed/repair/scan_cursor.ts';
import { sampleUnqueued } from '../../backend/distributed/repair/unqueued_repairs.ts';
import type { GlobalState } from '../../backend/global_state.ts';
import { foregroundClock } from '../../base/clock.ts';
import { sharedReading } from '../metrics/reading.ts';

/** Number of metadata rows that are read for their erasure codes. They may have inline content, so they are few. */
const sampledRows = 100;
const sampleKeptMs = 60_000;

/** What the metadata says about the places of the shards. */
export interface StoredPlacements {
  /** Content that lacks shards. */
  readonly short: readonly QueuedRepair[];
  /** Estimate of further content that lacks shards, which the comparison after a loss has not reached yet. */
  readonly unqueued?: readonly QueuedRepair[];
  /** Content with more shards in one failure domain than the members require. */
  readonly crowded: readonly QueuedRepair[];
  /** The content of both lists, each once. */
  readonly queued: readonly QueuedRepair[];
  /** Whether all other content is known to be spread as well as the members allow. */
  readonly isChecked: boolean;
  /** Reasons why more content may lack shards, one line each. */
  readonly comparing: readonly string[];
  /** Nodes that have lost shards which are not all queued yet. */
  readonly nodesWithLosses: readonly number[];
  /** Erasure codes of a sample of the content. The config may no longer have them. */
  readonly codes: readonly CodeShape[];
}

interface Sample {
  readonly contents: readonly ContentLayout[];
  readonly isAll: boolean;
}

/** Returns a function that reads the repair queue, and how far it can be trusted to be complete. */
export function placementReader({
  state,
  nodes,
}: {
  readonly state: GlobalState;
  readonly nodes: Membership;
}): () => Promise<StoredPlacements> {
  const keptSample = sharedReading(() => sampleContents(state), { keepMs: () => sampleKeptMs });
  return async () => {
    const members = nodes();
    // Read the state of the passes before the queue. A pass fills the queue before it ends, so its findings are never
    // missed.
    const [unqueued, comparing, withLosses, hasPassed] = await Promise.all([
      sampleUnqueued({ state, nodes, contents: new EngineContentIndex(state), clock: foregroundClock }),
      pendingComparisons(state),
      nodesWithLosses(state),
      arePlacementsChecked(state, members),
    ]);
    const [short, crowded, { contents, isAll }] = await Promise.all([
      sampleRepairs(state),
      sampleCrowded(state),
      (hasPassed ? await keptSample() : undefined) ?? sampleContents(state),
    ]);
    const isSpread = (content: ContentLayout): boolean =>
      !domainsFor(members, content).isLessProtected(content.placement);
    const idOf = ({ content }: QueuedRepair): string => Buffer.from(content.contentId).toString('hex');
    const byId = new Map([...crowded, ...short].map((one) => [idOf(one), one]));
    const shortIds = new Set(short.map(idOf));
    const codes = new Map(contents.map(({ data, parity }) => [`${data} ${parity}`, { data, parity }]));
    return {
      short,
      unqueued: unqueued.filter((one) => one.weight > 1 || !shortIds.has(idOf(one))),
      crowded,
      queued: [...byId.values()],
      // A new or small store needn't wait for the pass.
      isChecked: hasPassed || (isAll && contents.every(isSpread)),
      comparing,
      nodesWithLosses: withLosses,
      codes: [...codes.values()],
    };
  };
}

/** Returns the number of objects that these entries of the queue stand for. */
export function countOf(queued: readonly QueuedRepair[]): number {
  return Math.round(queued.reduce((sum, { weight }) => sum + weight, 0));
}

/** Content IDs are hashes, so the first rows are a random sample. */
async function sampleContents(state: GlobalState): Promise<Sample> {
  const page = await new EngineContentIndex(state).list({ startAfter: undefined, limit: sampledRows });
  const contents = page.contents.map(({ locator }) => decodeLocator(locator));
  return {
    contents: contents.filter(({ placement }) => placement.length > 0),
    isAll: page.next === undefined,
  };
}
