import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { fill } from '../harness/migration/fill.ts';
import { PlainClient } from '../harness/migration/plain_client.ts';
import { moveUnderFaults } from '../harness/migration/scenario.ts';
import { startSource, type Source } from '../harness/migration/sources.ts';
import { Target } from '../harness/migration/target.ts';
import { Random } from '../sim/random.ts';

const withVersions = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';

// Both wait for much of their time: for the volumes of SeaweedFS, for the lease after each kill, and in rests for the clients.
it.concurrent.each([
  ['minio', 'distributed', 'gateways = 2'],
  ['seaweedfs', 'filesystem', ''],
] as const)(
  'moves from %s to the %s backend, with clients and kills',
  { timeout: 600_000 },
  async (from, to, config) => {
    await using source = await startSource(from);
    await using old = new PlainClient(source);
    await using target = await Target.start(to, config);
    const random = new Random(1);
    const original = await fill(old, { objects: 450, random });
    expect(await moveUnderFaults({ source, original, target, random })).toMatchObject({ kills: 3 });
  },
);

it.concurrent('keeps the bytes of objects that SeaweedFS had before versioning', async () => {
  await using source = await startSource('seaweedfs');
  await using old = new PlainClient(source);
  await using target = await Target.start('filesystem');
  const bucket = 'photos';
  // The single version `a` makes a page end between the two versions of a key.
  const rewritten = Array.from({ length: 60 }, (_, at) => `k${at}`);
  const keys = ['a', 'deleted', 'grown', ...rewritten];
  await old.ok('PUT', { bucket });
  await old.ok('PUT', { bucket, key: 'z/' });
  await old.ok('PUT', { bucket, key: 'z/empty' });
  for (const key of keys) await old.ok('PUT', { bucket, key, body: 'old' });
  await old.ok('PUT', { bucket, query: { versioning: '' }, body: withVersions });
  for (const key of rewritten) await old.ok('PUT', { bucket, key, body: 'new' });
  await old.ok('PUT', { bucket, key: 'grown', body: 'longer' });
  await old.ok('DELETE', { bucket, key: 'deleted' });

  await target.addRemote(source.url);
  await target.admin('migrate', 'start', 'old', '-wait');
  const read = async (key: string, query = {}) =>
    (await target.read((client) => client.send('GET', { bucket, key, query }))).body.toString();
  expect(await read('k0', { versionId: 'null' })).toBe('old');
  for (const verb of ['verify', 'finish']) await target.admin('migrate', verb);
  for (const key of keys) expect(await read(key, { versionId: 'null' }), key).toBe('old');
  for (const key of rewritten) expect(await read(key)).toBe('new');
  expect(await read('deleted')).toContain('NoSuchKey');
  expect(await target.admin('migrate', 'compare')).toContain('0 different, 0 unknown');
  await target.admin('remote', 'remove', 'old');
  await expect(target.admin('migrate', 'compare')).rejects.toThrow("no remote 'old'");
});

describe('s3d admin migrate', () => {
  const stack = new AsyncDisposableStack();
  let source: Source;
  let old: PlainClient;
  let target: Target;
  beforeAll(async () => {
    source = stack.use(await startSource('minio'));
    old = stack.use(new PlainClient(source));
    target = stack.use(await Target.start('filesystem', '[lifecycle]\ndebug_day = "100ms"'));
    await target.addRemote(source.url);
  });
  afterAll(() => stack.disposeAsync());

  async function makeBucket(bucket: string) {
    await old.ok('PUT', { bucket });
    for (const key of ['kept', 'tmp/old']) await old.ok('PUT', { bucket, key, body: key });
    return {
      migrate: (...args: string[]) => target.admin('migrate', ...args, '-bucket', bucket),
      status: async (key: string, query = {}) =>
        (await target.read((client) => client.send('GET', { bucket, key, query }))).status,
    };
  }

  it('carries the settings, and starts lifecycle rules last and on request', async () => {
    const bucket = 'photos';
    const { migrate, status } = await makeBucket(bucket);
    const deny = { Effect: 'Deny', Principal: '*', Action: 's3:*', Resource: 'arn:aws:s3:::photos/*' };
    const settings = {
      policy: JSON.stringify({ Version: '2012-10-17', Statement: [deny] }),
      tagging: '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>',
      lifecycle:
        '<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>',
    };
    for (const [name, body] of Object.entries(settings))
      await old.ok('PUT', { bucket, query: { [name]: '' }, body });
    const body = '{"quota":1000000,"quotatype":"hard"}';
    await old.ok('PUT', { bucket: 'minio', key: 'admin/v3/set-bucket-quota', query: { bucket }, body });

    expect(await migrate('start', 'old', '-dry-run')).toMatch(
      /can move, with tagging, lifecycle .*, policy, quota/,
    );
    expect(await status('')).toBe(404);
    expect(await migrate('start', 'old', '-wait')).toMatch(/photos +old +copied +2 /);
    expect(JSON.parse(await migrate('status', '-json'))).toMatchObject({
      migrations: [{ total_versions: 2, total_bytes: 11, seconds_left: null, bytes_per_second: null }],
    });
    expect(await migrate('start', 'old')).toContain('was started before');
    await expect(migrate('finish')).rejects.toThrow('until a verification is clean');
    await expect(target.admin('remote', 'remove', 'old')).rejects.toThrow('the migration of bucket photos');
    expect(await migrate('verify')).toContain('verified');
    await expect(migrate('finish')).rejects.toThrow(/deleted permanently: 1 .* tmp\/old/);
    expect([await status('tmp/old'), await status('', { lifecycle: '' })]).toEqual([200, 404]);
    expect(await migrate('finish', '-lifecycle', 'start')).toContain('finished');
    await expect.poll(() => status('tmp/old')).toBe(404);
    expect(await status('kept')).toBe(200);
  });

  it('reports an object that was written to the source too late', async () => {
    const { migrate, status } = await makeBucket('late');
    await migrate('start', 'old', '-wait');
    await old.ok('PUT', { bucket: 'late', key: 'straggler', body: 'x' });
    await expect(migrate('verify')).rejects.toThrow('different');
    expect(await migrate('report')).toContain('late/straggler');
    await expect(migrate('finish')).rejects.toThrow('until a verification is clean');
    await migrate('finish', '-accept-losses');
    expect(await status('straggler')).toBe(200);
  });

  it('finishes in one command, which fails on a difference', async () => {
    const { migrate, status } = await makeBucket('waited');
    await migrate('start', 'old', '-wait');
    await old.ok('PUT', { bucket: 'waited', key: 'straggler', body: 'x' });
    await expect(migrate('finish', '-wait')).rejects.toThrow('migrate report -bucket waited');
    expect(await migrate('status', '-wait')).toMatch(/waited +old +different/);
    expect(await migrate('finish', '-wait')).toMatch(/waited +old +finished/);
    expect(await status('straggler')).toBe(200);
  });

  it('starts again after a trial, and continues on request', async () => {
    const bucket = 'trial';
    const { migrate, status } = await makeBucket(bucket);
    const body =
      '<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>none/</Prefix></Filter><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>';
    await old.ok('PUT', { bucket, query: { lifecycle: '' }, body });
    const remove = (key: string) => target.read((client) => client.ok('DELETE', { bucket, key }));
    const move = async (...flags: string[]) => {
      // A start is refused while the last migration is being cleaned up.
      const plan = await vi.waitFor(() => migrate('start', 'old', ...flags), { timeout: 20_000 });
      for (const verb of ['verify', 'finish']) await migrate(verb);
      expect([await status('kept'), await status('', { lifecycle: '' })]).toEqual([200, 200]);
      return plan;
    };
    await move();
    for (const key of ['kept', 'tmp/old']) await remove(key);
    await move();
    await remove('kept');
    expect(await migrate('start', 'old')).toContain('nothing is copied');
    await expect(migrate('verify')).rejects.toThrow('is not compared');
    expect(await move('-continue')).toContain('deleted here can return');
  });

  it('refuses to replicate to the source before the finish, also under a second name', async () => {
    const bucket = 'back';
    const { migrate } = await makeBucket(bucket);
    await old.ok('PUT', { bucket, query: { versioning: '' }, body: withVersions });
    await target.addRemote(source.url, 'alias');
    await migrate('start', 'old');
    const replicate = async (remote: string) => {
      const body = `<ReplicationConfiguration><Role>arn:s3d:remote:::${remote}</Role><Rule><Status>Enabled</Status><Destination><Bucket>arn:aws:s3:::back</Bucket></Destination></Rule></ReplicationConfiguration>`;
      return (await target.read((client) => client.send('PUT', { bucket, query: { replication: '' }, body })))
        .status;
    };
    expect([await replicate('old'), await replicate('alias')]).toEqual([409, 409]);
    for (const verb of ['verify', 'finish']) await migrate(verb);
    expect(await replicate('alias')).toBe(200);
  });

  it('says that MinIO may hide keys, and copies those that are read', async () => {
    const { migrate, status } = await makeBucket('hiding');
    for (const key of ['kept/read', 'kept/unread']) await old.ok('PUT', { bucket: 'hiding', key, body: 'x' });
    for (const args of [['start', 'old', '-dry-run'], ['start', 'old', '-wait'], ['report']])
      expect(await migrate(...args)).toContain("MinIO doesn't list a/b");
    expect(await status('kept/read')).toBe(200);
    await expect(migrate('verify')).rejects.toThrow('has now been copied');
    for (const verb of ['verify', 'finish']) await migrate(verb);
    expect([await status('kept/read'), await status('kept/unread')]).toEqual([200, 404]);
  });

  it('refuses wrong names', async () => {
    await expect(target.admin('migrate', 'start', 'other')).rejects.toThrow("no remote 'other'");
    await expect(target.admin('migrate', 'start', 'old', '-bucket', 'absent')).rejects.toThrow(
      'absent: refused',
    );
    await expect(target.admin('migrate', 'start', 'old', '-account', '9')).rejects.toThrow("account '9'");
    await expect(target.admin('migrate', 'finish', '-bucket', 'absent')).rejects.toThrow('no such migration');
  });

  it('answers 503 and warns when the source is gone, until it is cancelled', async () => {
    const { migrate, status } = await makeBucket('lost');
    await target.admin('jobs', 'pause', 'migration');
    await migrate('start', 'old');
    expect(await migrate('pause')).toContain('paused');
    await expect(migrate('status', '-wait')).rejects.toThrow('is paused');
    await source[Symbol.asyncDispose]();
    await target.admin('jobs', 'resume', 'migration');
    await migrate('resume');
    expect(await status('kept')).toBe(503);
    await expect.poll(() => migrate('status')).toContain('lost keeps trying');
    await expect
      .poll(() => target.admin('health').catch(String))
      .toContain('the migration of 1 bucket does not advance');
    await migrate('cancel');
    expect(await status('kept')).toBe(404);
  });
});
