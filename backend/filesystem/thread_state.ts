import type { MessagePort } from 'node:worker_threads';
import { ThreadDatabase } from '../../s3db/client/thread_database.ts';
import { DistributedState } from '../distributed/distributed_state.ts';

/** The `LocalState` of another thread, which passes it to `serveDatabase`. Closing this one leaves it open. */
export class ThreadState extends DistributedState {
  constructor(port: MessagePort) {
    super(new ThreadDatabase(port));
  }

  /** Only the owner knows whether the files have passed their check, so no other thread may delete for a missing row. */
  async isChecked(): Promise<boolean> {
    return false;
  }
}
