/** Program of a thread that runs shard nodes or a database replica; see `process/threads/threads.ts`. */
import { SharedThread } from '../shards/store/disk_pace.ts';
import { hostPart } from './disks/hosted_part.ts';
import { isolateLevel } from './disks/own_disks.ts';
import type { StorageOffer } from './process/threads/offers.ts';
import { runThread } from './process/threads/run_thread.ts';

await runThread({
  offer: (ofThread): StorageOffer => {
    const context = { ...ofThread, sharedThread: new SharedThread({ admission: ofThread.admission }) };
    // This thread may have other disks, and must be able to open this one again.
    isolateLevel(context.logger);
    return {
      host: (port) =>
        hostPart(port, context, {
          // A thread loads only the modules of its role.
          node: (...args) =>
            import('./shard_host/hosted_node.ts').then(({ offerNode }) => offerNode(...args)),
          db: (...args) =>
            import('./database/hosted_replica.ts').then(({ offerReplica }) => offerReplica(...args)),
        }),
    };
  },
});
