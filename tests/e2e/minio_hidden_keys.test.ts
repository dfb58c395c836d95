/** Moves in from a running MinIO that has keys below other keys, which its listings leave out. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { MinioOnDisks } from '../harness/migration/minio_on_disks.ts';
import { Target } from '../harness/migration/target.ts';

const withVersions = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';

describe.each([
  { name: 'one disk', disks: 1 },
  { name: '4 disks', disks: 4 },
  { name: 'two erasure sets', disks: 8 },
])('$name', ({ disks }) => {
  const stack = new AsyncDisposableStack();
  let minio: MinioOnDisks;
  let target: Target;
  beforeAll(async () => {
    const env = disks === 8 ? { MINIO_ERASURE_SET_DRIVE_COUNT: '4' } : {};
    minio = stack.use(await MinioOnDisks.start({ disks, env }));
    target = stack.use(await Target.start('filesystem'));
    await target.addRemote(minio.url);
  });
  afterAll(() => stack.disposeAsync());

  /** Each step writes a key, or after a minus deletes it. Returns the versions as `listedHere` does. */
  async function fill(bucket: string, steps: readonly string[]): Promise<string[]> {
    await minio.client.ok('PUT', { bucket });
    if (bucket !== 'unversioned')
      await minio.client.ok('PUT', { bucket, query: { versioning: '' }, body: withVersions });
    const versions: string[] = [];
    for (const step of steps) {
      const key = step.replace(/^-/, '');
      const body = key !== step || /\/$|empty/.test(key) ? '' : key;
      const { headers } = await minio.client.ok(key === step ? 'PUT' : 'DELETE', { bucket, key, body });
      versions.push(`${key} ${String(headers['x-amz-version-id'] ?? 'null')}`);
    }
    return versions.sort();
  }

  async function listedHere(bucket: string): Promise<string[]> {
    return (await target.read((client) => client.list(bucket))).map(({ key, id }) => `${key} ${id}`).sort();
  }

  async function migrate(bucket: string, ...commands: string[]): Promise<string> {
    let printed = '';
    for (const command of commands)
      printed = await target.admin('migrate', ...command.split(' '), '-bucket', bucket);
    return printed;
  }

  // With several sets, `a/` helps only if it lies in the set of `a`.
  if (disks < 8)
    it.each(['deleted', 'live', 'unversioned'])('copies what is below a/ and a %s key a', async (bucket) => {
      const names = ['0', ' s', '.git/x', 'b', 'b/', 'b/c', 'b/c/', 'b/c/d', 'd/e/f', 'empty', 'f/'];
      const aroundOwnFile = ['w', 'x/1', 'xa', 'xl', 'xl-', 'xml', 'y/1', 'é'];
      const versions = await fill(bucket, [
        ...['a', 'a/', 'z', ...[...names, ...aroundOwnFile].map((name) => `a/${name}`)],
        ...(bucket === 'unversioned' ? [] : ['a/0', 'a/gone', '-a/gone', '-a/b', 'a/b/c/d']),
        ...(bucket === 'deleted' ? ['-a'] : []),
      ]);
      await migrate(bucket, 'start old -wait', 'verify');
      await minio.client.ok('PUT', { bucket, key: 'a/late', body: 'late' });
      await expect(migrate(bucket, 'verify')).rejects.toThrow(`${bucket}/a/late`);
      await migrate(bucket, 'verify', 'finish');
      expect((await listedHere(bucket)).filter((one) => !one.startsWith('a/late'))).toEqual(versions);
      const { body } = await target.read((client) => client.ok('GET', { bucket, key: 'a/b/c/d' }));
      expect(body.toString()).toBe('a/b/c/d');
    });

  it('says at verify and finish that keys below a deleted key are unchecked', async () => {
    await fill('silent', ['a', '-a', 'a/0']);
    await migrate('silent', 'start old -wait');
    const flags = ['-bucket', 'silent', '-config', target.configFile];
    for (const verb of ['verify', 'finish']) {
      const { code, stderr } = await runInProcess(['admin', 'migrate', verb, ...flags]);
      expect(code).toBe(0);
      expect(stderr).toMatch(/silent: keys: MinIO .* delete marker, so such keys are unchecked/);
    }
  });

  it('copies a hidden folder of which one key is known, and names what is unchecked', async () => {
    const bucket = 'known';
    const keys = Array.from({ length: 30 }, (_, at) => `a/d/${at}`);
    const versions = await fill(bucket, ['a', '-a', 'a/empty', ...keys, 'a/d/1', '-a/d/2', 'a/d/e/f']);
    await migrate(bucket, 'start old -wait');
    if (disks < 8) {
      for (const key of ['a/d/0', 'a/empty'])
        await target.read((client) => client.ok('GET', { bucket, key }));
      await expect(migrate(bucket, 'verify')).rejects.toThrow('has now been copied');
    }
    await migrate(bucket, 'verify');
    expect(await migrate(bucket, 'report')).toContain('"a/" is unchecked');
    await target.read((client) => client.ok('GET', { bucket, key: 'a/empty' }));
    expect(await listedHere(bucket)).toEqual(versions);
  });

  if (disks === 1)
    it('searches behind the first page of objects, and through pages of hidden keys', async () => {
      const many = (folder: string): string[] => Array.from({ length: 1010 }, (_, at) => `${folder}${at}`);
      const versions = await fill('many', ['a', 'a/', 'a/0', ...many('m'), 'z', 'z/', ...many('z/y')]);
      expect(await migrate('many', 'start old -wait')).toMatch(/copied +2025 /);
      expect(await listedHere('many')).toEqual(versions);
    });
});
