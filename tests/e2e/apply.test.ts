import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { runS3d, s3dOutput } from '../harness/run_s3d.ts';
import { S3Caller } from '../harness/s3_caller.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { testRegion, writeTestConfig } from '../harness/test_config.ts';

const env = { SHOP_SECRET: 'the-private-secret-of-the-shop' };
const declaration = `
[buckets.photos]
versioning = "Enabled"
[users.shop]
policy = { bucket = "photos", prefix = "shop/", access = "write" }
keys = [
  { access_key_id = "shop-1", secret_access_key_env = "SHOP_SECRET" },
  { access_key_id = "leaked", secret_access_key_env = "SHOP_SECRET" },
]
`;

test.each([
  { backend: 'filesystem', nodes: 0, databases: 0 },
  { backend: 'distributed', nodes: 3, databases: 1 },
])(
  'a store with the $backend backend starts as it is declared, also after kill -9',
  async ({ backend, ...parts }) => {
    const config = await writeTestConfig({
      ...parts,
      rs: { data: 2, parity: 1 },
      extra: '[apply]\nfile = "../store.toml"',
    });
    onTestFinished(() => config.remove());
    const file = join(config.directory, 'store.toml');
    const logFile = join(config.directory, 'log');
    const args = ['-config', config.file, '-backend', backend];
    const admin = (...words: string[]): Promise<string> =>
      s3dOutput(['admin', ...words, '-config', config.file], { env });
    const put = async (accessKeyId: string, path: string): Promise<number> => {
      const ca = await readFile(join(config.basePath, 'certs/ca.pem'), 'utf8');
      const keys = { accessKeyId, secretAccessKey: env.SHOP_SECRET };
      const caller = new S3Caller({ host: '127.0.0.1', port: config.port, ca, region: testRegion, ...keys });
      return (await caller.call({ method: 'PUT', path }).finally(() => caller.close())).status;
    };

    if (backend === 'filesystem') {
      await writeFile(file, declaration.replace('versioning', 'versoning'));
      expect(await runS3d(args, { env })).toMatchObject({
        code: 78,
        stderr: expect.stringContaining(`${file}: buckets.photos.versoning: unknown key`) as unknown,
      });
    }

    await writeFile(file, declaration);
    const first = await ServerProcess.start({ name: 'first', args, env, logFile });
    try {
      expect([await put('shop-1', '/photos/shop/a'), await put('shop-1', '/photos/a')]).toEqual([200, 403]);
      await admin('key', 'remove', 'leaked');
    } finally {
      await first.kill('SIGKILL');
    }

    const second = await ServerProcess.start({ name: 'second', args, env, logFile });
    try {
      expect(await put('shop-1', '/photos/shop/b')).toBe(200);
      expect(await admin('apply', file, '-dry-run')).toBe(
        'would change users.shop\n    + keys.leaked.secret_access_key = "(secret)"\n1 change would be made\n',
      );
    } finally {
      expect(await second.kill('SIGTERM')).toMatchObject({ code: 0 });
    }
    expect(await readFile(logFile, 'utf8')).not.toContain(env.SHOP_SECRET);
  },
);
