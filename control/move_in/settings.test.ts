import { hash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { BucketSetting } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { alice, aliceOwner, bob, openHarness, region } from '../../s3/testing/harness.ts';
import { TestRemotes } from '../../s3/testing/remotes.ts';
import { reading } from '../apply/s3_calls.ts';
import { carrySettings } from './settings.ts';
import { SourceBucket } from './source_bucket.ts';

const bucket = 'photos';
const objects = 'arn:aws:s3:::photos/*';
const publicRead = {
  Effect: 'Allow',
  Principal: { AWS: ['*'] },
  Action: ['s3:GetObject'],
  Resource: [objects],
};
const policyOf = (...Statement: object[]): string => JSON.stringify({ Version: '2012-10-17', Statement });
const encryptionOf = (type: string): string =>
  `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>${type}</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`;

/** @param answers documents or statuses by subresource, which replace those of the source */
async function open(
  answers: Readonly<Record<string, string | number>> = {},
  headers = {},
  dialect = dialects.aws,
) {
  const [old, here] = [await openHarness(), await openHarness({ dialect: () => dialect })];
  await old.send({ method: 'PUT', target: '/photos' });
  const remotes = new TestRemotes({ old });
  remotes.intercept = async ({ method, query, key }, apply) => {
    if (method === 'HEAD') return new Response(null, { status: 404, headers });
    if (key.endsWith('quota')) return new Response('{"quota":5000,"size":0}');
    const answer = answers[[...query.keys()].join()];
    if (answer === undefined) return apply();
    return typeof answer === 'string' ? new Response(answer) : new Response(null, { status: answer });
  };
  const checkEncryption = ({ type }: { type: string }): void => {
    if (type === 'aws:kms') throw new BackendError('KMS.NotFoundException', 'no such key');
  };
  const client = { address: '127.0.0.1', scheme: 'https', tls: undefined } as const;
  const carry = async (...without: BucketSetting[]) => {
    const source = await SourceBucket.open(remotes, { remote: 'old', bucket });
    return reading({ s3: here.app, credential: alice, client }, (call) =>
      carrySettings(source, { call, without, owner: { id: '1', displayName: 'one' }, checkEncryption }),
    );
  };
  return { old, here, carry };
}

describe('carrySettings', () => {
  it('gives the settings that the source has stored', async () => {
    const { old, carry } = await open();
    const documents = {
      versioning: '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
      'object-lock':
        '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>2</Days></DefaultRetention></Rule></ObjectLockConfiguration>',
      cors: '<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>',
      tagging: '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>',
      website:
        '<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>',
      ownershipControls:
        '<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>',
      policy: policyOf(publicRead),
      publicAccessBlock:
        '<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>',
    };
    for (const [name, body] of Object.entries(documents)) {
      const headers = { 'content-md5': hash('md5', body, 'base64') };
      expect((await old.send({ method: 'PUT', target: `/photos?${name}`, body, headers })).ok).toBe(true);
    }
    const { settings } = await old.backend.headBucket({ bucket, authorize: () => undefined });
    expect(await carry()).toEqual({ settings, notes: [], obstacles: [] });
  });

  it('keeps a block of SSE-C and the minimum size of transitions', async () => {
    const { old, carry } = await open();
    const rule = { id: 'a', enabled: true, filter: { form: 'filter' }, abortDays: 1 };
    const stored = {
      encryption: JSON.stringify({ bucketKey: false, blocked: 'SSE-C' }),
      lifecycle: JSON.stringify([{ ...rule, minimumSize: 'varies_by_storage_class' }]),
    };
    await old.backend.updateBucketSettings({ bucket, authorize: () => undefined, change: () => stored });
    expect(Object.fromEntries((await carry()).settings)).toEqual(stored);
  });

  it('reports what it leaves out', async () => {
    const { old, carry } = await open({
      cors: '<CORSConfiguration><Odd/></CORSConfiguration>',
      tagging: 403,
      website: 501,
      notification: '<NotificationConfiguration><QueueConfiguration/></NotificationConfiguration>',
      policy: policyOf({ ...publicRead, Principal: { AWS: bob.accountId } }),
    });
    await old.send({ method: 'PUT', target: '/photos?acl', headers: { 'x-amz-acl': 'public-read' } });
    const { settings, notes, obstacles } = await carry();
    expect([...settings, ...obstacles]).toEqual([]);
    expect(notes.map((note) => note.split(':')[0])).toEqual([
      'cors',
      'tagging',
      'policy',
      'acl',
      'notification',
    ]);
  });

  it('keeps the expirations of lifecycle rules, and no transitions', async () => {
    const rule = (actions: string): string =>
      `<Rule><Status>Enabled</Status><Filter><Prefix>a b </Prefix></Filter>${actions}<Transition><Days>1</Days><StorageClass>WARM</StorageClass></Transition></Rule>`;
    const lifecycle = `<LifecycleConfiguration>${rule('')}${rule('<Expiration><Days>9</Days></Expiration>')}</LifecycleConfiguration>`;
    const { settings, notes } = await (await open({ lifecycle })).carry();
    expect(notes).toEqual([
      expect.stringContaining('transitions of rule 1'),
      expect.stringContaining('transitions of rule 2'),
    ]);
    expect(settings.get('lifecycle')).not.toContain('WARM');
    expect(JSON.parse(settings.get('lifecycle')!)).toMatchObject([
      { filter: { prefix: 'a b ' }, expiration: { days: 9 } },
    ]);
  });

  const deny = { ...publicRead, Effect: 'Deny' };
  const xml = (name: string, ...content: string[]): string => `<${name}>${content.join('')}</${name}>`;

  it('carries or names each lifecycle rule, and never keeps a rule without one of its conditions', async () => {
    const rule = (id: string, { filter = '', more = '' } = {}): string =>
      xml(
        'Rule',
        xml('ID', id),
        xml('Status', 'Enabled'),
        xml('Filter', filter),
        xml('Expiration', xml('Days', '3'), more),
      );
    const lifecycle = xml(
      'LifecycleConfiguration',
      rule('all', { more: xml('ExpiredObjectAllVersions', 'true') }),
      rule('plain', { filter: xml('Prefix', ' a&amp;<![CDATA[<]]>') }),
      rule('suffix', { filter: xml('Suffix', '.tmp') }),
      rule('text', { filter: 'tmp/' }),
      rule('mixed', { filter: 'tmp/<Prefix/>' }),
      rule('plain'),
      xml('ExpiryUpdatedAt', '2026-01-01T00:00:00Z'),
    );
    const { settings, notes } = await (await open({ lifecycle })).carry();
    expect(notes.map((note) => /rule (\d)/.exec(note)?.[1])).toEqual(['1', '3', '4', '5', '6']);
    expect(notes[0]).toBe(
      "lifecycle: rule 1 ('all') is left out (ExpiredObjectAllVersions needs the dialect minio)",
    );
    expect(JSON.parse(settings.get('lifecycle')!)).toMatchObject([{ filter: { prefix: ' a&<' } }]);
  });

  it('leaves out a CORS rule that would show more in the place of a refused one', async () => {
    const rule = (origin: string, more = ''): string =>
      xml('CORSRule', xml('AllowedOrigin', origin), xml('AllowedMethod', 'GET'), more);
    const exposing = xml('ExposeHeader', 'x-amz-meta-a');
    const cors = xml(
      'CORSConfiguration',
      rule('a', xml('AllowedMethod', 'PATCH')),
      rule('a', exposing),
      rule('a'),
      rule('b', exposing),
    );
    const { settings, notes } = await (await open({ cors })).carry();
    expect(notes).toEqual([
      expect.stringMatching(/rule 1 .*PATCH/),
      expect.stringMatching(/rule 2 .*rule 1/),
    ]);
    expect(JSON.parse(settings.get('cors')!)).toMatchObject([
      { allowedOrigins: ['a'] },
      { allowedOrigins: ['b'] },
    ]);
  });

  it('treats tags, redirects and notifications one by one', async () => {
    const tags = Array.from({ length: 51 }, (_, i) => xml('Tag', xml('Key', `k${i}`), xml('Value')));
    const redirects = ['Odd', 'ReplaceKeyWith'].map((name) =>
      xml('RoutingRule', xml('Redirect', xml(name, 'moved'))),
    );
    const { carry } = await open({
      tagging: xml('Tagging', xml('TagSet', ...tags)),
      website: xml(
        'WebsiteConfiguration',
        xml('IndexDocument', xml('Suffix', 'i.html')),
        xml('RoutingRules', ...redirects),
      ),
      notification: xml(
        'NotificationConfiguration',
        ...['a', 'b'].map((id) => xml('QueueConfiguration', xml('Id', id))),
      ),
    });
    const { settings, notes } = await carry();
    expect(notes.join('\n')).toMatch(/^website: rule 1 .*\ntagging: tag 51 .*\n.*'a'.*\n.*'b'.*$/);
    expect(JSON.parse(settings.get('tagging')!)).toHaveLength(50);
    expect(settings.get('website')).toMatch(/i\.html.*moved/);
  });

  it.each(['MinIO', 'AmazonS3'])('leaves out only the Allow that it refuses, from %s', async (server) => {
    const odd = { ...publicRead, Condition: { IpAddress: { 'aws:SourceIp': 'nowhere' } } };
    const policy = policyOf(odd, publicRead, { ...publicRead, Odd: 1 }, deny);
    const { settings, notes, obstacles } = await (await open({ policy }, { server })).carry();
    expect(obstacles).toEqual([]);
    expect(
      notes
        .join()
        .match(/\d(?= is left out)/g)
        ?.sort(),
    ).toEqual(['1', '3']);
    expect(JSON.parse(settings.get('policy')!)).toMatchObject({
      Statement: [{ Effect: 'Allow' }, { Effect: 'Deny' }],
    });
    const denying = await open({ policy: policyOf(publicRead, { ...odd, Effect: 'Deny' }) }, { server });
    expect((await denying.carry()).obstacles).toEqual([expect.stringContaining('statement 2 denies')]);
  });

  it("names the settings that s3d lacks or can't read", async () => {
    const answers = {
      inventory: xml('ListInventoryConfigurationsResult', xml('InventoryConfiguration', xml('Id', 'a'))),
      accelerate: xml('AccelerateConfiguration', xml('Status', 'Enabled')),
      metrics: 403,
      analytics: 400,
    };
    const { notes } = await (await open(answers, { server: 's3d' })).carry();
    expect(notes.map((note) => note.split(':')[0])).toEqual(['quota', 'accelerate', 'inventory', 'metrics']);
  });

  it.each([
    ['policy', 403],
    ['policy', 'no JSON'],
    ['policy', policyOf({ ...deny, Principal: { AWS: 'arn:aws:iam::9:user/eve' } })],
    ['policy', policyOf({ ...deny, Condition: { StringNotEquals: { 'aws:SourceVpce': 'vpce-1' } } })],
    ['encryption', encryptionOf('aws:kms')],
  ] as const)('does without the %s only on request: %s', async (setting, answer) => {
    const { carry } = await open({ [setting]: answer });
    expect((await carry()).obstacles).toEqual([expect.stringContaining(`-without ${setting}`)]);
    expect(await carry(setting)).toEqual({
      settings: new Map(),
      obstacles: [],
      notes: [`${setting}: left out on request`],
    });
  });

  it("doesn't take an outage for a missing setting", async () => {
    await expect((await open({ cors: 503 })).carry()).rejects.toMatchObject({ isTransient: true });
  });

  it("keeps MinIO's quota, and its policy for anonymous callers only, also behind a proxy", async () => {
    const policy = policyOf(
      { ...publicRead, Action: 's3:*' },
      { ...deny, Resource: 'arn:aws:s3:::photos/secret*' },
    );
    const { here, carry } = await open({ policy }, { server: 'nginx', 'x-minio-error-code': 'NoSuchKey' });
    const { settings, obstacles } = await carry();
    expect(obstacles).toEqual([]);
    expect(settings.get('quota')).toContain('5000');
    await here.backend.createBucket({ bucket, owner: aliceOwner, region, settings });
    for (const key of ['open', 'secret'])
      await here.send({ method: 'PUT', target: `/photos/${key}`, body: 'x' });
    const statuses = (path: string): Promise<number[]> =>
      Promise.all(
        [null, alice, bob].map(
          async (as) => (await here.send({ method: 'HEAD', target: `/photos/${path}`, as })).status,
        ),
      );
    expect(await statuses('open')).toEqual([200, 200, 403]);
    expect(await statuses('secret')).toEqual([403, 200, 403]);
    expect(await statuses('secret?versionId=null')).toEqual([403, 200, 403]);
    const sharing = { method: 'PUT', target: '/photos/secret?acl', headers: { 'x-amz-acl': 'public-read' } };
    expect((await here.send({ ...sharing, as: null })).status).toBe(403);
  });
});

it.each([
  ['Enabled', 'a/', 0],
  ['Enabled', 'b/', 1],
  ['Disabled', '', 1],
])('beside a rule that is %s for "%s", DelMarkerExpiration gets %i notes', async (status, prefix, count) => {
  const lifecycle = `<LifecycleConfiguration>
    <Rule><Status>Enabled</Status><Filter><Prefix>a/x</Prefix></Filter><DelMarkerExpiration><Days>1</Days></DelMarkerExpiration></Rule>
    <Rule><Status>${status}</Status><Filter><Prefix>${prefix}</Prefix></Filter><Expiration><Days>9</Days></Expiration></Rule>
  </LifecycleConfiguration>`;
  const { notes } = await (await open({ lifecycle }, {}, dialects.minio)).carry();
  expect(notes).toEqual(Array(count).fill(expect.stringContaining('rule 1 may have had no effect in MinIO')));
});

it.each([true, false])(
  "an s3d in the dialect minio counts as MinIO (with MinIO's API: %s)",
  async (hasApi) => {
    const quota = { status: 200, headers: {}, body: Buffer.from('{"size":5000}') };
    const minioAdmin = hasApi ? () => Promise.resolve(quota) : undefined;
    const [old, here] = [
      await openHarness({ dialect: () => dialects.minio, minioAdmin }),
      await openHarness(),
    ];
    await old.send({ method: 'PUT', target: '/photos' });
    await old.send({
      method: 'PUT',
      target: '/photos?policy',
      body: policyOf({ ...publicRead, Effect: 'Deny' }),
    });
    const source = await SourceBucket.open(new TestRemotes({ old }), { remote: 'old', bucket });
    const client = { address: '127.0.0.1', scheme: 'https', tls: undefined } as const;
    const { settings, notes, obstacles } = await reading(
      { s3: here.app, credential: alice, client },
      (call) =>
        carrySettings(source, { call, without: [], owner: aliceOwner, checkEncryption: () => undefined }),
    );
    expect([source.product, obstacles]).toEqual(['minio', []]);
    expect(settings.get('policy')).toMatch(/s3:GetObjectVersion.*Anonymous/);
    expect([settings.has('quota'), notes.join().includes('quota: not carried over')]).toEqual([
      hasApi,
      !hasApi,
    ]);
  },
);
