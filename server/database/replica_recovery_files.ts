import type { GlobalState } from '../../backend/state/global_state.ts';
import type { Database } from '../../s3db/database.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import type { InService } from '../disks/in_service.ts';
import type { OwnDisks } from '../disks/own_disks.ts';
import type { ProcessContext } from '../process/context.ts';
import { RecoveryFileKeeper } from '../recovery_file/keeper.ts';
import type { OwnReplica } from './hosted_replica.ts';

/** Keeps the recovery file of a process without a gateway, which reaches the metadata through its own replica. */
export function keepReplicaFiles(
  context: ProcessContext,
  {
    databases,
    ...sources
  }: { readonly databases: InService<OwnReplica>; readonly disks: OwnDisks; readonly configText: string },
): Promise<void> {
  const own = (): Database => {
    const [replica] = databases.current.values();
    if (replica === undefined) throw new UnavailableError('the replica is out of service');
    return replica.database;
  };
  const state: Pick<GlobalState, 'get' | 'batch'> = {
    get: (...args) => own().get(...args),
    batch: async (...args) => {
      await own().batch(...args);
    },
  };
  return new RecoveryFileKeeper(context, { ...sources, state }).start(context.shutdown);
}
