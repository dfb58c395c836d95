/** Audit entries that wait when a server is killed. */
import { once } from 'node:events';
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { FolderServer } from '../../harness/folder_server.ts';
import { MinioOnDisks } from '../../harness/migration/minio_on_disks.ts';

const patient = { timeout: 30_000 };

test("entries in QUEUE_DIR outlast kill -9, MinIO's too, and health tells of a possible loss", async () => {
  let taken = '';
  let isDown = true;
  const receiver = createServer((request, response) => {
    void text(request).then(
      (body) => {
        if (!isDown) taken += body;
        response.writeHead(isDown ? 503 : 200).end();
      },
      () => response.destroy(),
    );
  });
  await once(receiver.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => receiver.close().closeAllConnections());
  await using server = await FolderServer.create();
  const inMemory = {
    MINIO_AUDIT_WEBHOOK_ENABLE: 'on',
    MINIO_AUDIT_WEBHOOK_ENDPOINT: `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`,
  };
  const onDisk = { ...inMemory, MINIO_AUDIT_WEBHOOK_QUEUE_DIR: server.path('queue') };
  const folder = server.path('queue', 'minio-http-audit-_');
  const disks = ['1', '2', '3', '4'].map((name) => server.path(name));
  for (const disk of disks) await mkdir(disk);
  const restart = async (env: Record<string, string>, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> => {
    await server.stop(signal);
    // A new container has only the disks.
    await rm(server.path('run'), { recursive: true });
    await mkdir(server.path('run'));
    await server.start(disks, env);
  };
  const get = async (port: number, path: string): Promise<string> =>
    (await fetch(`http://127.0.0.1:${port}/${path}`)).text();
  const health = (): Promise<string> => get(server.port + 1000, 'health');
  const expectWarning = async (): Promise<void> => {
    expect(await health()).toContain('audit entries may have been lost');
    // Otherwise the warning lasts for an hour.
    for (const disk of disks) await rm(join(disk, '.s3d.sys', '.unsent-audit.lost'), { force: true });
  };
  const keysIn = (body: string): number => new Set(body.match(/key-\d+/g)).size;
  const stored = async (): Promise<string> =>
    (await Promise.all((await readdir(folder)).map((name) => readFile(join(folder, name), 'latin1')))).join();

  await using minio = await MinioOnDisks.start({ disks: 1, env: onDisk });
  await minio.client.ok('PUT', { bucket: 'qzjx' });
  await expect.poll(stored, patient).toContain('qzjx');
  await minio.stop();

  await restart(inMemory);
  await get(server.port, 'files/lost');
  await server.stop('SIGKILL');
  // The warning doesn't depend on one disk.
  await rm(server.path('1', '.s3d.sys', '.unsent-audit.0'));
  await restart(onDisk);
  await expectWarning();

  await Promise.all(Array.from({ length: 50 }, (_, at) => get(server.port, `files/key-${at}`)));
  await expect.poll(async () => keysIn(await stored()), patient).toBe(50);
  await restart(onDisk);
  await expectWarning();
  await restart(onDisk, 'SIGTERM');
  isDown = false;
  await expect.poll(() => readdir(folder), patient).toEqual([]);
  expect(keysIn(taken)).toBe(50);
  expect(taken).toContain('"bucket":"qzjx"');
  await expect.poll(health, patient).not.toMatch(/audit|events/);
}, 240_000);
