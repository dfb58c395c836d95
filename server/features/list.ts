import type { EngineWorker } from '../../backend/engine/engine.ts';
import { backups } from './backups.ts';
import { damage } from './damage.ts';
import { encryption } from './encryption.ts';
import { events } from './events.ts';
import type { Feature } from './feature.ts';
import { history } from './history.ts';
import { migration } from './migration.ts';
import { quotas } from './quotas.ts';
import { rateLimits } from './rate_limits.ts';
import { remotes } from './remotes.ts';
import { comparison, replication } from './replication.ts';
import { tiers } from './tiers.ts';

/** The features of every gateway. Observers run, workers start and warnings are shown in this order. */
export const features: readonly Feature<EngineWorker | undefined>[] = [
  damage,
  events,
  quotas,
  rateLimits,
  replication,
  comparison,
  migration,
  remotes,
  tiers,
  encryption,
  backups,
  history,
];
