/** Turns the settings of a bucket in another store into those of a bucket here. */
import type { Bucket, BucketSetting } from '../../backend/backend.ts';
import { parseBucketEncryption } from '../../backend/content/encryption/bucket_encryption.ts';
import { BackendError } from '../../backend/errors.ts';
import { quotaText } from '../../backend/quotas/quota.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { writerOf } from '../../s3/access/ownership.ts';
import { S3Error } from '../../s3/errors.ts';
import type { Call } from '../../s3/exchange.ts';
import type { Operation } from '../../s3/operation.ts';
import { putBucketPolicy } from '../../s3/settings/policy.ts';
import { putSetting } from '../../s3/settings/operations.ts';
import { putBucketVersioning } from '../../s3/settings/versioning.ts';
import { documentSettings } from '../../s3/settings/table.ts';
import { readXml } from '../../s3/xml/read.ts';
import { element, root } from '../../s3/xml/write.ts';
import { fromXml, toXml } from '../../s3/xml/aws_json.ts';
import type { Table } from '../../base/text/declaration_problems.ts';
import { rehearsal } from '../apply/rehearsal.ts';
import { overriding, run, type BucketCall } from '../apply/s3_calls.ts';
import { optionalSettings } from './api.ts';
import { carriedPolicy } from './policy.ts';
import type { MigrationPorts } from './ports.ts';
import type { SourceBucket } from './source_bucket.ts';

interface Carrier {
  readonly setting: BucketSetting;
  readonly subresource: string;
  /** Absent if the setting is only reported. */
  readonly operation?: Operation;
  /** Whether the setting protects data, so that the bucket doesn't move without it. */
  readonly protects?: boolean;
  /** Returns the document for this store, or undefined if there is nothing to set. Default: the same document. */
  readonly adapt?: (text: string, note: (text: string) => void, source: SourceBucket) => string | undefined;
}

function carried(setting: BucketSetting): Carrier {
  const document = documentSettings.find((one) => one.setting === setting);
  if (document === undefined) throw new Error(`S3 has no document for ${setting}`);
  return { setting, subresource: document.subresource, operation: putSetting(document) };
}

/** Returns the carrier of a setting that names destinations of the other store. */
function reported(setting: BucketSetting, rootName: string): Carrier {
  return {
    setting,
    subresource: setting,
    adapt(text, note) {
      if (readXml(Buffer.from(text), rootName).names.length > 0)
        note('not carried over, because it names destinations of the source; set it again here');
      return undefined;
    },
  };
}

/** Transitions name the source's tiers and classes. Rules that do nothing else are left out. */
function withoutTransitions(text: string, note: (text: string) => void): string | undefined {
  const name = 'LifecycleConfiguration';
  const { Rules: theirs = [] } = fromXml(text, name) as { Rules?: Table[] };
  if (theirs.every((rule) => (rule['Transitions'] ?? rule['NoncurrentVersionTransitions']) === undefined))
    return text;
  note("transitions are not carried over, because they name the source's storage classes");
  const actions = ['Expiration', 'NoncurrentVersionExpiration', 'AbortIncompleteMultipartUpload'];
  const Rules = theirs
    .filter((rule) => actions.some((action) => action in rule))
    .map(({ Transitions: _current, NoncurrentVersionTransitions: _noncurrent, ...rule }) => rule);
  return Rules.length === 0 ? undefined : toXml({ Rules }, { name, place: 'lifecycle' });
}

const carriers: readonly Carrier[] = [
  {
    setting: 'versioning',
    subresource: 'versioning',
    operation: putBucketVersioning,
    protects: true,
    adapt(text, note) {
      const document = readXml(Buffer.from(text), 'VersioningConfiguration');
      if (document.text('MfaDelete') === 'Enabled') note('MFA delete is not carried over');
      if (document.names.some((name) => name.startsWith('Exclude')))
        note('the excluded prefixes and folders get versions here');
      const status = document.text('Status') ?? '';
      return status === '' ? undefined : root('VersioningConfiguration', element('Status', status));
    },
  },
  { ...carried('object-lock'), protects: true },
  { ...carried('encryption'), protects: true },
  // SeaweedFS answers with an empty rule for a bucket that has none.
  { ...carried('ownership'), adapt: (text) => (text.includes('<ObjectOwnership><') ? undefined : text) },
  ...(['cors', 'website', 'tagging', 'request-payment'] as const).map(carried),
  { ...carried('lifecycle'), adapt: withoutTransitions },
  {
    setting: 'policy',
    subresource: 'policy',
    operation: putBucketPolicy,
    protects: true,
    adapt: (text, note, { product, name }) => carriedPolicy(text, { product, bucket: name, note }),
  },
  { ...carried('public-access-block'), protects: true },
  {
    setting: 'acl',
    subresource: 'acl',
    adapt(text, note) {
      const document = readXml(Buffer.from(text), 'AccessControlPolicy');
      const owner = document.all('Owner')[0]?.text('ID');
      for (const grant of document.all('AccessControlList').flatMap((list) => list.all('Grant'))) {
        const [grantee] = grant.all('Grantee');
        const name = grantee?.text('URI') ?? grantee?.text('EmailAddress') ?? grantee?.text('ID') ?? '';
        if (name !== '' && name !== owner)
          note(`${grant.requiredText('Permission')} for ${name} is not carried over; grant it by a policy`);
      }
      return undefined;
    },
  },
  reported('notification', 'NotificationConfiguration'),
  reported('replication', 'ReplicationConfiguration'),
  reported('logging', 'BucketLoggingStatus'),
];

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
    { setting, protects = false }: Pick<Carrier, 'setting' | 'protects'>,
    carry: (note: (text: string) => void) => Promise<void>,
  ): Promise<void> => {
    const note = (text: string): void => void notes.push(`${setting}: ${text}`);
    if (without.includes(setting)) {
      note('left out on request');
      return;
    }
    try {
      await carry(note);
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

  for (const carrier of carriers) {
    const { setting, subresource, operation, adapt = (text: string): string => text } = carrier;
    await attempt(carrier, async (note) => {
      const theirs = await source.document(subresource);
      const body = theirs === undefined ? undefined : adapt(theirs, note, source);
      if (body === undefined || operation === undefined) return;
      const stored = await rehearse(call, { method: 'PUT', bucket: source.name, operation, body, settings });
      const text = stored?.get(setting);
      if (text === undefined) return;
      if (setting === 'encryption') checkEncryption(parseBucketEncryption(text));
      settings.set(setting, text);
    });
  }
  await attempt({ setting: 'quota' }, async () => {
    const maxBytes = await source.quotaBytes();
    const text = maxBytes === undefined ? undefined : quotaText({ maxBytes });
    if (text !== undefined) settings.set('quota', text);
  });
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
