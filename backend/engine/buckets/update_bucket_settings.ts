import type { BucketSetting, UpdateBucketSettingsRequest } from '../../backend.ts';
import { RemoteError } from '../../remotes/remote.ts';
import { isPaired, type ReplicationConfiguration } from '../../replication_configuration.ts';
import { changeSettings } from '../bucket_settings.ts';
import { commit } from '../commit.ts';
import { refuse, type EngineContext } from '../context.ts';
import type { HeldRules } from '../migration_source.ts';
import { encodeBucket } from '../rows/bucket_row.ts';
import { bucketUnchanged, readBucket, sourceOf } from '../read_bucket.ts';
import { restartRoutes } from '../versions/replication_queue.ts';
import { areMinioRules, decodeLifecycle, encodeLifecycle } from '../../lifecycle/rules.ts';
import { checkEncryptionFormat } from '../content/blocked_encryption.ts';
import { checkKeySpelling } from '../content/protection.ts';
import { parseBucketEncryption } from '../../content/encryption/bucket_encryption.ts';
import { checkTransitions, resolveAliases } from './check_transitions.ts';
import { versionedByPairAfter } from './pair_versioning.ts';

/** Finds a rule of events for a broker. Gateways before format 9 have no brokers, and would drop its events. */
const brokerArn = /:(?:kafka|amqp|mqtt|redis|postgresql)"/;

interface Request extends UpdateBucketSettingsRequest {
  /** Whether the caller sees, and edits, a migration's held rules as the setting `lifecycle`. */
  readonly withHeldRules?: boolean;
}

/**
 * Sets and deletes settings of a bucket in one batch. Writers that have read the old bucket row fail to commit and must
 * read it again. So every write that is acknowledged after this call used the new settings.
 * @throws BackendError NoSuchBucket, or what `authorize` and `change` throw
 */
export async function updateBucketSettings(context: EngineContext, request: Request): Promise<void> {
  await commit(context, async () => {
    const bucket = await readBucket(context, request);
    const findHeld = async (): Promise<HeldRules | undefined> =>
      sourceOf(context, bucket.row)?.heldRules?.(bucket.row);
    const seen = request.withHeldRules === true ? await findHeld() : undefined;
    const shown = seen === undefined ? bucket.row : { ...bucket.row, settings: seen.settings };
    const changes = Object.entries(request.change(shown)) as [BucketSetting, string | undefined][];
    const texts = new Map(changes);
    const encryption = texts.get('encryption');
    await checkEncryptionFormat(context, encryption);
    if (request.checksKey === true && encryption !== undefined) {
      const byDefault = parseBucketEncryption(encryption);
      if (byDefault.type !== undefined) checkKeySpelling(context, byDefault, bucket.row.owner);
    }
    await checkEventFormat(context, texts.get('notification'));
    if (isPaired(bucket.row) && texts.has('replication') && !texts.has('site')) {
      refuse(
        'InvalidBucketState',
        "The bucket replicates to a paired site, so its rules can't be changed. See 's3d admin site status'.",
      );
    }
    const replication = texts.get('replication');
    await checkReplication(context, replication);
    const sendsDeletions = texts.has('replication')
      ? deletesVersions(replication)
      : bucket.row.sendsDeletions === true;
    if (replication !== undefined)
      await sourceOf(context, bucket.row)?.checkReplication?.(bucket.row, replication);
    const written = decodeLifecycle(texts.get('lifecycle') ?? '[]');
    if (texts.get('unversioned') !== undefined || areMinioRules(written)) await context.requireFormat(10);
    const rules = await resolveAliases(context, written);
    if (rules !== written) texts.set('lifecycle', encodeLifecycle(rules));
    const tiersExist = await checkTransitions(context, rules);
    // A deletion also removes held rules that the caller doesn't see, or the finish would undo it.
    const deletesRules = texts.has('lifecycle') && texts.get('lifecycle') === undefined;
    const held = seen ?? (deletesRules ? await findHeld() : undefined);
    // Rules of the bucket's own hide the held ones, and the finish never replaces them.
    const editsOwn = bucket.row.settings.has('lifecycle') && !deletesRules;
    const ofHeld =
      held !== undefined && texts.has('lifecycle') && !editsOwn ? [held.replace(texts.get('lifecycle'))] : [];
    if (ofHeld.length > 0) texts.set('lifecycle', undefined);
    const { places, operations } = changeSettings(bucket.row, texts);
    const routes = changes.flatMap(([name, text]) =>
      name === 'replication' ? restartRoutes(context, bucket.row, text) : [],
    );
    const isVersionedByPair = versionedByPairAfter(bucket.row, texts);
    const value = encodeBucket({ ...bucket.row, settingPlaces: places, sendsDeletions, isVersionedByPair });
    return {
      conditions: [bucketUnchanged(bucket), ...tiersExist, ...(held === undefined ? [] : [held.unchanged])],
      operations: [
        ...operations,
        ...routes,
        ...ofHeld,
        { type: 'put', table: 'buckets', key: bucket.key, value },
      ],
      // Lifecycle rules delete objects, and a setting such as a policy may be what forbids their deletion.
      freesSpace: changes.every(([name, text]) => name === 'lifecycle' || text === undefined),
      result: undefined,
    };
  });
}

/** Refuses rules whose events a running gateway of an earlier release would drop. */
export async function checkEventFormat(context: EngineContext, setting = ''): Promise<void> {
  if (setting.includes('"isMinio":true')) await context.requireFormat(10);
  else if (brokerArn.test(setting)) await context.requireFormat(9);
}

/** Checks that a new configuration can take effect. The remote isn't called, so that rules can change while it is down. */
async function checkReplication(context: EngineContext, setting: string | undefined): Promise<void> {
  if (setting === undefined) return;
  const { remote, rules } = JSON.parse(setting) as ReplicationConfiguration;
  try {
    for (const { destination } of rules) await context.remotes.bucket({ remote, bucket: destination });
  } catch (error) {
    if (!(error instanceof RemoteError) || error.code !== 'NoSuchRemote') throw error;
    refuse('InvalidArgument', error.message, { ArgumentName: 'Role' });
  }
  await context.requireFormat(deletesVersions(setting) ? 9 : 3);
}

function deletesVersions(setting: string | undefined): boolean {
  if (setting === undefined) return false;
  return (JSON.parse(setting) as ReplicationConfiguration).rules.some((rule) => rule.deleteVersions === true);
}
