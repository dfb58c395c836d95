import { zipSync } from 'fflate';
import { describe, expect, it } from 'vitest';
import { evaluateAccess } from '../../auth/policy/access.ts';
import { limits } from '../store/checks.ts';
import { withVersion } from '../store/policy_versions.ts';
import { memoryDirectory, testActor } from '../testing/memory_directory.ts';
import { importMinio, type MinioImportOptions, type MinioOutcome } from './import.ts';
import { exportZip, type ExportFiles } from './testing/export_zip.ts';

const accountId = '111';
const secretKey = 'secret-of-the-application';
const nowMs = Date.parse('2030-01-01T00:00:00Z');

const policy = (Effect: string, ...paths: string[]): object => ({
  Version: '2012-10-17',
  Statement: [{ Effect, Action: ['s3:GetObject'], Resource: paths.map((path) => `arn:aws:s3:::b/${path}`) }],
});
const user = { secretKey, status: 'enabled' };
const mapped = (names: string): object => ({ version: 0, policy: names, updatedAt: '2026-01-01T00:00:00Z' });
const group = (status: string, ...members: string[]): object => ({ version: 1, status, members });
const service = (parent: string, more: object = {}): object => ({
  ...{
    parent,
    secretKey,
    groups: null,
    claims: { parent, 'sa-policy': 'inherited-policy' },
    sessionPolicy: null,
  },
  ...{ status: 'on', name: '', description: '', expiration: '1970-01-01T00:00:00Z', ...more },
});

const base = {
  policies: { all: policy('Allow', '*'), 'no-hr': policy('Deny', 'hr') },
  users: { ann: user },
  user_mappings: { ann: mapped('all') },
} satisfies ExportFiles;

function setUp() {
  const { directory, credentials, log } = memoryDirectory({ clock: () => nowMs });
  const run = (
    files: ExportFiles | Uint8Array,
    options: Partial<MinioImportOptions> = {},
  ): Promise<MinioOutcome> =>
    importMinio(files instanceof Uint8Array ? files : exportZip({ ...base, ...files }), {
      ...{ directory, actor: testActor, accountId, overwrite: false, isDryRun: false },
      ...options,
    });
  /** Returns the objects that a key may read, or undefined if it is refused. */
  const reads = async (key: string): Promise<string | undefined> => {
    const credential = await credentials.findCurrent(key);
    if (credential === undefined) return undefined;
    expect(credential).toMatchObject({ secretAccessKey: secretKey, accountId, admin: false });
    const request = {
      credential,
      action: 's3:GetObject',
      resourceAccount: accountId,
      values: () => undefined,
    };
    return ['app', 'hr']
      .filter(
        (name) => evaluateAccess({ ...request, resource: `arn:aws:s3:::b/${name}` }).decision === 'allowed',
      )
      .join();
  };
  return { directory, log, run, reads };
}

function reasons({ differences }: MinioOutcome): string {
  return differences.map(({ kind, name, reason }) => `${kind} ${name} ${reason}`).join('\n');
}

describe('importMinio', () => {
  it("warns of a Deny that never applies, but not of policies like MinIO's own", async () => {
    const allowing = (...Action: string[]): object => ({
      Version: '2012-10-17',
      Statement: [{ Effect: 'Allow', Action, Resource: ['arn:aws:s3:::*'] }],
    });
    const policies = {
      all: allowing('s3:*'),
      readonly: allowing('s3:GetBucketLocation', 's3:GetObject'),
      writeonly: allowing('s3:PutObject'),
      diagnostics: allowing('admin:ServerInfo'),
      fence: {
        Version: '2012-10-17',
        Statement: [{ Effect: 'Deny', Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::Payroll/*'] }],
      },
    };
    expect((await setUp().run({ policies })).warnings).toEqual([
      expect.stringMatching(/^policy 'fence': .*no bucket can have this name/),
    ]);
  });

  it('keeps secrets, groups and the limits of service accounts, and can be repeated', async () => {
    const { run, reads, log, directory } = setUp();
    const files = {
      groups: { staff: group('enabled', 'ann') },
      group_mappings: { staff: mapped('no-hr') },
      svcaccts: {
        inherits: service('ann', { name: 'job', expiration: '2031-01-01T00:00:00Z' }),
        narrow: service('ann', { sessionPolicy: policy('Allow', 'hr') }),
        blank: service('ann', { sessionPolicy: { Version: '', Statement: null } }),
        empty: service('ann', { sessionPolicy: { Version: '2012-10-17', Statement: [] } }),
        off: service('ann', { status: 'off' }),
      },
    };
    const dry = await run(files, { isDryRun: true });
    expect(await reads('ann')).toBeUndefined();
    expect(await run(files)).toEqual(dry);
    expect(dry).toMatchObject({ user: { created: ['ann'] }, group: { created: ['staff'] }, differences: [] });
    const keys = ['ann', ...Object.keys(files.svcaccts)];
    expect(await Promise.all(keys.map(reads))).toEqual(['app', 'app', '', 'app', '', undefined]);
    expect((await directory.userOfKey('ann'))?.keys[1]?.terms).toEqual({
      description: 'job',
      expiresMs: Date.parse('2031-01-01'),
    });
    expect(await run(files)).toMatchObject({
      user: { unchanged: ['ann'] },
      group: { unchanged: ['staff'] },
      policy: { unchanged: ['all', 'no-hr'] },
    });
    expect(JSON.stringify([log, dry])).not.toContain(secretKey);
  });

  it('refuses disabled users, members of disabled groups, and their service accounts', async () => {
    const { run, reads } = setUp();
    await run({
      users: { ann: user, bob: { ...user, status: 'disabled' } },
      groups: { former: group('disabled', 'ann') },
      svcaccts: { 'of-ann': service('ann'), 'of-bob': service('bob') },
    });
    for (const key of ['bob', 'of-bob']) expect(await reads(key), key).toBeUndefined();
    for (const key of ['ann', 'of-ann']) expect(await reads(key), key).toBe('');
  });

  it("keeps admin: actions only for a store that serves MinIO's admin API", async () => {
    const policies = { all: { Statement: [{ Effect: 'Allow', Action: ['admin:*'] }] } };
    for (const withAdmin of [false, true]) {
      const { run, directory } = setUp();
      await run({ policies }, { withAdmin });
      const stored = JSON.stringify((await directory.findPolicy(accountId, 'all')) ?? null);
      expect(stored.includes('minio:action')).toBe(withAdmin);
      expect((await run({ policies }, { withAdmin })).user.unchanged).toEqual(['ann']);
    }
  });

  it('keeps a key with a well-known secret for a store that is open anyway', async () => {
    const { run } = setUp();
    const users = { weak: { ...user, secretKey: 'minioadmin' } };
    expect(reasons(await run({ users }, { allowsExampleKeys: true }))).not.toContain('easy to guess');
    expect(reasons(await run({ users }))).toContain('easy to guess');
  });

  it('lists what it leaves out', async () => {
    const { run, reads } = setUp();
    const outcome = await run({
      users: { ann: user, Ann: user, 'a b': user, weak: { ...user, secretKey: 'minioadmin' } },
      user_mappings: { ann: mapped('gone,all') },
      group_mappings: { 'cn=staff,dc=example': mapped('all') },
      stsuser_mappings: { 'uid=eve,dc=example': mapped('all') },
      svcaccts: {
        expired: service('ann', { expiration: '2029-01-01T00:00:00Z' }),
        external: service('ann', { claims: { sub: 'ann' } }),
        'of-root': service('root'),
        'of-twin': service('Ann'),
        'a/b': service('ann'),
      },
    });
    const skipped = ['Ann', 'a b', 'weak', 'expired', 'external', 'of-root', 'of-twin', 'a/b'];
    expect(outcome.skippedKeys).toEqual(skipped);
    for (const name of [...skipped, 'cn=staff,dc=example', 'uid=eve,dc=example'])
      expect(reasons(outcome)).toContain(` ${name} is left out, because`);
    expect(reasons(outcome)).toContain("user ann doesn't get the policy 'gone'");
    expect(await reads('ann')).toBe('app,hr');
  });

  it("imports the service accounts of the root user if it is named, but not as an administrator's", async () => {
    const { run, reads } = setUp();
    const svcaccts = {
      whole: service('root'),
      narrow: service('root', { sessionPolicy: policy('Allow', 'app') }),
      former: service('old'),
    };
    await run({ svcaccts }, { rootUser: 'root' });
    expect(await Promise.all(['whole', 'narrow', 'former', 'root'].map(reads))).toEqual([
      'app,hr',
      'app',
      undefined,
      undefined,
    ]);
  });

  it('renames groups and policies that IAM refuses, and keeps their effect', async () => {
    const { run, reads, directory } = setUp();
    await run({
      policies: { ...base.policies, ALL: policy('Deny', 'hr') },
      groups: { 'the team': group('enabled', 'ann') },
      group_mappings: { 'the team': mapped('ALL') },
    });
    expect(await reads('ann')).toBe('app');
    expect(await directory.findPolicy(accountId, 'all')).toBeUndefined();
  });

  it.each([
    ['Allow', 'app', "doesn't get the policy"],
    ['Deny', '', 'gets no rights'],
  ])('loses no Deny among too many policies with %s', async (effect, readable, reason) => {
    const { run, reads } = setUp();
    const more = Array.from(
      { length: limits.attachedPolicies },
      (_, i) => [`m${i}`, policy(effect, 'other')] as const,
    );
    const policies = { ...Object.fromEntries(more), ...base.policies };
    const outcome = await run({ policies, user_mappings: { ann: mapped(Object.keys(policies).join()) } });
    expect(await reads('ann')).toBe(readable);
    expect(reasons(outcome)).toContain(`user ann ${reason}`);
  });

  it('loses no Deny of a policy that is too long', async () => {
    const { run, reads } = setUp();
    const paths = Array.from({ length: 40 }, (_, i) => `${'x'.repeat(500)}${i}`);
    const policies = { ...base.policies, long: policy('Deny', 'hr', ...paths) };
    expect(reasons(await run({ policies, user_mappings: { ann: mapped('all,long') } }))).toContain(
      'policy long denies everything',
    );
    expect(await reads('ann')).toBe('');
  });

  it('changes what exists only with overwrite, and otherwise nothing', async () => {
    const { run, reads } = setUp();
    await run({
      policies: { all: policy('Allow', 'app') },
      svcaccts: { job: service('ann', { expiration: '2031-01-01T00:00:00Z' }) },
    });
    const files = { users: { ann: user, bob: user }, svcaccts: { job: service('ann') } };
    await expect(run(files)).rejects.toThrow(
      /policy 'all' exists and differs in its document.*user 'ann' exists and differs in key 'job'/,
    );
    expect([await reads('ann'), await reads('bob')]).toEqual(['app', undefined]);
    expect((await run(files, { overwrite: true })).widened).toEqual([
      "policy 'all' gets other rights, and so do all who have it",
      "key 'job' of user 'ann' expires later, or never",
    ]);
    expect(await reads('job')).toBe('app,hr');
  });

  it('undoes nothing that was revoked here, and lists it', async () => {
    const { run, directory } = setUp();
    const files = { groups: { staff: group('enabled', 'ann') } };
    await run(files);
    const named = <K extends string>(kind: K, name: string) => ({ kind, accountId, name });
    const document = JSON.stringify(policy('Deny', 'app'));
    const inlinePolicies = [{ name: 'stop', document }];
    const ann = await directory.change(testActor, async (change) => {
      await change.update(named('policy', 'all'), (old) => withVersion(old, { document, createdMs: nowMs }));
      await change.update(named('group', 'staff'), () => ({ inlinePolicies }));
      await change.create(named('group', 'barred'), { attachedPolicies: ['no-hr'] });
      return change.update(named('user', 'ann'), ({ keys, attachedPolicies, ...old }) => ({
        inlinePolicies: [...old.inlinePolicies, ...inlinePolicies],
        ...{ disabled: true, groups: ['barred', 'staff'], boundary: 'no-hr' },
        attachedPolicies: ['no-hr', ...attachedPolicies],
        keys: keys.map((key) => ({ ...key, disabled: true })),
      }));
    });
    await directory.change(testActor, (change) =>
      change.update(named('user', 'ann'), () => ({
        attachedPolicies: [...ann.attachedPolicies, 'AmazonS3FullAccess'],
      })),
    );
    await expect(run(files)).rejects.toThrow("user 'ann' exists and differs in its attached policies;");
    const { kept } = await run(files, { overwrite: true });
    expect(await directory.get(named('user', 'ann'))).toEqual(ann);
    expect(kept).toEqual([
      "policy 'all' keeps its document, which has a Deny that MinIO's lacks",
      "group 'staff' keeps the inline policy 'stop', which has a Deny",
      "user 'ann' stays disabled",
      "user 'ann' keeps its permissions boundary",
      "key 'ann' of user 'ann' stays disabled",
      "user 'ann' keeps the inline policy 'stop', which has a Deny",
      "user 'ann' keeps the policy 'arn:aws:iam::111:policy/no-hr', which has a Deny",
      "user 'ann' keeps the group 'barred', which has a Deny",
    ]);
    expect(await run(files)).toMatchObject({ kept, widened: [], user: { unchanged: ['ann'] } });
  });

  it.each([
    ['ann', { admin: true }, /can't replace the administrator 'ann'/],
    ['Ann', {}, /can't replace the user 'Ann'/],
    ['bob', {}, /key 'ann' belongs to user 'bob'/],
  ])("never takes over the store's user %s", async (name, fields, message) => {
    const { run, directory } = setUp();
    await directory.change(testActor, (change) =>
      change.create(
        { kind: 'user', accountId, name },
        { ...fields, keys: [change.makeKey({ accessKeyId: 'ann', secretAccessKey: 'another secret' }).key] },
      ),
    );
    await expect(run({}, { overwrite: true })).rejects.toThrow(message);
  });

  it('refuses a zip that is incomplete, damaged or too large, and quotes no secret', async () => {
    const { run } = setUp();
    const stored = exportZip(base, 0);
    const flipped = Buffer.from(stored.toString('latin1').replace('b/hr', 'b/hx'), 'latin1');
    await expect(run(flipped)).rejects.toThrow('policies.json is damaged');
    await expect(run(stored.subarray(0, stored.length / 2))).rejects.toThrow(/damaged|no complete file/);
    await expect(run(zipSync({ 'iam-assets/policies.json': Buffer.from('{}') }))).rejects.toThrow(
      'no complete file iam-assets/users.json',
    );
    await expect(run(zipSync({ 'iam-assets/policies.json': Buffer.from(secretKey) }))).rejects.toThrow(
      /policies.json is not valid JSON$/,
    );
    await expect(run({ users: { ann: { secretKey } } })).rejects.toThrow('users.json ann status');
    await expect(
      run(zipSync({ 'iam-assets/users.json': new Uint8Array(17 << 20) }, { level: 1 })),
    ).rejects.toMatchObject({ code: 'TooLarge' });
  });
});
