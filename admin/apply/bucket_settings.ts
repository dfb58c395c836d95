/** The settings that a declaration can give a bucket, as requests to S3. */
import type { BucketSetting } from '../../backend/backend.ts';
import { quotaOf, quotaText } from '../../backend/quotas/quota.ts';
import { given } from '../../base/given.ts';
import type { Operation } from '../../s3/operation.ts';
import { deleteBucketPolicy, putBucketPolicy } from '../../s3/settings/policy.ts';
import { deleteSetting, putSetting } from '../../s3/settings/operations.ts';
import { putBucketVersioning } from '../../s3/settings/versioning.ts';
import { documentSettings } from '../../s3/settings/table.ts';
import { emptyReply } from '../../s3/http/reply.ts';
import { fromXml, toXml, type DocumentName } from '../../s3/xml/aws_json.ts';
import type { DeclaredBucket } from './declaration.ts';
import { isTable, type Table } from '../../base/text/declaration_problems.ts';
import type { BucketCall } from './s3_calls.ts';

type Request = Omit<BucketCall, 'bucket'>;

export interface Setting {
  readonly key: keyof DeclaredBucket;
  readonly stored: BucketSetting;
  /** Action that a caller needs to see the setting. */
  readonly readAction?: string;
  /** Returns the request that makes the setting, or undefined if the bucket doesn't declare it. */
  readonly put: (bucket: DeclaredBucket, place: string) => Request | undefined;
  /** Absent if the setting can't be removed. */
  readonly remove?: Request | undefined;
  /** Converts the stored text to the form of a declaration. */
  readonly show: (text: string) => unknown;
}

function documentSetting(
  key: Exclude<keyof DeclaredBucket, 'policy' | 'quota'>,
  [stored, name]: readonly [BucketSetting, DocumentName],
  prepare = (value: Table): Table => value,
): Setting {
  const of = documentSettings.find(({ setting }) => setting === stored);
  if (of === undefined) throw new Error(`S3 has no document for ${stored}`);
  const { subresource } = of;
  const put = { method: 'PUT', subresource, operation: putSetting(of) };
  // S3 removes logging and events by an empty document.
  const emptied = typeof of.absent === 'string' ? undefined : { ...put, body: of.absent() };
  return {
    key,
    stored,
    readAction: of.get[1],
    put: ({ [key]: value }, place) => value && { ...put, body: toXml(prepare(value), { name, place }) },
    remove:
      of.delete === undefined
        ? emptied
        : { method: 'DELETE', subresource, operation: deleteSetting(stored, of.delete) },
    show: (text) => fromXml(of.write(text), name),
  };
}

/** Numbers the rules that have no ID. S3 would give them random ones, so that each run would find a difference. */
function withIds(idKey: string): (document: Table) => Table {
  return (document) => {
    let count = 0;
    const numbered = (rule: unknown): unknown => {
      count++;
      return isTable(rule) && (rule[idKey] ?? '') === '' ? { ...rule, [idKey]: `declared-${count}` } : rule;
    };
    return Object.fromEntries(
      Object.entries(document).map(([key, rules]) => [
        key,
        Array.isArray(rules) ? rules.map(numbered) : rules,
      ]),
    );
  };
}

/** Quotas are the operator's matter, so S3 has no operation and no action for them. */
function quotaRequest(quota: string | undefined): Request {
  const operation: Operation = {
    name: 'PutBucketQuota',
    async handle({ bucket, services }) {
      await services.backend.updateBucketSettings({
        bucket,
        authorize: () => undefined,
        change: () => ({ quota }),
      });
      return emptyReply(200);
    },
  };
  return { method: 'PUT', subresource: 'quota', operation };
}

/** In the order in which they are made: object lock needs versioning, and a policy may forbid further changes. */
export const settings: readonly Setting[] = [
  documentSetting('ownership', ['ownership', 'OwnershipControls']),
  documentSetting('public_access_block', ['public-access-block', 'PublicAccessBlockConfiguration']),
  {
    key: 'versioning',
    stored: 'versioning',
    readAction: 's3:GetBucketVersioning',
    put: ({ object_lock: lock, versioning = lock && { Status: 'Enabled' } }, place) =>
      versioning && {
        method: 'PUT',
        subresource: 'versioning',
        operation: putBucketVersioning,
        body: toXml(versioning, { name: 'VersioningConfiguration', place }),
      },
    show: (text) => text,
  },
  documentSetting('object_lock', ['object-lock', 'ObjectLockConfiguration']),
  documentSetting('encryption', ['encryption', 'ServerSideEncryptionConfiguration']),
  documentSetting('replication', ['replication', 'ReplicationConfiguration'], withIds('ID')),
  documentSetting('lifecycle', ['lifecycle', 'LifecycleConfiguration'], withIds('ID')),
  documentSetting('cors', ['cors', 'CORSConfiguration']),
  documentSetting('events', ['notification', 'NotificationConfiguration'], withIds('Id')),
  documentSetting('website', ['website', 'WebsiteConfiguration']),
  {
    ...documentSetting('tags', ['tagging', 'Tagging'], (tags) => ({
      TagSet: Object.entries(tags).map(([Key, Value]) => ({ Key, Value })),
    })),
    show: (text) => Object.fromEntries(JSON.parse(text) as [string, string][]),
  },
  {
    key: 'quota',
    stored: 'quota',
    put: ({ quota }) =>
      quota && quotaRequest(quotaText(given({ maxBytes: quota.max_bytes, maxObjects: quota.max_objects }))),
    remove: quotaRequest(undefined),
    show: (text) => ({ max_bytes: quotaOf(text).maxBytes, max_objects: quotaOf(text).maxObjects }),
  },
  {
    key: 'policy',
    stored: 'policy',
    readAction: 's3:GetBucketPolicy',
    put: ({ policy: body }) =>
      body === undefined
        ? undefined
        : { method: 'PUT', subresource: 'policy', operation: putBucketPolicy, body },
    remove: { method: 'DELETE', subresource: 'policy', operation: deleteBucketPolicy },
    show: (text) => JSON.parse(text) as unknown,
  },
  // The target must exist, and its policy must accept the logs.
  documentSetting('logging', ['logging', 'BucketLoggingStatus']),
];
