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

const documents: Record<string, string[]> = {
  cors: [e('CORSConfiguration', e('CORSRule', e('AllowedMethod', 'GET'), e('AllowedOrigin', '*')))],
  encryption: ['AES256', 'aws:kms'].map((name) =>
    e(
      'ServerSideEncryptionConfiguration',
      e(
        'Rule',
        e('ApplyServerSideEncryptionByDefault', e('SSEAlgorithm', name)),
        e('BucketKeyEnabled', true),
      ),
    ),
  ),
  lifecycle: [
    e('Prefix'),
    e('Filter'),
    e('Filter', e('Prefix')),
    e('Filter', e('And', e('Prefix', 'p'), tag)),
  ].map(lifecycle),
  logging: [logging(), logging(e('TargetObjectKeyFormat', e('SimplePrefix')))],
  notification: [
    e(
      'NotificationConfiguration',
      e(
        'QueueConfiguration',
        e('Id', 'n'),
        e('Queue', 'arn:s3d:sqs::hook:webhook'),
        e('Event', 's3:ObjectCreated:*'),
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
  website: [website(), website(e('HttpRedirectCode', 301))],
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

async function put(subresource: string, body: string) {
  const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
  return s3.send({ method: 'PUT', target: `/bkt?${subresource}`, body, headers });
}

async function get(subresource: string) {
  const xml = await (await s3.send({ target: `/bkt?${subresource}` })).text();
  return xml.replace(/^<\?.*?>\s*| xmlns="[^"]*"/g, '').replace(/<(\w+)\/>/g, '<$1></$1>');
}

describe('the configuration of a bucket', () => {
  // Rules of replication need a remote, so replication.test.ts has their round trip.
  // The other three have operations of their own, with their own tests.
  const elsewhere = ['replication', 'versioning', 'acl', 'policy'];
  it.each(servedSettings.filter(({ subresource }) => !elsewhere.includes(subresource)))(
    'comes back as it was sent: $subresource',
    async ({ subresource }) => {
      for (const document of documents[subresource]!) {
        expect(await (await put(subresource, document)).text()).toBe('');
        expect(await get(subresource)).toBe(document);
      }
    },
  );

  it.each([
    ['NONE', 200],
    ['SSE-C', 501],
  ])('that blocks the encryption type %s gets a %i', async (type, status) => {
    const blocked = e('BlockedEncryptionTypes', e('EncryptionType', type));
    const document = documents['encryption']![0]!.replace('</Rule>', `${blocked}</Rule>`);
    expect((await put('encryption', document)).status).toBe(status);
  });

  it('has the tags that the bucket was created with', async () => {
    expect([await get('tagging')]).toEqual(documents['tagging']);
  });

  it('names the default of S3 for transitions with its lifecycle rules', async () => {
    await put('lifecycle', lifecycle(e('Filter')));
    const { headers } = await s3.send({ target: '/bkt?lifecycle' });
    expect(headers.get('x-amz-transition-default-minimum-object-size')).toBe('all_storage_classes_128K');
  });

  it.each(['metrics', 'analytics', 'intelligent-tiering', 'inventory'])('has no %s', async (name) => {
    expect(await get(name)).toMatch(/^<(\w+)><IsTruncated>false<\/IsTruncated><\/\1>$/);
    expect(textOf(await get(`${name}&id=1`), 'Code')).toBe('NoSuchConfiguration');
    expect((await put(`${name}&id=1`, '<a/>')).status).toBe(501);
  });
});
