import { expect, test } from 'vitest';
import { dialects } from '../../base/dialect/dialect.ts';
import { alice, bob } from '../../s3/testing/harness.ts';
import type { Applied } from './shapes.ts';
import { openStore } from './testing/store.ts';

const secret = 'a-long-private-secret';
const keys = (id: string, more = ''): string =>
  `keys = [{ access_key_id = "${id}", secret_access_key = "${secret}"${more} }]`;
const steps = ({ changes }: Applied): string[] => changes.map(({ action, place }) => `${action} ${place}`);

const everything = `
[buckets.photos]
object_lock = { ObjectLockEnabled = "Enabled", Rule.DefaultRetention = { Mode = "GOVERNANCE", Days = 1 } }
ownership = "BucketOwnerEnforced"
public_access_block = { BlockPublicPolicy = true }
encryption.Rules = [{ ApplyServerSideEncryptionByDefault.SSEAlgorithm = "AES256" }]
lifecycle.Rules = [{ Status = "Enabled", Filter.And = { Prefix = "a&b/", Tags = [{ Key = "k", Value = "v" }] }, Expiration.Days = 7 }]
cors.CORSRules = [{ AllowedOrigins = ["*"], AllowedMethods = ["GET", "PUT"] }]
events.QueueConfigurations = [{ QueueArn = "arn:s3d:sqs::hook:webhook", Events = ["s3:ObjectCreated:*"], Filter.Key.FilterRules = [{ Name = "prefix", Value = "in/" }] }]
website = { IndexDocument.Suffix = "index.html", RoutingRules = [{ Redirect.HostName = "example.com" }] }
logging.LoggingEnabled = { TargetBucket = "logs", TargetPrefix = "photos/" }
tags = { team = "web", cost = "1" }
quota = { max_bytes = "1GiB" }

[buckets.logs.policy]
Version = "2012-10-17"
Statement = [{ Effect = "Allow", Principal.Service = "logging.s3.amazonaws.com", Action = "s3:PutObject", Resource = "arn:aws:s3:::logs/*" }]

[policies.read-logs]
document = [{ bucket = "logs", prefix = "photos", access = "read" }, { bucket = "logs", prefix = "web", access = "read" }]
[groups.staff]
policies = ["read-logs"]
[roles.ci]
policies = ["AmazonS3ReadOnlyAccess"]
trust_policy = '{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"AWS": "${alice.accountId}"}, "Action": "sts:AssumeRole"}]}'
[users.ann]
groups = ["Staff"]
tags = { team = "web" }
policy = { bucket = "photos", prefix = "ann/", access = "write" }
${keys('ann-1', ', expires = "9000-01-01"')}
`;

test('a dry run shows what a run does, and a second run does nothing', async () => {
  const { apply, s3, credentials, log } = await openStore();
  const planned = await apply(everything, { isDryRun: true });
  expect(planned.changes).toHaveLength(19);
  expect((await s3.send({ method: 'HEAD', target: '/photos' })).status).toBe(404);
  expect(await credentials.findCurrent('ann-1')).toBeUndefined();

  const made = await apply(everything);
  expect(made).toEqual({
    ...planned,
    dry_run: false,
    changes: planned.changes.map((one) => ({ ...one, done: true })),
  });
  expect(JSON.stringify([made, log, s3.log])).not.toContain(secret);
  expect(await (await s3.send({ target: '/photos?lifecycle' })).text()).toContain(
    '<Prefix>a&amp;b/</Prefix>',
  );
  const as = (await credentials.findCurrent('ann-1')) ?? null;
  expect((await s3.send({ target: '/logs?prefix=web/', as })).status).toBe(200);
  expect((await s3.send({ target: '/logs', as })).status).toBe(403);

  expect(await apply(everything, { prune: true })).toMatchObject({
    changes: [],
    leftovers: [],
    warnings: [],
  });
});

test('an empty prefix gets a warning, because it opens the whole bucket', async () => {
  const { apply } = await openStore();
  const { warnings } = await apply(`
users.ann.policy = { bucket = "photos", prefix = "", access = "read" }
groups.staff.inline_policies.more = [{ bucket = "logs", access = "read" }, { bucket = "pay", prefix = "", access = "write" }]`);
  expect(warnings).toEqual([
    expect.stringMatching(/^groups.staff.inline_policies.more\[1\].prefix: .* whole bucket/),
    expect.stringMatching(/^users.ann.policy.prefix: .* whole bucket/),
  ]);
});

test('a block of SSE-C and the minimum size of transitions can be declared', async () => {
  const { apply, s3 } = await openStore();
  const before = `[buckets.photos]
encryption.Rules = [{ BlockedEncryptionTypes.EncryptionType = ["SSE-C"] }]
lifecycle.Rules = [{ Status = "Enabled", Filter = {}, Expiration.Days = 7 }]
`;
  const after = `${before}lifecycle.TransitionDefaultMinimumObjectSize = "varies_by_storage_class"`;
  await apply(before);
  expect(steps(await apply(after))).toEqual(['change buckets.photos.lifecycle']);
  expect(steps(await apply(after))).toEqual([]);
  expect(await (await s3.send({ target: '/photos?encryption' })).text()).toContain('SSE-C');
});

const block = 'BlockedEncryptionTypes.EncryptionType = ["SSE-C"]';
const byDefault = 'ApplyServerSideEncryptionByDefault.SSEAlgorithm = "AES256"';
test.each([
  ['BlockedEncryptionTypes', byDefault],
  ['ApplyServerSideEncryptionByDefault', block],
])('%s is a leftover once the rule omits it', async (part, rest) => {
  const { apply, s3 } = await openStore();
  const file = (rule: string): string => `buckets.photos.encryption.Rules = [{ ${rule} }]`;
  expect((await apply(file(`${block}, ${byDefault}`))).leftovers).toEqual([]);
  const leftovers = [{ place: `buckets.photos.encryption.Rules[0].${part}` }];
  expect(await apply(file(rest))).toMatchObject({ changes: [], leftovers });
  expect(await apply(file(rest), { prune: true })).toMatchObject({
    changes: [{ done: true }],
    leftovers: [],
  });
  expect(await (await s3.send({ target: '/photos?encryption' })).text()).not.toContain(part);
  expect(await apply(file(rest))).toMatchObject({ changes: [], leftovers: [] });
});

test('the difference names the fields that change', async () => {
  const { apply, credentials } = await openStore();
  await apply(everything);
  const next = everything.replace('Days = 7', 'Days = 8').replace(secret, 'another-private-secret');
  expect((await apply(next)).changes.map(({ place, fields }) => [place, fields])).toEqual([
    ['buckets.photos.lifecycle', [{ field: 'Rules[0].Expiration.Days', from: '"7"', to: '"8"' }]],
    ['users.ann', [{ field: 'keys.ann-1.secret_access_key', from: '"(secret)"', to: '"(another secret)"' }]],
  ]);
  expect(await credentials.findCurrent('ann-1')).toMatchObject({ secretAccessKey: 'another-private-secret' });
});

test('many identities are applied like few', async () => {
  const { apply } = await openStore();
  const text = Array.from({ length: 30 }, (_, n) => `[users.u${n}]\n${keys(`key-${n}`)}`).join('\n');
  expect((await apply(text)).changes.filter(({ done }) => done)).toHaveLength(30);
  expect((await apply(text)).changes).toEqual([]);
});

test('a managed policy can change more often than it has versions', async () => {
  const { apply, directory } = await openStore();
  for (let n = 1; n <= 7; n++)
    await apply(`policies.p.document = { bucket = "bucket-${n}", access = "read" }`);
  const policy = await directory.findPolicy(alice.accountId, 'p');
  expect([policy?.defaultVersion, policy?.versions.map(({ number }) => number)]).toEqual([
    7,
    [3, 4, 5, 6, 7],
  ]);
});

const open = `'{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::last/*"}]}'`;

test.each([
  [
    'lifecycle.Rules = [{ Status = "Enabled", Filter.Prefx = "a" }]',
    /last.lifecycle.Rules\[0\].Filter.Prefx: .*'Prefix'/,
  ],
  [
    'lifecycle.Rules = [{ Status = "Enabled", Filter.Prefix = [], Expiration.Days = 1 }]',
    /Filter.Prefix: expected text/,
  ],
  [
    'lifecycle.Rules = [{ Status = "Enabled", Filter.Prefix = "" }]',
    /^buckets.last.lifecycle.Rules\[0\]: At least one action/,
  ],
  [
    'lifecycle.Rules = [{ Status = "Enabled", Filter = {}, Expiration.Days = 1 }, { Status = "enabled" }]',
    'buckets.last.lifecycle.Rules[1].Status: Status must be Enabled or Disabled',
  ],
  [
    'lifecycle.Rules = [{ Status = "Enabled", Expiration.Days = 1 }]',
    'lifecycle.Rules[0]: a rule needs either a Filter or a Prefix',
  ],
  [
    'replication = { Role = "arn:s3d:remote:::west", Rules = [{ Status = "Enabled", Prefix = "", Destination = {} }] }',
    'replication.Rules[0].Destination.Bucket: Bucket is missing',
  ],
  ['versioning.Status = "enabled"', 'versioning.Status: Status must be Enabled or Suspended'],
  [
    'encryption.Rules = [{ ApplyServerSideEncryptionByDefault.SSEAlgorithm = "aes256" }]',
    'encryption.Rules[0].ApplyServerSideEncryptionByDefault.SSEAlgorithm: SSEAlgorithm must be AES256',
  ],
  [
    'website = { IndexDocument.Suffix = "i", RoutingRules = [{ Redirect = {} }] }',
    'website.RoutingRules[0]: Redirect cannot',
  ],
  ['cors.CORSRules = []', /^buckets.last.cors: (?!The XML)/],
  ['object_lock = true\nversioning = "Suspended"', /^buckets.last.object_lock: Versioning must be/],
  [
    'logging.LoggingEnabled = { TargetBucket = "first", TargetPrefix = "" }',
    /^buckets.last.logging: You must let/,
  ],
  [`public_access_block.BlockPublicPolicy = true\npolicy = ${open}`, /^buckets.last.policy: .*AccessDenied/],
  ['[buckets.of-bob]', /^buckets.of-bob: the bucket belongs to another account/],
  ['[users.ben]\ngroups = ["staf"]', /^users.ben.groups\[0\]: .*staf/],
  ['[users.ben]\npolicies = ["none"]', /^users.ben.policies\[0\]: neither/],
  [`[users.ben]\n${keys(bob.accessKeyId)}`, /^users.ben: /],
])('%s is refused before anything changes', async (text, message) => {
  const { apply, s3, directory } = await openStore();
  await s3.send({ method: 'PUT', target: '/of-bob', as: bob });
  await expect(apply(`[users.ann]\n[buckets.first]\n[buckets.last]\n${text}`)).rejects.toThrow(message);
  expect((await s3.send({ method: 'HEAD', target: '/first' })).status).toBe(404);
  expect(await directory.find({ kind: 'user', accountId: alice.accountId, name: 'ann' })).toBeUndefined();
});

test("bucket settings need the caller's rights, and policies see the caller's address", async () => {
  const { apply, caller, credentials } = await openStore();
  const deny = `{ Effect = "Deny", Principal = "*", Action = "s3:PutBucketTagging", Resource = "arn:aws:s3:::photos", Condition.NotIpAddress."aws:SourceIp" = "127.0.0.1/32" }`;
  await apply(`buckets.photos.policy.Statement = [${deny}]\n[users.ann]\n${keys('ann-1')}`);
  const tags = 'buckets.photos.tags.a = "b"';
  const elsewhere = { ...caller, client: { ...caller.client, address: '192.0.2.1' } };
  await expect(apply(tags, { caller: elsewhere })).rejects.toMatchObject({
    code: 'AccessDenied',
    message: expect.stringContaining('put-bucket-policy') as string,
  });
  const credential = (await credentials.findCurrent('ann-1')) ?? alice;
  await expect(apply(tags, { caller: { ...caller, credential } })).rejects.toMatchObject({
    code: 'AccessDenied',
  });
  await expect(apply(`account_id = "other"\n${tags}`)).rejects.toThrow(
    /^account_id: only a key of this account/,
  );
  expect(steps(await apply(tags))).toEqual(['create buckets.photos.tags']);
});

test('a failure half-way says what was done, and the next run does the rest', async () => {
  const { apply } = await openStore();
  const text = '[buckets.photos]\nversioning = "Enabled"\n[users.ann]';
  let count = 0;
  const beforeStep = (): void => {
    if (++count === 2) throw new Error('no leader');
  };
  const { changes, failure } = await apply(text, { beforeStep });
  expect(changes.map(({ done }) => done)).toEqual([true, false, false]);
  expect(failure).toEqual({ place: 'buckets.photos.versioning', message: 'no leader' });
  expect(steps(await apply(text))).toEqual(['create buckets.photos.versioning', 'create users.ann']);
});

test('several callers can apply the same declaration at once', async () => {
  const { apply, directory } = await openStore();
  const runs = await Promise.all([apply(everything), apply(everything), apply(everything)]);
  expect(runs.map(({ failure }) => failure)).toEqual([undefined, undefined, undefined]);
  expect((await directory.findPolicy(alice.accountId, 'read-logs'))?.versions).toHaveLength(1);
  expect((await apply(everything)).changes).toEqual([]);
});

test('leftovers are reported, and only pruning removes them', async () => {
  const { apply, credentials } = await openStore();
  await apply(everything);
  const less = '[buckets.photos]\n[users.ann]\n[groups]\n[policies]';
  const kept = await apply(less);
  expect(kept.changes).toEqual([]);
  expect(kept.leftovers.map(({ place }) => place)).toEqual(
    expect.arrayContaining([
      ...['buckets.photos.lifecycle', 'buckets.logs', 'groups.staff', 'policies.read-logs'],
      ...['users.ann.keys.ann-1', 'users.ann.groups.staff', 'users.ann.inline_policies.declared'],
    ]),
  );
  expect(await credentials.findCurrent('ann-1')).toBeDefined();

  const pruned = await apply(less, { prune: true });
  expect(steps(pruned).slice(-4)).toEqual([
    'delete buckets.logs',
    'change users.ann',
    'delete groups.staff',
    'delete policies.read-logs',
  ]);
  expect(await credentials.findCurrent('ann-1')).toBeUndefined();
  expect((await apply(less)).leftovers.map(({ place }) => place)).toEqual([
    'buckets.photos.versioning',
    'buckets.photos.object_lock',
  ]);
  expect((await apply('[roles]')).leftovers).toEqual([{ place: 'roles.ci' }]);
});

test('pruning leaves data, the config, the caller, people of providers and other accounts', async () => {
  const { apply, s3, caller, credentials, directory } = await openStore();
  await apply(`account_id = "${bob.accountId}"\n[users.foreign]`);
  await apply(`[buckets.full]\n[buckets.busy]\n[buckets.configured]\n[groups.admins]
policies = ["AmazonS3FullAccess"]\n[users.me]\ngroups = ["admins"]\n${keys('me-1')}`);
  await s3.send({ method: 'PUT', target: '/full/a', body: 'text' });
  await s3.send({ method: 'POST', target: '/busy/a?uploads' });
  const external = {
    provider: 'corp',
    subject: '1',
    displayName: 'P',
    admin: false,
    policies: [],
    groups: [],
    context: {},
  };
  await directory.change({ principal: 'a test', action: 'Test' }, (change) =>
    change.create({ kind: 'user', accountId: alice.accountId, name: 'person' }, { external }),
  );
  const credential = (await credentials.findCurrent('me-1')) ?? alice;
  const options = { prune: true, caller: { ...caller, credential }, configured: [{ name: 'configured' }] };
  expect(await apply('[buckets]\n[users]\n[groups]', options)).toMatchObject({
    changes: [],
    leftovers: [
      { place: 'buckets.busy', kept: 'it has uploads in progress' },
      { place: 'buckets.configured', kept: 'the config names it' },
      { place: 'buckets.full', kept: 'it has objects' },
      { place: 'users.me', kept: "it is the caller's own user" },
      { place: 'groups.admins', kept: "user 'me' has it" },
    ],
  });
  expect((await apply('[users.me]', options)).changes).toEqual([]);
  await expect(apply('[users.person]')).rejects.toThrow(/a person of 'corp'/);
});

test('a key stays disabled and limited unless the file says otherwise', async () => {
  const { apply, credentials } = await openStore();
  await apply(`[users.ann]\n${keys('ann-1', ', disabled = true, expires = "9000-01-01"')}`);
  expect(await apply(`[users.ann]\n${keys('ann-1')}`, { prune: true })).toMatchObject({
    changes: [],
    leftovers: [{ place: 'users.ann.keys.ann-1.expires' }],
    warnings: [expect.stringContaining('was disabled')],
  });
  await apply(`[users.ann]\n${keys('ann-1', ', disabled = false')}`);
  expect(await credentials.findCurrent('ann-1')).toMatchObject({ expiresMs: Date.parse('9000-01-01') });
});

test('applies more users than one batch of the database holds', { timeout: 120_000 }, async () => {
  const { apply, credentials } = await openStore();
  const groups = Array.from({ length: 20 }, (_, at) => `g${at}`);
  const users = Array.from(
    { length: 820 },
    (_, at) => `[users.u${at}]\ngroups = ${JSON.stringify(groups)}\n${keys(`key-${at}`)}`,
  );
  const { failure } = await apply([...groups.map((name) => `[groups.${name}]`), ...users].join('\n'));
  expect(failure).toBeUndefined();
  expect(await credentials.findCurrent('key-819')).toMatchObject({ displayName: 'u819' });
});

test('more new users than one batch holds arrive beside a changed group and what is pruned', async () => {
  const { apply, directory } = await openStore();
  await apply('[groups.staff]\n[groups.old]\n[users.old]');
  const users = Array.from(
    { length: 16 },
    (_, at) => `[users.user${at}]\ngroups = ["staff"]\nemail = "${'x'.repeat(250_000)}@example.com"`,
  );
  await apply(`[groups.staff]\npolicies = ["AmazonS3ReadOnlyAccess"]\n${users.join('\n')}`, { prune: true });
  expect(await Array.fromAsync(directory.allUsers())).toHaveLength(16);
});

test("MinIO's rules and excluded prefixes can be declared, and a change of only those is seen", async () => {
  const { apply } = await openStore({ dialect: () => dialects.minio });
  const declared = (prefix: string): string => `
buckets.locked.object_lock = { ObjectLockEnabled = "Enabled" }
[buckets.photos]
versioning = { Status = "Enabled", ExcludedPrefixes = [{ Prefix = "${prefix}" }] }
lifecycle.Rules = [{ Status = "Enabled", DelMarkerExpiration.Days = 7, NoncurrentVersionExpiration.NewerNoncurrentVersions = 2 }]`;
  await apply(declared('a/'));
  expect(steps(await apply(declared('a/')))).toEqual([]);
  expect(steps(await apply(declared('b/')))).toEqual(['change buckets.photos.versioning']);
});
