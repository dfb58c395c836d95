import { randomBytes } from 'node:crypto';
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { FolderServer, rootKey } from '../../harness/folder_server.ts';

const patience = { timeout: 40_000, interval: 300 };

async function start(server: FolderServer, config: string) {
  await writeFile(server.path('extra.toml'), config);
  await mkdir(server.path('data'));
  await server.start(['data'], { MINIO_EXTRA_CONFIG: server.path('extra.toml') });
  const post = (path: string, { key = rootKey, body = {} } = {}): Promise<Response> =>
    fetch(`http://127.0.0.1:${server.port + 1000}${path}`, {
      method: 'POST',
      headers: { authorization: `Basic ${btoa(`${key.accessKeyId}:${key.secretAccessKey}`)}` },
      body: Object.keys(body).length === 0 ? null : JSON.stringify(body),
    });
  return { post, admin: (words: string) => server.run(['admin', ...words.split(' ')]) };
}

test('backs up one folder, names its keys, and keeps the content of the newest backup', async () => {
  await using server = await FolderServer.create();
  const { admin, post } = await start(
    server,
    '[gc]\ndelay = "1s"\ninterval = "1s"\nkeep_for_backup = "1GiB"\n[objects]\ninline = "1KiB"',
  );
  const files = async (): Promise<number> =>
    (await readdir(server.path('data'), { recursive: true })).filter((name) =>
      /\/[0-9a-f]{64}-\d+$/.test(name),
    ).length;
  const s3 = server.client();
  await s3.createBucket({ Bucket: 'photos' });
  const object = { Bucket: 'photos', Key: 'cat' };
  await s3.putObject({ ...object, Body: randomBytes(300_000), ServerSideEncryption: 'AES256' });
  const made = await admin('db backup first');
  expect(made).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('needs these encryption keys') as string,
  });
  const verified = JSON.parse((await admin('db verify first -json')).stdout) as Record<string, unknown>;

  await s3.deleteObject(object);
  const pending = async (): Promise<string | undefined> => {
    const authorization = `Basic ${btoa(`${rootKey.accessKeyId}:${rootKey.secretAccessKey}`)}`;
    const metrics = await fetch(`http://127.0.0.1:${server.port + 1000}/metrics`, {
      headers: { authorization },
    });
    return /^s3d_gc_pending_objects (\d+)/m.exec(await metrics.text())?.[1];
  };
  // Inline content is in the backup itself, so the pass that frees it has also looked at the file.
  await s3.putObject({ ...object, Body: 'small' });
  await s3.deleteObject(object);
  await expect.poll(pending, patience).toBe('1');
  expect(await files()).toBe(1);

  const record = { cluster: verified['cluster'], index: 0, last_write: '2999-01-01T00:00:00Z' };
  expect((await post('/metadata/backup/record', { body: record })).status).toBe(400);
  const user = await post('/users', { body: { name: 'bob', account_id: '111111111111', admin: true } });
  const key = (await user.json()) as { access_key_id: string; secret_access_key: string };
  const bob = { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  expect((await post('/metadata/backup', { key: bob })).status).toBe(403);

  expect(await admin('db status')).toMatchObject({ code: 0 });
  expect((await admin('db snapshot')).stderr).toContain('has no database replicas');
});

test('makes scheduled backups of one folder, and warns when they fail', async () => {
  await using server = await FolderServer.create();
  const folder = server.path('backups');
  await mkdir(folder);
  const { admin, post } = await start(server, `[backup]\npath = "${folder}"`);
  const health = async (): Promise<unknown> =>
    (await fetch(`http://127.0.0.1:${server.port + 1000}/health`)).json();
  await expect.poll(() => readdir(folder), patience).toEqual([expect.stringMatching(/\.backup$/)]);
  expect(await admin(`db verify backups/${(await readdir(folder)).join()}`)).toMatchObject({ code: 0 });
  expect(await health()).toEqual({ status: 'ok' });
  await rm(folder, { recursive: true });
  await post('/jobs/backup/run');
  await expect.poll(health, patience).toMatchObject({ warnings: [expect.stringContaining('has failed')] });
});
