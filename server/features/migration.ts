import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import type { MigrationPorts } from '../../admin/migration/ports.ts';
import { sseFor } from '../../backend/engine/content/protection.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { MigrationWorker } from '../../backend/migration/worker.ts';
import { counted } from '../../base/text/counted.ts';
import { sharedReading } from '../metrics/reading.ts';

/** Anybody can ask for the health, so its answer must be cheap. */
const healthKeepMs = 10_000;

/** Connects the engine's migrations with the rest of a gateway. */
export class GatewayMigration {
  readonly #statuses = sharedReading(() => this.ports.control.list(), {
    keepMs: () => healthKeepMs,
    waitMs: 500,
  });
  #ports: MigrationPorts | undefined;

  /** Creates the worker, as one of the engine's `workers`. */
  readonly open = (context: EngineContext): MigrationWorker => {
    const worker = new MigrationWorker(context);
    this.#ports = {
      control: worker.control,
      remotes: context.remotes,
      checkEncryption: (encryption) => void sseFor(context, encryption),
    };
    return worker;
  };

  get ports(): MigrationPorts {
    if (this.#ports === undefined) throw new Error('the engine is not open yet');
    return this.#ports;
  }

  /** Returns the warnings for `/health`. They name no bucket and no remote, because they are public. */
  async warnings(): Promise<Problem[]> {
    const statuses = await this.#statuses();
    if (statuses === undefined) return [unread('the state of migrations')];
    const stuck = statuses.filter(({ error, isPaused }) => error !== undefined && !isPaused);
    if (stuck.length === 0) return [];
    return [
      `the migration of ${counted(stuck.length, 'bucket')} does not advance; see 's3d admin migrate status'`,
    ];
  }
}
