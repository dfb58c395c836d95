import { createHash } from 'node:crypto';
import { beforeEach, describe, expect, it } from 'vitest';
import { type Harness, openHarness, textOf } from '../testing/harness.ts';
import { servedSettings } from './table.ts';

const e = (name: string, ...content: (string | number | boolean)[]) =>
  `<${name}>${content.join('')}</${name}>`;
const tag = e('Tag', e('Key', 'a'), e('Value', 'b'));
const logging = (...more: string[]) =>
  e('BucketLoggingStatus', e('LoggingEnabled', e('TargetBucket', 'bkt'), e('TargetPrefix', 'l/'), ...more));
const website = (...more: string[]) =>
  e(
    'WebsiteConfiguration',
    e('IndexDocument', e('Suffix', 'i')),
    e('RoutingRules', e('RoutingRule', e('Redirect', e('HostName', 'h'), ...more))),
  );
const lifecycle = (filter: string) =>
  e(
    'LifecycleConfiguration',
    e('Rule', e('ID', 'r'), filter, e('Status', 'Enabled'), e('Expiration', e('Days', 1))),
  );

const encryption = (...parts: string[]) => e('ServerSideEncryptionConfiguration', e('Rule', ...parts));
const byDefault = (name: string) =>
  e('ApplyServerSideEncryptionByDefault', e('SSEAlgorithm', name)) + e('BucketKeyEnabled', true);
const blocked = (...types: string[]) =>
  e('BlockedEncryptionTypes', ...types.map((type) => e('EncryptionType', type)));
const filterRule = (name: string, value: string) => e('FilterRule', e('Name', name), e('Value', value));

const documents: Record<string, string[]> = {
  cors: [e('CORSConfiguration', e('CORSRule', e('AllowedMethod', 'GET'), e('AllowedOrigin', '*')))],
  encryption: [
    encryption(byDefault('AES256')),
    encryption(byDefault('aws:kms')),
    encryption(byDefault('aws:kms'), blocked('SSE-C')),
    encryption(byDefault('AES256'), blocked('NONE')),
  ],
  lifecycle: [
    e('Prefix'),
    e('Filter'),
    e('Filter', e('Prefix')),
    e('Filter', tag),
    e('Filter', e('And', tag)),
    e('Filter', e('And', e('Prefix'), e('ObjectSizeGreaterThan', 0), e('ObjectSizeLessThan', 9))),
    e('Filter', e('And', e('Prefix', 'p'), tag)),
  ].map(lifecycle),
  logging: [
    logging(),
    logging(e('TargetObjectKeyFormat', e('SimplePrefix'))),
    logging(e('TargetObjectKeyFormat', e('PartitionedPrefix', e('PartitionDateSource', 'EventTime')))),
  ],
  notification: [
    e(
      'NotificationConfiguration',
      e(
        'QueueConfiguration',
        e('Id', 'n'),
        e('Queue', 'arn:s3d:sqs::hook:webhook'),
        e('Event', 's3:ObjectCreated:*'),
        e('Filter', e('S3Key', filterRule('Suffix', ''), filterRule('prefix', 'in/'))),
      ),
    ),
  ],
  'object-lock': [
    e(
      'ObjectLockConfiguration',
      e('ObjectLockEnabled', 'Enabled'),
      e('Rule', e('DefaultRetention', e('Mode', 'GOVERNANCE'), e('Years', 1))),
    ),
  ],
  ownershipControls: [e('OwnershipControls', e('Rule', e('ObjectOwnership', 'BucketOwnerPreferred')))],
  publicAccessBlock: [
    e(
      'PublicAccessBlockConfiguration',
      e('BlockPublicAcls', true),
      e('IgnorePublicAcls', false),
      e('BlockPublicPolicy', true),
      e('RestrictPublicBuckets', false),
    ),
  ],
  requestPayment: [e('RequestPaymentConfiguration', e('Payer', 'BucketOwner'))],
  tagging: [e('Tagging', e('TagSet', tag))],
  versioning: ['', e('MfaDelete', 'Disabled')].map((more) =>
    e('VersioningConfiguration', e('Status', 'Enabled'), more),
  ),
  website: [
    e('WebsiteConfiguration', e('RedirectAllRequestsTo', e('HostName', 'h'))),
    website(e('ReplaceKeyPrefixWith')),
    website(),
    website(e('HttpRedirectCode', 301)),
  ],
};

let s3: Harness;
beforeEach(async () => {
  s3 = await openHarness({ notifications: new Map([['hook', 'webhook']]) });
  const headers = { 'x-amz-bucket-object-lock-enabled': 'true', 'x-amz-acl': 'log-delivery-write' };
  await s3.send({
    method: 'PUT',
    target: '/bkt',
    headers,
    body: e('CreateBucketConfiguration', e('Tags', tag)),
  });
});

async function put(subresource: string, body: string, more: Record<string, string> = {}) {
  const headers = { ...more, 'content-md5': createHash('md5').update(body).digest('base64') };
  return s3.send({ method: 'PUT', target: `/bkt?${subresource}`, body, headers });
}

async function get(subresource: string) {
  const xml = await (await s3.send({ target: `/bkt?${subresource}` })).text();
  return xml.replace(/^<\?.*?>\s*| xmlns="[^"]*"/g, '').replace(/<(\w+)\/>/g, '<$1></$1>');
}

describe('the configuration of a bucket', () => {
  // Rules of replication need a remote, so replication.test.ts has their round trip.
  // The other two have operations of their own, with their own tests.
  const elsewhere = ['replication', 'acl', 'policy'];
  it.each(servedSettings.filter(({ subresource }) => !elsewhere.includes(subresource)))(
    'comes back as it was sent: $subresource',
    async ({ subresource }) => {
      for (const document of documents[subresource]!) {
        expect(await (await put(subresource, document)).text()).toBe('');
        expect(await get(subresource)).toBe(document);
      }
    },
  );

  it('keeps a block of SSE-C that a new default does not mention', async () => {
    await put('encryption', encryption(blocked('SSE-C')));
    await put('encryption', encryption(byDefault('AES256')));
    expect(await get('encryption')).toBe(encryption(byDefault('AES256'), blocked('SSE-C')));
  });

  it.each(['SSE-C', 'NONE'])('keeps a default that a block of %s does not mention', async (type) => {
    await put('encryption', encryption(byDefault('aws:kms')));
    await put('encryption', encryption(blocked(type)));
    expect(await get('encryption')).toBe(encryption(byDefault('aws:kms'), blocked(type)));
    await put('encryption', encryption(blocked(type)), { 'x-amz-s3d-replace': 'true' });
    expect(await get('encryption')).toBe(encryption(e('BucketKeyEnabled', false), blocked(type)));
  });

  it.each([blocked(), blocked('SSE-S3'), blocked('NONE', 'SSE-C')])('is refused with %s', async (part) => {
    expect((await put('encryption', encryption(part))).status).toBe(400);
  });

  it('has the tags that the bucket was created with', async () => {
    expect([await get('tagging')]).toEqual(documents['tagging']);
  });

  it('names the minimum size of transitions with its lifecycle rules', async () => {
    const name = 'x-amz-transition-default-minimum-object-size';
    for (const [value, status, expected] of [
      ['varies_by_storage_class', 200, 'varies_by_storage_class'],
      ['unchanged', 200, 'varies_by_storage_class'],
      ['small', 400, 'varies_by_storage_class'],
      [undefined, 200, 'all_storage_classes_128K'],
    ] as const) {
      const answer = await put('lifecycle', lifecycle(e('Filter')), value && { [name]: value });
      expect([answer.status, answer.headers.get(name)]).toEqual([status, answer.ok ? expected : null]);
      expect((await s3.send({ target: '/bkt?lifecycle' })).headers.get(name)).toBe(expected);
    }
  });

  it.each(['metrics', 'analytics', 'intelligent-tiering', 'inventory'])('has no %s', async (name) => {
    expect(await get(name)).toMatch(/^<(\w+)><IsTruncated>false<\/IsTruncated><\/\1>$/);
    expect(textOf(await get(`${name}&id=1`), 'Code')).toBe('NoSuchConfiguration');
    expect((await put(`${name}&id=1`, '<a/>')).status).toBe(501);
  });
});
