/** Listings, and requests for buckets and their settings. */
import type { Draft, Fields, World } from '../step.ts';
import {
  anyBucket,
  anyPlace,
  cannedAcls,
  odd,
  oneOf,
  some,
  tagDocument,
  withMd5,
  xml,
  type Operations,
} from './draw.ts';
import { drawBucketPolicy } from './policies.ts';

function listing(
  query: Fields,
  { marker, limit = 'max-keys' }: { marker: string; limit?: string },
): (world: World) => Draft {
  return (world) => {
    const { bucket, key } = anyPlace(world);
    const prefix = ['', 'public/', 'pub', key, key.slice(0, key.lastIndexOf('/') + 1), odd, '/', 'none/'];
    return {
      method: 'GET',
      bucket,
      query: {
        ...query,
        ...some(world, 0.5, { prefix, delimiter: ['/', odd, '', '.'] }),
        ...some(world, 0.25, {
          [limit]: ['1', '2', '100', odd, '0', '5000', '-1', 'x'],
          'encoding-type': ['url', odd, 'hex'],
        }),
        ...some(world, world.subject === 'access' ? 0 : 0.1, { [marker]: world.keys }),
      },
    };
  };
}

export const listingOperations: Operations = {
  ListObjects: [3, listing({}, { marker: 'marker' })],
  ListObjectsV2: [4, listing({ 'list-type': '2' }, { marker: 'start-after' })],
  ListObjectVersions: [3, listing({ versions: '' }, { marker: 'key-marker' })],
  ListMultipartUploads: [1, listing({ uploads: '' }, { marker: 'key-marker', limit: 'max-uploads' })],
  ListBuckets: [1, () => ({ method: 'GET' })],
  HeadBucket: [1, (world) => ({ method: 'HEAD', bucket: anyBucket(world) })],
};

export function versioning(status: string, more = ''): string {
  return xml('VersioningConfiguration', xml('Status', status), more);
}

const exclusions = [
  '',
  '',
  xml('ExcludeFolders', 'true'),
  ...['public/', '*/a'].map((prefix) => xml('ExcludedPrefixes', xml('Prefix', prefix))),
];

interface Setting {
  readonly document?: (world: World, bucket: string) => string;
  readonly isDeletable?: true;
}

/** The settings by their sub-resource. */
const settings: Readonly<Record<string, Setting>> = {
  location: {},
  policyStatus: {},
  acl: {},
  replication: { isDeletable: true },
  policy: { isDeletable: true, document: drawBucketPolicy },
  tagging: { isDeletable: true, document: tagDocument },
  versioning: {
    document: (world) =>
      versioning(oneOf(world, ['Enabled', 'Suspended', odd, 'Off']), oneOf(world, exclusions)),
  },
  'object-lock': {
    document: (world) => {
      const rule = xml(
        'Rule',
        xml('DefaultRetention', xml('Mode', 'GOVERNANCE'), xml('Days', oneOf(world, ['1', odd, '0']))),
      );
      return xml('ObjectLockConfiguration', xml('ObjectLockEnabled', 'Enabled'), oneOf(world, ['', rule]));
    },
  },
  lifecycle: {
    isDeletable: true,
    document: (world) => {
      const days = oneOf(world, ['30', odd, '0']);
      const action = oneOf(world, [
        xml('Expiration', xml('Days', days)),
        xml('NoncurrentVersionExpiration', xml('NoncurrentDays', days)),
        xml('NoncurrentVersionExpiration', xml('NewerNoncurrentVersions', oneOf(world, ['200', odd, '0']))),
        xml(
          'Expiration',
          xml('Days', days),
          xml('ExpiredObjectAllVersions', oneOf(world, ['true', 'false'])),
        ),
        xml('DelMarkerExpiration', xml('Days', days)),
        odd,
        xml('AbortIncompleteMultipartUpload', xml('DaysAfterInitiation', days)),
      ]);
      const filter = xml('Filter', xml('Prefix', oneOf(world, ['', 'public/'])));
      return xml(
        'LifecycleConfiguration',
        xml('Rule', xml('ID', 'rule'), xml('Status', 'Enabled'), oneOf(world, [filter, odd, '']), action),
      );
    },
  },
  encryption: {
    isDeletable: true,
    document: () =>
      xml(
        'ServerSideEncryptionConfiguration',
        xml('Rule', xml('ApplyServerSideEncryptionByDefault', xml('SSEAlgorithm', 'AES256'))),
      ),
  },
  notification: { document: () => xml('NotificationConfiguration') },
  cors: {
    isDeletable: true,
    document: () =>
      xml('CORSConfiguration', xml('CORSRule', xml('AllowedOrigin', '*'), xml('AllowedMethod', 'GET'))),
  },
  website: {
    isDeletable: true,
    document: () => xml('WebsiteConfiguration', xml('IndexDocument', xml('Suffix', 'a.txt'))),
  },
  logging: { document: () => xml('BucketLoggingStatus') },
  accelerate: { document: () => xml('AccelerateConfiguration', xml('Status', 'Suspended')) },
  requestPayment: { document: () => xml('RequestPaymentConfiguration', xml('Payer', 'BucketOwner')) },
  publicAccessBlock: {
    isDeletable: true,
    document: () => xml('PublicAccessBlockConfiguration', xml('IgnorePublicAcls', 'true')),
  },
  ownershipControls: {
    isDeletable: true,
    document: () => xml('OwnershipControls', xml('Rule', xml('ObjectOwnership', 'ObjectWriter'))),
  },
};

function operationsOf([name, { document, isDeletable }]: [string, Setting]): [string, Operations[string]][] {
  const weight = ['policy', 'versioning', 'tagging', 'lifecycle', 'object-lock'].includes(name) ? 3 : 1;
  const title = name.replace(/(?:^|-)(.)/g, (_, letter: string) => letter.toUpperCase());
  const verbs = ['Get', ...(document ? ['Put'] : []), ...(isDeletable ? ['Delete'] : [])];
  return verbs.map((verb) => {
    const draw = (world: World): Draft => {
      const bucket = anyBucket(world);
      return {
        method: verb.toUpperCase(),
        bucket,
        query: { [name]: '' },
        ...(verb === 'Put' && document && withMd5(document(world, bucket))),
      };
    };
    return [`${verb}Bucket${title}`, [verb === 'Delete' ? 1 : weight, draw]];
  });
}

export const bucketOperations: Operations = {
  ...Object.fromEntries(Object.entries(settings).flatMap(operationsOf)),
  PutBucketAcl: [
    2,
    (world) => ({
      method: 'PUT',
      bucket: anyBucket(world),
      query: { acl: '' },
      headers: some(world, 1, { 'x-amz-acl': cannedAcls }),
    }),
  ],
  CreateBucket: [
    4,
    (world) => ({
      method: 'PUT',
      bucket:
        world.name +
        oneOf(world, ['a', 'new', 'new', 'new.dot', odd, 'Upper', 'a_b', 'a..b', 'a.-b', '', 'x'.repeat(63)]),
      headers: some(world, 0.25, {
        'x-amz-acl': cannedAcls,
        'x-amz-bucket-object-lock-enabled': ['true', 'false', odd, 'yes'],
      }),
      body: oneOf(world, ['', odd, xml('CreateBucketConfiguration', xml('LocationConstraint', 'eu-west-1'))]),
    }),
  ],
  DeleteBucket: [
    2,
    (world) => ({
      method: 'DELETE',
      bucket: anyBucket(world),
      headers: some(world, 0.05, { 'x-minio-force-delete': ['true'] }),
    }),
  ],
};
