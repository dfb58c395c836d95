/** A machine beside MinIO that becomes a cluster in the middle of its move. */
import { cp, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { noise } from '../harness/migration/minio_contents.ts';
import { MinioOnDisks } from '../harness/migration/minio_on_disks.ts';
import { PlainClient } from '../harness/migration/plain_client.ts';
import { ServerHosts } from '../harness/server_hosts.ts';
import { HostsClient } from '../harness/server_hosts_client.ts';

test("new hosts join, and know the first one's disks of MinIO", async () => {
  await using minio = await MinioOnDisks.start({ disks: 6 });
  const object = { bucket: 'old', key: 'large' };
  await minio.client.ok('PUT', { bucket: object.bucket });
  await minio.client.ok('PUT', { ...object, body: noise(300_000) });
  await minio.stop();
  const hosts = await ServerHosts.open(3);
  onTestFinished(() => hosts.close());
  hosts.env = { MINIO_ROOT_USER: minio.keys.accessKeyId, MINIO_ROOT_PASSWORD: minio.keys.secretAccessKey };
  const names = minio.paths.map((_, at) => `data${at + 1}`);
  for (const [at, name] of names.entries())
    await cp(minio.paths[at]!, join(hosts.disksOf(1), name), { recursive: true });
  const client = new HostsClient(hosts);
  hosts.start(1, [`${hosts.disks}/data{1...6}`]);
  await client.printed([1], 's3d ready');
  await hosts.kill(1, 'SIGTERM');

  const line = [`http://host1${hosts.disks}/data{1...6}`, `http://host{2...3}${hosts.disks}/data{1...2}`];
  for (const host of [2, 3])
    for (const name of names.slice(0, 2)) await mkdir(join(hosts.disksOf(host), name));
  for (const host of [2, 3, 1]) hosts.start(host, line);
  await client.printed([1, 2, 3], 's3d ready');
  await hosts.kill(1, 'SIGTERM');
  hosts.start(1, line);
  await client.printed([1], 's3d ready');
  for (const host of [1, 2, 3]) {
    expect(await hosts.config(host)).toMatchObject({
      rs: { data: 3, parity: 3 },
      minio: {
        disks: [],
        host_disks: names.map((name) => ({ host: 'host1', path: join(hosts.disks, name) })),
      },
    });
    await using s3 = new PlainClient({ url: `http://${hosts.address(host)}:9000`, keys: minio.keys });
    await expect.poll(async () => (await s3.send('GET', object)).body.equals(noise(300_000))).toBe(true);
  }
});
