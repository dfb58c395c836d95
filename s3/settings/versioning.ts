import {
  DELETIONS_HEADER,
  NOTICES_HEADER,
  PROBE_HEADER,
  probeAnswer,
} from '../../backend/replication/protocol.ts';
import { S3Error } from '../errors.ts';
import { emptyReply, xmlReply } from '../http/reply.ts';
import { describedVersion } from '../replication/describe_version.ts';
import { readXmlBody } from '../request/xml_body.ts';
import { fromXml, toXml } from '../xml/aws_json.ts';
import { readDocument, type XmlDocument } from '../xml/documents.ts';
import { readXml } from '../xml/read.ts';
import { element, root } from '../xml/write.ts';
import { bucketRequest } from '../request/bucket_request.ts';
import { isTable } from '../../base/text/declaration_problems.ts';
import type { LocalSetting, ServedSetting, SettingOperation } from './setting.ts';
import { exclusionsXml, readExclusions } from './unversioned.ts';
import { TAKES_CIPHERTEXT_HEADER } from '../../backend/replication/ciphertext_protocol.ts';

const document: XmlDocument = {
  root: 'VersioningConfiguration',
  elements: {
    Status: 'text',
    MfaDelete: 'text',
    'ExcludedPrefixes*': { Prefix: 'text' },
    ExcludeFolders: 'text',
  },
};
const maxXmlBytes = 64 * 1024;
const statuses: readonly string[] = ['Enabled', 'Suspended'];
const mfaStatuses: readonly string[] = ['Enabled', 'Disabled'];

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketVersioning.html */
const getBucketVersioning: SettingOperation = {
  name: 'GetBucketVersioning',
  action: 's3:GetBucketVersioning',
  async handle(call) {
    const described = await describedVersion(call);
    if (described !== undefined) return described;
    const request = bucketRequest(call, getBucketVersioning.action);
    const headers: Record<string, string> = {};
    const { settings } = await call.services.backend.headBucket({
      ...request,
      authorize: (bucket) => {
        request.authorize(bucket);
        if (!call.headers.has(PROBE_HEADER)) return;
        headers[PROBE_HEADER] = probeAnswer(bucket);
        headers[DELETIONS_HEADER] = '1';
        headers[TAKES_CIPHERTEXT_HEADER] = '1';
      },
    });
    if (PROBE_HEADER in headers && (await call.services.backend.takesNotices?.()) === true)
      headers[NOTICES_HEADER] = '1';
    const more = element('MfaDelete', settings.get('no-mfa-delete')) + exclusionsXml({ settings });
    return xmlReply(versioningXml(settings.get('versioning'), more), { headers });
  },
};

/**
 * Enables or suspends versioning. MFA delete isn't supported, and a request for it is refused instead of ignored.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketVersioning.html
 */
const putBucketVersioning: SettingOperation = {
  name: 'PutBucketVersioning',
  action: 's3:PutBucketVersioning',
  async handle(call) {
    const bytes = await readXmlBody(call, { maxBytes: maxXmlBytes });
    const configuration = readDocument(bytes, document);
    const mfaDelete = configuration.names.includes('MfaDelete')
      ? configuration.choice('MfaDelete', mfaStatuses)
      : undefined;
    if (mfaDelete === 'Enabled') {
      throw new S3Error('NotImplemented', 'Deletion by a second factor is not implemented.', {
        Element: 'MfaDelete',
      });
    }
    if (!configuration.names.includes('Status')) throw new S3Error('IllegalVersioningConfigurationException');
    const status = configuration.choice('Status', statuses);
    await call.services.backend.updateBucketSettings({
      ...bucketRequest(call, putBucketVersioning.action),
      change: (bucket) => {
        const { settings } = bucket;
        const unversioned = readExclusions(configuration, { call, bucket });
        if (status === 'Suspended' && settings.has('object-lock')) {
          throw new S3Error(
            'InvalidBucketState',
            'An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.',
          );
        }
        if (status === 'Suspended' && settings.has('replication')) {
          throw new S3Error(
            'InvalidBucketState',
            'A replication configuration is present on this bucket, so the versioning state cannot be changed. Delete it first.',
          );
        }
        return {
          versioning: status,
          unversioned,
          ...(mfaDelete !== undefined && { 'no-mfa-delete': mfaDelete }),
        };
      },
    });
    return emptyReply(200);
  },
};

export const versioning: ServedSetting = {
  name: 'versioning',
  subresource: 'versioning',
  document,
  companion: 'unversioned',
  get: getBucketVersioning,
  put: putBucketVersioning,
  apply: {
    key: 'versioning',
    // A declared object lock implies versioning.
    put: ({ object_lock: lock, versioning: value = lock && { Status: 'Enabled' } }, place) =>
      isTable(value)
        ? { method: 'PUT', operation: putBucketVersioning, body: toXml(value, { document, place }) }
        : undefined,
    show(text, bucket) {
      const exclusions = bucket === undefined ? '' : exclusionsXml(bucket);
      return exclusions === '' ? text : fromXml(versioningXml(text, exclusions), document);
    },
  },
  migration: {
    protects: true,
    async adapt(text, { note, problemOf }) {
      const theirs = readXml(Buffer.from(text), document.root);
      if (theirs.text('MfaDelete') === 'Enabled') note('MFA delete is not carried over');
      const status = theirs.text('Status') ?? '';
      if (theirs.names.some((name) => name.startsWith('Exclude'))) {
        const whole = root(document.root, theirs.contentXml('MfaDelete'));
        if ((await problemOf(whole)) === undefined) return whole;
        note('the excluded prefixes and folders get versions here');
      }
      return status === '' ? undefined : versioningXml(status);
    },
  },
  export: { leftOut: 'suspension of versioning', inUse: /Suspended|<Exclude/ },
  pair: { skipped: 'The pair turns it on at each site.' },
};

const withoutEffect = { skipped: 'MFA delete is off with or without it.' };

/**
 * Records that a client has sent `MfaDelete` as `Disabled`, which S3 returns only then. It can't be part of `versioning`,
 * whose text earlier releases compare as a whole.
 */
export const noMfaDelete: LocalSetting = {
  name: 'no-mfa-delete',
  apply: withoutEffect,
  migration: withoutEffect,
  export: withoutEffect,
  pair: { protects: false },
};

function versioningXml(status: string | undefined, more = ''): string {
  return root(document.root, element('Status', status), more);
}
