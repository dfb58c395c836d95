import type { Hono } from 'hono';
import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import type { AdminEnv, AdminOptions } from '../../admin/options.ts';
import type { SettingOfBucket } from '../../control/sites/buckets.ts';
import { siteRoutes } from '../../admin/sites/routes.ts';
import { Sites } from '../../control/sites/sites.ts';
import { pairWarnings } from '../../control/sites/status.ts';
import type { SiteApi } from '../../auth/site_calls.ts';
import { parseBucketEncryption } from '../../backend/content/encryption/bucket_encryption.ts';
import { pairUses } from '../../backend/engine/buckets/paired_buckets.ts';
import { sseFor } from '../../backend/engine/content/protection.ts';
import { refuse, type EngineContext } from '../../backend/engine/context.ts';
import { destinationOfArn, notificationRulesOf } from '../../backend/notifications/configuration.ts';
import { replicationUses } from '../../backend/replication/routes.ts';
import { healthReading, type OpenBackend } from './feature.ts';
import { sharedReading } from '../metrics/reading.ts';
import type { ProcessContext } from '../process/context.ts';
import type { JobBoard } from '../process/job_board.ts';
import type { openUsers } from '../gateway/runtime_users.ts';

/** A start waits this long for the other site's fence and revocations. */
const firstRoundMs = 15_000;

/** Opens what pairs this store with a second site. It needs the identities, which features don't get. */
export function openSites(
  context: ProcessContext,
  gateway: Pick<OpenBackend, 'engine' | 'state'> & {
    readonly identities: ReturnType<typeof openUsers>;
    readonly remotes: NonNullable<AdminOptions['remotes']>['control'];
    readonly clientTrust: AdminOptions['clientTrust'];
    readonly jobs: JobBoard;
    /** Buckets that serve a directory. */
    readonly served: readonly string[];
  },
): {
  readonly answer: SiteApi;
  readonly routes: () => Hono<AdminEnv>;
  readonly warnings: () => Promise<Problem[]>;
  /** Call it before the S3 port opens, so that a site that returns after a failover takes no write. */
  readonly start: () => Promise<void>;
} {
  const { shutdown, logger } = context;
  const { engine, state, identities, remotes, jobs, served } = gateway;
  const sites = new Sites({
    ...identities,
    ...{ engine, state, remotes, served },
    accounts: identities.credentials,
    checkSetting: (setting) => checkSetting(context, engine, setting),
    otherUses: (remote) => remotes.usesOf(remote, { without: [replicationUses, pairUses] }),
    ownAuthority: async (host) => (await gateway.clientTrust?.(host))?.authority,
  });
  const { exchange } = sites;
  const read = sharedReading(() => pairWarnings(engine), { ...healthReading, keepMs: () => 1000 });
  return {
    answer: (call) => sites.answer(call),
    routes: () => siteRoutes(sites),
    warnings: async () => (await read()) ?? [unread('the state of the paired site')],
    async start() {
      await exchange.round(AbortSignal.timeout(firstRoundMs)).catch((error: unknown) => {
        logger.warn({ err: error }, 'could not ask a paired site before the start');
      });
      jobs.add(exchange.job);
      shutdown.add('exchange with the other site', () => exchange.close());
      exchange.start();
    },
  };
}

/** A setting that this site can't serve would show only after a failover, by refused uploads or lost events. */
function checkSetting(
  { settings }: ProcessContext,
  engine: EngineContext,
  { name: setting, text, owner }: SettingOfBucket,
): void {
  if (setting === 'encryption') {
    const encryption = parseBucketEncryption(text);
    if (encryption.type !== undefined) sseFor(engine, encryption, owner);
  }
  for (const { arn } of setting === 'notification' ? notificationRulesOf(text) : []) {
    const name = destinationOfArn(arn)?.name;
    if (!settings.current.notifications.some((destination) => destination.name === name))
      refuse('InvalidArgument', `Add the destination '${name ?? arn}' for events here too.`);
  }
}
