import type { EngineWorker } from '../../backend/engine/engine.ts';
import { auditWebhooks } from './audit_webhooks.ts';
import { backups } from './backups.ts';
import { clock } from './clock.ts';
import { damage } from './damage.ts';
import { declaredState } from './declared_state.ts';
import { encryption } from './encryption.ts';
import { events } from './events.ts';
import type { Feature } from './feature.ts';
import { history } from './history.ts';
import { migration } from './migration.ts';
import { minioApi } from './minio_api.ts';
import { quotas } from './quotas.ts';
import { rateLimits } from './rate_limits.ts';
import { remotes } from './remotes.ts';
import { comparison, replication } from './replication.ts';
import { sites } from './sites.ts';
import { tiers } from './tiers.ts';
import { undo } from './undo.ts';
import { dialect } from './dialect.ts';

/** The features of every gateway. Their hooks run, and their warnings are shown, in this order. */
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
  undo,
  encryption,
  backups,
  history,
  sites,
  declaredState,
  dialect,
  clock,
  minioApi,
  auditWebhooks,
];
