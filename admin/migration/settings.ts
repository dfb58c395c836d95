/** Turns the settings of a bucket in another store into those of a bucket here. */
import type { Bucket, BucketSetting } from '../../backend/backend.ts';
import { parseBucketEncryption } from '../../backend/content/encryption/bucket_encryption.ts';
import { BackendError } from '../../backend/errors.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { writerOf } from '../../s3/access/ownership.ts';
import { S3Error } from '../../s3/errors.ts';
import type { Call } from '../../s3/exchange.ts';
import type { MigrationSource } from '../../s3/settings/setting.ts';
import { settingsInOrder } from '../../s3/settings/table.ts';
import { rehearsal } from '../apply/rehearsal.ts';
import { overriding, run, type BucketCall } from '../apply/s3_calls.ts';
import { optionalSettings } from './api.ts';
import { carriedPolicy } from './policy.ts';
import type { MigrationPorts } from './ports.ts';
import type { SourceBucket } from './source_bucket.ts';

/** In the order in which they are read and reported. Versioning is first, because object lock needs it. */
const inOrder = settingsInOrder(
  ['versioning', 'object-lock', 'encryption', 'ownership', 'cors', 'website', 'tagging', 'request-payment'],
  ['policy', 'public-access-block', 'acl', 'notification', 'replication', 'logging', 'quota'],
);

interface CarriedSettings {
  /** In the form in which they are stored, with the lifecycle rules. */
  readonly settings: Bucket['settings'];
  /** What is not carried over as it was. */
  readonly notes: readonly string[];
  /** Why the bucket must not move. */
  readonly obstacles: readonly string[];
}

interface CarryOptions extends Pick<MigrationPorts, 'checkEncryption'> {
  /** The administrator's call, whose rights apply. */
  readonly call: Call;
  readonly without: readonly BucketSetting[];
}

/**
 * Reads the settings, and checks them as S3's operations do. Changes nothing.
 * @throws RemoteError if the source has an outage
 */
export async function carrySettings(
  source: SourceBucket,
  { call, without, checkEncryption }: CarryOptions,
): Promise<CarriedSettings> {
  const settings = new Map<BucketSetting, string>();
  const notes: string[] = [];
  const obstacles: string[] = [];
  const attempt = async (
    { setting, protects }: { readonly setting: BucketSetting; readonly protects: boolean },
    read: (from: MigrationSource) => Promise<string | undefined>,
  ): Promise<void> => {
    const note = (text: string): void => void notes.push(`${setting}: ${text}`);
    if (without.includes(setting)) {
      note('left out on request');
      return;
    }
    try {
      const text = await read({
        note,
        translatePolicy: (policy) =>
          carriedPolicy(policy, { product: source.product, bucket: source.name, note }),
        quotaBytes: () => source.quotaBytes(),
      });
      if (text === undefined) return;
      if (setting === 'encryption') checkEncryption(parseBucketEncryption(text));
      settings.set(setting, text);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      if (!protects) {
        note(`not carried over (${error.message})`);
        return;
      }
      const remedy = optionalSettings.some((one) => one === setting)
        ? `; start with -without ${setting}, and set it by hand`
        : '';
      obstacles.push(`${setting}: can't be carried over (${error.message})${remedy}`);
    }
  };

  for (const declared of inOrder) {
    const setting = declared.name;
    if (!('subresource' in declared)) {
      const { migration } = declared;
      if (!('skipped' in migration)) await attempt({ ...migration, setting }, migration.read);
      continue;
    }
    const { subresource, put: operation, migration } = declared;
    if ('skipped' in migration) continue;
    const { protects, adapt = (text: string): string => text } = migration;
    await attempt({ setting, protects }, async (from) => {
      const theirs = await source.document(subresource);
      const body = theirs === undefined ? undefined : adapt(theirs, from);
      if (body === undefined) return undefined;
      const stored = await rehearse(call, { method: 'PUT', bucket: source.name, operation, body, settings });
      return stored?.get(setting);
    });
  }
  return { settings, notes, obstacles };
}

/** Runs an operation on a bucket in memory, and returns that bucket's settings. */
async function rehearse(
  call: Call,
  request: BucketCall & Pick<Bucket, 'settings'>,
): Promise<Bucket['settings'] | undefined> {
  const { backend, region } = call.services;
  const { bucket } = request;
  // Object lock needs versioning. A policy and a public access block could refuse each other, but the source has both.
  const settings = new Map([...request.settings].filter(([name]) => name === 'versioning'));
  const draft = rehearsal(undefined);
  await draft.createBucket({ bucket, owner: writerOf(call.caller), region, settings });
  await run({ ...call, services: { ...call.services, backend: overriding(backend, draft) } }, request);
  return (await draft.find(bucket))?.settings;
}

/** Returns whether an error is one that another attempt would get too. */
export function isRefusal(error: unknown): error is Error {
  if (error instanceof RemoteError) return !error.isTransient;
  const isAnswer = error instanceof S3Error || error instanceof BackendError;
  return isAnswer && !['ServiceUnavailable', 'SlowDown', 'InternalError'].includes(error.code);
}
