import { WorkLoop } from '../../base/async/work_loop.ts';
import type { DialectName } from '../../base/dialect/dialect.ts';
import type { ProcessContext } from '../process/context.ts';
import { barrierSetter } from './save_entries.ts';

const pollMs = 5000;

/**
 * Keeps releases before 0.17 from starting on this host unless the store's dialect is `aws`. The barrier in the metadata
 * comes too late for one that starts while the database is away: it serves reads until its next check.
 */
export function keepReleaseBarrier(
  { config, settings, logger, shutdown }: Pick<ProcessContext, 'config' | 'settings' | 'logger' | 'shutdown'>,
  dialect: { readonly name: DialectName | undefined },
): void {
  // In the copies of `s3d server`, the barrier also stops 0.17.0. A single machine has its database at hand, and is spared that.
  if (config.disks.copy_state && new Set(config.nodes.map(({ host }) => host)).size === 1) return;
  const setBarrier = barrierSetter(config);
  const loop = new WorkLoop({
    name: 'the barrier for older releases',
    turn: async () => {
      await setBarrier(dialect.name === undefined ? undefined : dialect.name !== 'aws');
      return pollMs;
    },
    failed: (error) => {
      logger.warn({ err: error }, 'could not record whether releases before 0.17 may start here; will retry');
      return 12 * pollMs;
    },
  });
  shutdown.add('barrier for older releases', () => loop.close());
  settings.onChange(() => loop.wake(), loop.signal);
  loop.start();
}
