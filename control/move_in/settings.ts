/** Turns the settings of a bucket in another store into those of a bucket here. */
import type { Bucket, BucketSetting, Owner } from '../../backend/backend.ts';
import { parseBucketEncryption } from '../../backend/content/encryption/bucket_encryption.ts';
import { BackendError } from '../../backend/errors.ts';
import { disksRemote, RemoteError } from '../../backend/remotes/remote.ts';
import { writerOf } from '../../s3/access/ownership.ts';
import { S3Error } from '../../s3/errors.ts';
import type { Call } from '../../s3/exchange.ts';
import { configurationLists } from '../../s3/operations/buckets/unsupported_settings.ts';
import type { MigrationSource } from '../../s3/settings/setting.ts';
import { settingsInOrder } from '../../s3/settings/table.ts';
import { rehearsal } from '../apply/rehearsal.ts';
import { overriding, run, type BucketCall } from '../apply/s3_calls.ts';
import { optionalSettings } from './shapes.ts';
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
  /** The account that gets the bucket. */
  readonly owner: Owner;
  readonly without: readonly BucketSetting[];
  readonly remote?: string;
}

/**
 * Reads the settings, and checks them as S3's operations do. Changes nothing.
 * @throws RemoteError if the source has an outage
 */
export async function carrySettings(
  source: SourceBucket,
  { call, without, owner, checkEncryption, remote }: CarryOptions,
): Promise<CarriedSettings> {
  const settings = new Map<BucketSetting, string>();
  const notes: string[] = [];
  const obstacles: string[] = [];
  const attempt = async (
    { setting, protects }: { readonly setting: BucketSetting; readonly protects: boolean },
    read: (from: MigrationSource) => Promise<string | undefined>,
    problemOf: MigrationSource['problemOf'] = () => Promise.resolve(undefined),
  ): Promise<void> => {
    const note = (text: string): void => void notes.push(`${setting}: ${text}`);
    if (without.includes(setting)) {
      note('left out on request');
      return;
    }
    try {
      const text = await read({
        note,
        problemOf,
        translatePolicy: (policy) =>
          carriedPolicy(policy, {
            product: source.product,
            bucket: source.name,
            note,
            problemOf,
            dialect: call.services.dialect(),
          }),
        quotaBytes: () => source.quotaBytes(),
      });
      if (text === undefined) return;
      const encryption = setting === 'encryption' ? parseBucketEncryption(text) : undefined;
      if (encryption?.type !== undefined) checkEncryption(encryption, owner);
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
    const { subresource, put: operation, header, companion, migration } = declared;
    if ('skipped' in migration) continue;
    const { protects, adapt = (text: string): string => text } = migration;
    const put = (body: string, headers: Record<string, string> = {}): ReturnType<typeof rehearse> =>
      rehearse(call, { method: 'PUT', bucket: source.name, operation, body, headers, settings });
    const read = async (from: MigrationSource): Promise<string | undefined> => {
      const theirs = await source.document(subresource);
      if (remote === disksRemote && migration.fromDisks !== undefined)
        return theirs && migration.fromDisks(theirs.text);
      const body = theirs === undefined ? undefined : await adapt(theirs.text, from);
      const value = header && theirs?.headers[header.name];
      const isSet = header !== undefined && value !== undefined && value !== header.fallback;
      const headers = isSet ? { [header.name]: value } : {};
      const stored = body === undefined ? undefined : await put(body, headers);
      for (const [name, text] of stored ?? []) if (name === companion) settings.set(name, text);
      return stored?.get(setting);
    };
    await attempt({ setting, protects }, read, (body) => put(body).then(() => undefined, describeProblem));
  }
  return { settings, notes: [...notes, ...(await notesOnOthers(source))], obstacles };
}

/** Returns why a document was refused. An error that isn't about the document is thrown. */
function describeProblem(error: unknown): string {
  if (!isRefusal(error) || ('code' in error && error.code === 'AccessDenied')) throw error;
  // S3's words blame the author of the XML, but the source's document is right in its own dialect.
  const { message: malformed } = new S3Error('MalformedXML');
  if (error.message === malformed) return "s3d doesn't support its form";
  return error.message.replace(`${malformed}: `, '').replace(/^\w+ has no element/, 's3d has no');
}

/** Names the settings that s3d doesn't have, or can't ask for. */
async function notesOnOthers(source: SourceBucket): Promise<string[]> {
  const notes: string[] = [];
  if (source.product === 's3d')
    notes.push("quota: can't be read from an s3d; if the bucket has one, set it with s3d admin bucket quota");
  for (const name of ['accelerate', ...configurationLists.map(({ subresource }) => subresource)]) {
    try {
      if (/<Id>|<Status>Enabled</.test((await source.document(name))?.text ?? ''))
        notes.push(`${name}: not carried over, because s3d has no such setting`);
    } catch (error) {
      if (!(error instanceof RemoteError)) throw error;
      // Some stores answer 400 to what they don't know. No failure here is worth stopping the move.
      if (error.status !== 400)
        notes.push(`${name}: could not be read, and is not carried over (${error.code})`);
    }
  }
  return notes;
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
