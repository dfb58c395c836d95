/** A store with its metadata in PostgreSQL moves in from MinIO's disks. */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MinioOnDisks } from '../../harness/migration/minio_on_disks.ts';
import { PlainClient } from '../../harness/migration/plain_client.ts';
import { ageDisks } from '../../harness/migration/server_on_disks.ts';
import { runS3d, s3dOutput } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, writeTestConfig } from '../../harness/test_config.ts';
import { patience } from './support.ts';

const bucket = 'photos';

test("keys are freed as they are copied, and don't look absent after PostgreSQL's own restore", async () => {
  await using minio = await MinioOnDisks.start({ disks: 4 });
  const objects = new Map([100, 300_000, 3_000_000].map((size) => [`key-${size}`, randomBytes(size)]));
  await minio.client.ok('PUT', { bucket });
  for (const [key, body] of objects) await minio.client.ok('PUT', { bucket, key, body });
  await minio.stop();
  await ageDisks(minio.paths);

  const config = await writeTestConfig({ nodes: 4, databases: 'postgres', rs: { data: 2, parity: 2 } });
  onTestFinished(() => config.remove());
  let server: ServerProcess | undefined;
  onTestFinished(async () => {
    await server?.kill('SIGKILL');
  });
  const start = async (): Promise<void> => {
    await server?.kill('SIGKILL');
    const logFile = join(config.directory, 'log');
    server = await ServerProcess.start({ name: 's3d', args: ['-config', config.file], logFile });
  };
  const words = (...args: string[]): string[] => ['admin', ...args, '-config', config.file];
  const admin = (...args: string[]): Promise<string> => s3dOutput(words(...args));

  // The store is made before it knows of MinIO, so that the copying can be paused before it begins.
  await start();
  await admin('jobs', 'pause', 'migration');
  const text = `${await readFile(config.file, 'utf8')}\n[minio]\ndisks = ${JSON.stringify(minio.paths)}\n`;
  await writeFile(config.file, text);
  await start();
  await server?.kill('SIGTERM');
  const name = /postgres(?:ql)?:\/\/[^/]+\/(\w+)/.exec(text)![1]!;
  await config.postgres!.sql(`create database older template ${name} owner s3d`);

  await start();
  const ca = await readFile(join(config.basePath, 'certs', 'ca.pem'), 'utf8');
  await using client = new PlainClient({ url: `https://127.0.0.1:${config.port}`, keys: testKeys, ca });
  await admin('migrate', 'free', '-as-copied', '-yes');
  await admin('jobs', 'resume', 'migration');
  await admin('migrate', 'finish', '-wait');
  await expect
    .poll(
      () =>
        minio.paths.flatMap((path) =>
          [...objects.keys()].filter((key) => existsSync(join(path, bucket, key))),
        ),
      patience,
    )
    .toEqual([]);
  await start();
  for (const [key, body] of objects)
    expect((await client.ok('GET', { bucket, key })).body.equals(body)).toBe(true);

  await server?.kill('SIGTERM');
  await writeFile(config.file, text.replace(`/${name}`, '/older'));
  await start();
  expect((await client.send('GET', { bucket, key: 'key-100' })).status).toBe(503);
  expect((await client.send('GET', { bucket })).status).toBe(503);
  const health = await runS3d(words('health'));
  expect(health.stdout).toContain("the metadata is from before some of MinIO's files were freed");
  expect(health.code).toBe(1);
});
