/** What the real MinIO was told to keep and delete still holds after the switch. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { MinioOnDisks } from '../../harness/migration/minio_on_disks.ts';
import { ServerOnDisks } from '../../harness/migration/server_on_disks.ts';
import { installConda } from '../programs.ts';

const bucket = 'data';
const patience = { timeout: 60_000, interval: 250 };

test('rules, excluded prefixes and the expiry of uploads move in, and mc purges', async () => {
  await using minio = await MinioOnDisks.start({ disks: 1 });
  for (const line of [
    'mb old/data',
    'version enable old/data --excluded-prefixes tmp/,*/_work --exclude-folders',
    'ilm rule add old/data --prefix few --noncurrent-expire-newer 1',
    'ilm rule add old/data --prefix all/ --expire-days 3 --expire-all-object-versions',
    'ilm rule add old/data --tags a=b --size-lt 1MiB --expire-delete-marker',
    'admin config set old api stale_uploads_expiry=2s',
  ])
    await minio.mc(...line.split(' '));
  const rules = JSON.parse(await minio.mc('ilm', 'rule', 'export', 'old/data')) as { Rules: unknown[] };
  for (const key of ['a/1', 'a/1', 'ab', 'few', 'tmp/1', 'tmp/2'])
    await minio.client.ok('PUT', { bucket, key, body: key });
  await minio.stop();

  await using s3d = await ServerOnDisks.on(minio.paths, { MINIO_API_STALE_UPLOADS_CLEANUP_INTERVAL: '1s' });
  await s3d.start();
  const alias = s3d.url.replace('//', `//${minio.keys.accessKeyId}:${minio.keys.secretAccessKey}@`);
  const options = {
    env: { HOME: s3d.directory, PATH: process.env['PATH'], MC_HOST_new: alias },
    timeout: 60_000,
  };
  const program = await installConda('mc', 'minio-client', { ignoresPath: true });
  const mc = async (line: string): Promise<string> =>
    (await promisify(execFile)(program, line.split(' '), options)).stdout;
  const { client } = s3d;
  expect(JSON.parse(await mc('ilm rule export new/data'))).toEqual(rules);
  await mc('ilm rule add --prefix none/ --expire-days 9 new/data');
  const edited: unknown = JSON.parse(await mc('ilm rule export new/data'));
  expect(edited).toMatchObject({ Rules: [...rules.Rules, { Expiration: { Days: 9 } }] });
  await mc('rm --force --purge new/data/a');
  for (const key of ['few', 'few', 'tmp/1']) await client.ok('PUT', { bucket, key, body: 'new' });
  await client.ok('DELETE', { bucket, key: 'tmp/2' });
  await client.ok('POST', { bucket, key: 'left', query: { uploads: '' } });
  await s3d.migrate('status', '-wait');
  await s3d.migrate('finish', '-lifecycle', 'start');

  expect(JSON.parse(await mc('ilm rule export new/data'))).toEqual(edited);
  await expect
    .poll(async () => (await client.list(bucket)).map(({ key }) => key), patience)
    .toEqual(['ab', 'few', 'few', 'tmp/1']);
  await expect
    .poll(async () => String((await client.ok('GET', { bucket, query: { uploads: '' } })).body), patience)
    .not.toContain('<Upload>');
  await mc('rb --force new/data');
});
