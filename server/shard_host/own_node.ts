import type { MessagePort } from 'node:worker_threads';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { NearbyStorage } from '../../shards/store/cached_blocks.ts';
import type { ScrubStatus } from '../../shards/store/scrubber.ts';
import type { BoardJob, ReadProgress } from '../process/job_board.ts';

/** Shard node of this process, as a gateway uses it. */
export interface NearbyNode {
  readonly store: NearbyStorage & { readonly failure: unknown };
}

/** Shard node of this process, as the main thread looks after it. It may run there or on a storage thread. */
export interface OwnNode extends NearbyNode {
  readonly id: number;
  readonly jobs: readonly { readonly job: BoardJob; readonly progress?: ReadProgress }[];
  readonly scrubStatus: () => Promise<ScrubStatus>;
  /**
   * Starts the work for which the node needs the metadata. The returned function ends it, closes the node, and records
   * where its log has ended.
   */
  readonly follow: (state: GlobalState) => () => Promise<void>;
  /** Serves the store to another thread, until the node is closed. */
  readonly serve: (port: MessagePort) => void;
}
