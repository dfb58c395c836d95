import type { Backend } from '../backend/backend.ts';
import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { openFilesystemBackend } from '../backend/filesystem/filesystem_backend.ts';
import { createHarness, region, textOf, textsOf, type Harness } from './testing/harness.ts';

let s3: Harness<Backend>;
let close: () => Promise<void>;
beforeEach(async () => {
  const basePath = await mkdtemp(join(tmpdir(), 's3d-strict-'));
  const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet };
  const backend = await openFilesystemBackend({ basePath, region, logger });
  s3 = createHarness({ backend });
  close = async () => {
    await backend.close();
    await rm(basePath, { recursive: true });
  };
  const headers = { 'x-amz-bucket-object-lock-enabled': 'true' };
  expect((await send('PUT', '/bkt', { headers })).status).toBe(200);
});
afterEach(() => close());

function quiet(): void {
  // Discards log messages, because these tests check only answers.
}

async function send(
  method: string,
  target: string,
  more: { readonly body?: string; readonly headers?: Record<string, string> } = {},
): Promise<{ readonly status: number; readonly text: string; readonly code: string | undefined }> {
  const { body = '', headers = {} } = more;
  const md5 = body === '' ? {} : { 'content-md5': createHash('md5').update(body).digest('base64') };
  const answer = await s3.send({ method, target, body, headers: { ...md5, ...headers } });
  const text = await answer.text();
  return { status: answer.status, text, code: textOf(text, 'Code') };
}

// An ignored element may be the very condition that protects an object.
describe('a document with an element that is not known', () => {
  it('deletes nothing', async () => {
    await send('PUT', '/bkt/k', { body: 'x' });
    const objects = [
      '<Key>k</Key><VersionID>null</VersionID>',
      '<Key>k</Key><Etag>"0"</Etag>',
      '<Key>k</Key>unless it is needed',
    ];
    for (const object of objects) {
      const body = `<Delete><Object>${object}</Object></Delete>`;
      expect([object, (await send('POST', '/bkt?delete', { body })).code]).toEqual([object, 'MalformedXML']);
    }
    expect((await send('GET', '/bkt/k')).text).toBe('x');
  });

  it('deletes and locks nothing by a date that does not exist', async () => {
    await send('PUT', '/bkt/k', { body: 'x' });
    const date = 'Sun, 30 Feb 2031 00:00:00 GMT';
    const body = `<Delete><Object><Key>k</Key><LastModifiedTime>${date}</LastModifiedTime></Object></Delete>`;
    const deletion = await send('POST', '/bkt?delete', { body });
    expect([deletion.code, textOf(deletion.text, 'Message')]).toEqual([
      'MalformedXML',
      expect.stringContaining(`'${date}' is no date`),
    ]);
    const headers = { 'x-amz-if-match-last-modified-time': date };
    expect((await send('DELETE', '/bkt/k', { headers })).code).toBe('InvalidArgument');
    const retention = `<Mode>GOVERNANCE</Mode><RetainUntilDate>2131-02-30T00:00:00Z</RetainUntilDate>`;
    const locked = await send('PUT', '/bkt/k?retention', { body: `<Retention>${retention}</Retention>` });
    expect([locked.code, textOf(locked.text, 'Message')]).toEqual([
      'MalformedXML',
      expect.stringContaining(`'2131-02-30T00:00:00Z' is no time`),
    ]);
    expect((await send('GET', '/bkt/k')).text).toBe('x');
  });

  it('leaves locks as they are', async () => {
    const until = '2140-01-01T00:00:00.000Z';
    await send('PUT', '/bkt/k', {
      body: 'x',
      headers: { 'x-amz-object-lock-mode': 'GOVERNANCE', 'x-amz-object-lock-retain-until-date': until },
    });
    const headers = { 'x-amz-bypass-governance-retention': 'true' };
    for (const inner of ['<mode>GOVERNANCE</mode>', `GOVERNANCE ${until}`]) {
      const body = `<Retention>${inner}</Retention>`;
      expect((await send('PUT', '/bkt/k?retention', { body, headers })).code).toBe('MalformedXML');
    }
    expect(textOf((await send('GET', '/bkt/k?retention')).text, 'RetainUntilDate')).toBe(until);
    const rule = '<DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention>';
    const enabled = '<ObjectLockEnabled>Enabled</ObjectLockEnabled>';
    const put = (inner: string) =>
      send('PUT', '/bkt?object-lock', {
        body: `<ObjectLockConfiguration>${inner}</ObjectLockConfiguration>`,
      });
    expect((await put(`${enabled}<Rule>${rule}</Rule>`)).status).toBe(200);
    for (const inner of [`${enabled}<Rules>${rule}</Rules>`, `${enabled}${rule}`]) {
      expect((await put(inner)).code).toBe('MalformedXML');
    }
    expect(textOf((await send('GET', '/bkt?object-lock')).text, 'Mode')).toBe('COMPLIANCE');
  });

  it('opens nothing to the public, and takes no tags away', async () => {
    const block = (inner: string) =>
      send('PUT', '/bkt?publicAccessBlock', {
        body: `<PublicAccessBlockConfiguration>${inner}</PublicAccessBlockConfiguration>`,
      });
    expect((await block('<BlockPublicAcls>true</BlockPublicAcls>')).status).toBe(200);
    expect((await block('<BlockPublicACLs>true</BlockPublicACLs>')).code).toBe('MalformedXML');
    expect((await block('true')).code).toBe('MalformedXML');
    expect(textOf((await send('GET', '/bkt?publicAccessBlock')).text, 'BlockPublicAcls')).toBe('true');
    await send('PUT', '/bkt/k', { body: 'x', headers: { 'x-amz-tagging': 'keep=yes' } });
    for (const inner of ['<Tags><Key>keep</Key><Value>yes</Value></Tags>', 'keep=yes']) {
      const body = `<Tagging><TagSet>${inner}</TagSet></Tagging>`;
      expect((await send('PUT', '/bkt/k?tagging', { body })).code).toBe('MalformedXML');
    }
    expect(textsOf((await send('GET', '/bkt/k?tagging')).text, 'Key')).toEqual(['keep']);
  });

  it('changes no setting, and is told which element is wrong', async () => {
    const status = '<Status>Enabled</Status>';
    const tag = '<Key>a</Key><Value>b</Value>';
    const condition = '<KeyPrefixEquals>a</KeyPrefixEquals>';
    const index = '<IndexDocument><Suffix>i</Suffix></IndexDocument>';
    const rules = (inner: string): string =>
      `${index}<RoutingRules><RoutingRule><Condition>${inner}</Condition><Redirect><HostName>h</HostName></Redirect></RoutingRule></RoutingRules>`;
    const id = textOf((await send('GET', '/bkt?acl')).text, 'ID') ?? '';
    const grant = (inner: string): string =>
      `<Owner><ID>${id}</ID></Owner><AccessControlList><Grant><Grantee><ID>${id}</ID></Grantee>${inner}</Grant></AccessControlList>`;
    const permission = '<Permission>FULL_CONTROL</Permission>';
    // Each document has a correct example, and one with a mistake by which a part of it would be ignored.
    const documents = [
      [
        'versioning',
        'VersioningConfiguration',
        status,
        `${status}<MFADelete>Enabled</MFADelete>`,
        'MFADelete',
      ],
      [
        'ownershipControls',
        'OwnershipControls',
        '<Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule>',
        '<Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule><rule/>',
        'rule',
      ],
      [
        'requestPayment',
        'RequestPaymentConfiguration',
        '<Payer>BucketOwner</Payer>',
        '<Payer>BucketOwner</Payer><payer>Requester</payer>',
        'payer',
      ],
      [
        'tagging',
        'Tagging',
        `<TagSet><Tag>${tag}</Tag></TagSet>`,
        `<TagSet><Tag>${tag}</Tag></TagSet><Tag>${tag}</Tag>`,
        'Tag',
      ],
      [
        'tagging',
        'Tagging',
        `<TagSet><Tag>${tag}</Tag></TagSet>`,
        `<TagSet><Tag>${tag}<Scope>x</Scope></Tag></TagSet>`,
        'Scope',
      ],
      [
        'website',
        'WebsiteConfiguration',
        rules(condition),
        rules(`${condition}<HttpErrorCode>404</HttpErrorCode>`),
        'HttpErrorCode',
      ],
      ['acl', 'AccessControlPolicy', grant(permission), grant(`${permission}<Until>2031</Until>`), undefined],
    ] as const;
    for (const [query, root, right, wrong, named] of documents) {
      const put = (inner: string) => send('PUT', `/bkt?${query}`, { body: `<${root}>${inner}</${root}>` });
      expect([root, (await put(right)).text]).toEqual([root, '']);
      const before = (await send('GET', `/bkt?${query}`)).text;
      const { status: code, text } = await put(wrong);
      expect([root, code]).toEqual([root, 400]);
      if (named !== undefined)
        expect(textOf(text, 'Message')).toMatch(new RegExp(`has no element ${named}$`));
      expect((await send('GET', `/bkt?${query}`)).text).toBe(before);
    }
  });

  it('completes no upload whose checksum would go unverified', async () => {
    const upload = textOf((await send('POST', '/bkt/k?uploads')).text, 'UploadId') ?? '';
    const target = `/bkt/k?partNumber=1&uploadId=${upload}`;
    const etag = (await s3.send({ method: 'PUT', target, body: 'x' })).headers.get('etag') ?? '';
    const complete = async (more: string): Promise<string | undefined> => {
      const part = `<PartNumber>1</PartNumber><ETag>${etag}</ETag>${more}`;
      const body = `<CompleteMultipartUpload><Part>${part}</Part></CompleteMultipartUpload>`;
      return (await s3.send({ method: 'POST', target: `/bkt/k?uploadId=${upload}`, body })).status === 200
        ? 'completed'
        : 'refused';
    };
    expect(await complete('<ChecksumSha256>AAAA</ChecksumSha256>')).toBe('refused');
    expect(await complete('')).toBe('completed');
  });
});

describe('a document beyond a limit', () => {
  it('is told which one', async () => {
    const times = (count: number, text: string): string => text.repeat(count);
    const rule = '<Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule>';
    const cases = [
      ['/bkt?delete', 'Delete', times(1001, '<Object><Key>k</Key></Object>'), '1 to 1000 Objects'],
      ['/bkt?lifecycle', 'LifecycleConfiguration', times(1001, rule), '1 to 1000 Rules'],
      [
        '/bkt?cors',
        'CORSConfiguration',
        times(101, '<CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule>'),
        '1 to 100 CORSRules',
      ],
      ['/bkt?tagging', 'Tagging', ' '.repeat(256 * 1024), 'at most 262144 bytes'],
      ['/bkt?cors', 'CORSConfiguration', times(20_001, '<a/>'), 'at most 65536 bytes'],
      ['/bkt?tagging', 'Tagging', times(40_001, '<a/>'), 'more than 40000 tags'],
    ] as const;
    for (const [target, root, inner, limit] of cases) {
      const method = root === 'Delete' ? 'POST' : 'PUT';
      const { status, text } = await send(method, target, { body: `<${root}>${inner}</${root}>` });
      expect([root, status, textOf(text, 'Message')]).toEqual([root, 400, expect.stringContaining(limit)]);
    }
  });

  it('of 1,000 lifecycle rules is accepted, each with a long prefix and name', async () => {
    const rules = Array.from({ length: 1000 }, (_, i) => {
      const name = `${'n'.repeat(200)}${i}`;
      const filter = `<Filter><Prefix>${'p'.repeat(400)}${i}</Prefix></Filter>`;
      return `<Rule><ID>${name}</ID>${filter}<Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>`;
    });
    const body = `<LifecycleConfiguration>${rules.join('')}</LifecycleConfiguration>`;
    expect((await send('PUT', '/bkt?lifecycle', { body })).text).toBe('');
    expect(textsOf((await send('GET', '/bkt?lifecycle')).text, 'ID')).toHaveLength(1000);
  });
});
