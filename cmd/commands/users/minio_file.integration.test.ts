import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { administrators } from '../../../admin/http/authenticate.ts';
import { serveAdmin } from '../../../admin/server.ts';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { exportZip } from '../../../iam/minio/testing/export_zip.ts';
import { memoryDirectory } from '../../../iam/testing/memory_directory.ts';
import { runInProcess } from '../testing/run_in_process.ts';
import { minioUserRoutes } from '../../../admin/users/minio_routes.ts';

const main = {
  accessKeyId: 'AKMAIN',
  secretAccessKey: 'secret-of-main',
  accountId: '111',
  displayName: 'main',
  admin: true,
  policy: [],
};

test("user import takes MinIO's zip, and prints what it leaves out", async () => {
  const folder = await mkdtemp(join(tmpdir(), 's3d-minio-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const { directory, credentials } = memoryDirectory({ configured: [main] });
  const [port, region, ignore] = [await freePortBlock(), 'us-east-1', () => undefined];
  const server = await serveAdmin({
    ...{ host: '127.0.0.1', port, directory, region, mayReadMetrics: () => false },
    view: {},
    featureRoutes: [minioUserRoutes],
    authenticate: administrators({ credentials, region, clock: Date.now }),
    logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  } as unknown as Parameters<typeof serveAdmin>[0]);
  onTestFinished(() => server.close());
  const [file, url] = [join(folder, 'export'), `http://127.0.0.1:${port}`];
  const env = {
    HOME: folder,
    AWS_ENDPOINT_URL: url,
    S3D_ACCESS_KEY_ID: main.accessKeyId,
    S3D_SECRET_ACCESS_KEY: main.secretAccessKey,
  };
  const run = (...flags: string[]) =>
    runInProcess(['admin', 'user', 'import', file, '-url', url, ...flags], env);
  const key = { secretKey: 'secret-from-minio', status: 'enabled' };
  await writeFile(file, exportZip({ users: { ann: key }, svcaccts: { job: { ...key, parent: 'root' } } }));

  const dry = await run('-dry-run', '-account', '222');
  expect(dry.stdout).toBe(
    'user ann would be created\naccount: 222\n1 would be created, 0 would be replaced, 0 unchanged\n',
  );
  expect(dry.stderr).toMatch(/key 'job': is left out.*-minio-root/);
  const { stdout } = await run('-minio-root', 'root', '-json');
  expect(JSON.parse(stdout)).toMatchObject({ created: ['ann', 'root'], skipped_keys: [], dry_run: false });
  expect(await credentials.findCurrent('job')).toMatchObject({
    accountId: '111',
    secretAccessKey: key.secretKey,
  });

  await writeFile(file, exportZip({ users: { ann: { ...key, status: 'disabled' } } }));
  await run('-overwrite');
  await writeFile(file, exportZip({ users: { ann: key }, svcaccts: { more: { ...key, parent: 'ann' } } }));
  expect((await run('-overwrite')).stderr).toMatch(
    /kept: user 'ann' stays disabled\n.*more access: key 'more' of user 'ann' is new\n$/s,
  );

  await writeFile(file, '{"version": 1, "users": []}');
  expect((await run('-account', '222')).stderr).toContain("only for MinIO's zip");
});
