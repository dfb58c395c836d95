import type { GlobalState } from '../../backend/state/global_state.ts';
import type { ConnectedDatabase } from '../database/databases.ts';

/** The metadata of a distributed store, for the command that has started the process. */
export interface RunningStore {
  readonly state: GlobalState;
  readonly database: ConnectedDatabase;
  /** Returns whether all shard nodes are on this host. */
  readonly isOneHost: () => boolean;
}
