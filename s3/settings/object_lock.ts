import type { Bucket } from '../../backend/backend.ts';
import {
  encodeLockConfiguration,
  parseLockConfiguration,
  type DefaultRetention,
} from '../../backend/object_lock_configuration.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { malformedXml, type XmlElement } from '../xml/read.ts';
import { element, parent, root } from '../xml/write.ts';
import { documentSetting } from './operations.ts';
import { noEventHolds } from '../request/unsupported.ts';
import { decodeLifecycle, deletesAllVersions } from '../../backend/lifecycle/rules.ts';
import { unversionedKeysOf } from '../../backend/unversioned_keys.ts';

const units = ['Days', 'Years'] as const;
const longest = { Days: 36_500, Years: 100 } as const;

export const objectLock = documentSetting({
  name: 'object-lock',
  subresource: 'object-lock',
  logName: 'OBJECT_LOCK_CONFIGURATION',
  get: ['GetObjectLockConfiguration', 's3:GetBucketObjectLockConfiguration'],
  put: ['PutObjectLockConfiguration', 's3:PutBucketObjectLockConfiguration'],
  digestRequired: false,
  maxBytes: 64 * 1024,
  read: readLockConfiguration,
  write: lockConfigurationXml,
  absent: 'ObjectLockConfigurationNotFoundError',
  document: {
    root: 'ObjectLockConfiguration',
    elements: {
      ObjectLockEnabled: 'text',
      Rule: {
        DefaultRetention: {
          Mode: 'text',
          Days: 'text',
          Years: 'text',
          DefaultEventHold: { Days: 'text', Years: 'text' },
        },
      },
    },
  },
  apply: { key: 'object_lock' },
  migration: { protects: true },
  export: { leftOut: 'default retention', inUse: /<DefaultRetention>/ },
  pair: { protects: true, rank: 6, stricter: (earlier, later) => later ?? earlier },
});

/**
 * Converts the document with the default retention to the text that is stored in the bucket's settings. Storing this
 * text also enables object lock for the bucket, and object lock can't be disabled again.
 */
function readLockConfiguration(configuration: XmlElement, call: Call): (bucket: Bucket) => string {
  configuration.choice('ObjectLockEnabled', ['Enabled']);
  const defaultRetention = readRule(configuration.all('Rule'));
  const text = encodeLockConfiguration(defaultRetention === undefined ? {} : { defaultRetention });
  return ({ settings }) => {
    if (call.services.dialect().fewerSettings && call.isOwn !== true && !settings.has('object-lock'))
      throw new S3Error(
        'InvalidBucketState',
        "In the dialect minio, only the console and 's3d admin apply' turn on Object Lock for an existing bucket.",
      );
    if (settings.get('versioning') !== 'Enabled') {
      throw new S3Error(
        'InvalidBucketState',
        "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration",
      );
    }
    const dropsVersions =
      unversionedKeysOf({ settings }) !== undefined ||
      decodeLifecycle(settings.get('lifecycle') ?? '[]').some(deletesAllVersions);
    if (dropsVersions && !settings.has('object-lock')) {
      throw new S3Error(
        'InvalidBucketState',
        "Object Lock can't be combined with exclusions from versioning, or with lifecycle rules that delete all versions.",
      );
    }
    return text;
  };
}

function lockConfigurationXml(text: string): string {
  const { defaultRetention } = parseLockConfiguration(text);
  const rule =
    defaultRetention === undefined
      ? ''
      : parent(
          'Rule',
          parent(
            'DefaultRetention',
            element('Mode', defaultRetention.mode),
            element(defaultRetention.unit, defaultRetention.count),
          ),
        );
  return root('ObjectLockConfiguration', element('ObjectLockEnabled', 'Enabled'), rule);
}

function readRule(rules: readonly XmlElement[]): DefaultRetention | undefined {
  if (rules.length > 1) throw new S3Error('MalformedXML');
  const [rule] = rules;
  if (rule === undefined) return undefined;
  const [retention, ...others] = rule.all('DefaultRetention');
  if (retention === undefined || others.length > 0) throw new S3Error('MalformedXML');
  if (retention.names.includes('DefaultEventHold')) throw noEventHolds('DefaultEventHold');
  const mode = retention.choice('Mode', ['GOVERNANCE', 'COMPLIANCE']);
  const [unit, ...otherUnits] = units.filter((name) => retention.text(name) !== undefined);
  if (unit === undefined || otherUnits.length > 0)
    throw malformedXml('DefaultRetention needs either Days or Years');
  const text = retention.requiredText(unit).trim();
  if (!/^-?\d{1,9}$/.test(text)) throw malformedXml(`${unit} must be a whole number`);
  const count = Number(text);
  if (count < 1 || count > longest[unit]) {
    throw new S3Error(
      'InvalidRetentionPeriod',
      `Default retention period must be a positive integer value of at most ${longest[unit]} ${unit.toLowerCase()}`,
    );
  }
  return { mode, unit, count };
}
