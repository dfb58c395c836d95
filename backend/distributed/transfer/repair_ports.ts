import type { Logger } from '../../../base/logger.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { GlobalState } from '../../state/global_state.ts';
import type { ContentIndex } from '../content_index.ts';
import type { Membership, Timing } from '../ports.ts';

/** Dependencies of the background workers that compare the metadata with the nodes. */
export interface RepairPorts {
  readonly contents: ContentIndex;
  readonly state: GlobalState;
  /** Returns all members. */
  readonly nodes: Membership;
  readonly clock: Clock;
  readonly timing: Timing;
  readonly logger: Logger;
}
