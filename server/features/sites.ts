import type { Suggestion } from '../../admin/cluster/api.ts';
import { unread } from '../../admin/cluster/verdict.ts';
import type { SettingOfBucket } from '../../control/sites/buckets.ts';
import { siteRoutes } from '../../admin/sites/routes.ts';
import { expiryNotes } from '../../control/sites/old_versions.ts';
import { Sites } from '../../control/sites/sites.ts';
import { pairReadiness, pairWarnings } from '../../control/sites/status.ts';
import { parseBucketEncryption } from '../../backend/content/encryption/bucket_encryption.ts';
import { pairUses } from '../../backend/engine/paired_buckets.ts';
import { sseFor } from '../../backend/engine/content/protection.ts';
import { refuse, type EngineContext } from '../../backend/engine/context.ts';
import { destinationOfArn, notificationRulesOf } from '../../backend/notifications/configuration.ts';
import { replicationUses } from '../../backend/replication/routes.ts';
import { healthReading, type Feature, type WriteReadiness } from './feature.ts';
import { sharedReading } from '../metrics/reading.ts';
import type { ProcessContext } from '../process/context.ts';
import { remoteControl } from './remotes.ts';
import { servedBuckets } from '../config/roles.ts';

/** A start waits this long for the other site's fence and revocations. */
const firstRoundMs = 15_000;

/** Pairs this store with a second site. */
export const sites: Feature<undefined, Sites> = {
  open: (gateway) => {
    const { context, engine, state, identities } = gateway;
    const remotes = remoteControl(gateway);
    return new Sites({
      ...identities,
      ...{ engine, state, remotes },
      served: servedBuckets(context.config),
      accounts: identities.credentials,
      checkSetting: (setting) => checkSetting(context, engine, setting),
      otherUses: (remote) => remotes.usesOf(remote, { without: [replicationUses, pairUses] }),
      ownAuthority: async (host) => (await gateway.clientTrust?.(host))?.authority,
    });
  },
  warnings: ({ engine }) => {
    const read = sharedReading(() => pairWarnings(engine), { ...healthReading, keepMs: () => 1000 });
    return async () => (await read()) ?? [unread('the state of the paired site')];
  },
  writeReadiness: ({ engine }) => {
    const read = sharedReading(() => pairReadiness(engine), { waitMs: healthReading.waitMs });
    // One slow read of the metadata must not take a gateway out of its load balancer.
    let last: WriteReadiness = { obstacles: [], diversions: [unread('the state of the paired site')] };
    return async () => (last = (await read()) ?? last);
  },
  suggestions: ({ part }) => {
    let known: readonly Suggestion[] = [];
    const read = sharedReading(async () => (known = await expiryNotes(part.own)), {
      keepMs: () => 1000,
      waitMs: 1000,
    });
    // The last result holds during a long search. Other checks tell if the metadata can't be read.
    return () => read().then(() => known);
  },
  // The first round comes before the S3 port opens, so that a site that returns after a failover takes no write.
  prepare: async (_admin, { context, jobs, part: { exchange } }) => {
    await exchange.round(AbortSignal.timeout(firstRoundMs)).catch((error: unknown) => {
      context.logger.warn({ err: error }, 'could not ask a paired site before the start');
    });
    jobs.add(exchange.job);
    context.shutdown.add('exchange with the other site', () => exchange.close());
    exchange.start();
    return [];
  },
  routes: (_admin, { part }) => siteRoutes(part),
  mounts: (_admin, { part }) => ({ siteApi: (call) => part.answer(call) }),
};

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
