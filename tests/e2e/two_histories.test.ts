import { mkdir, rename, rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { FolderServer } from '../harness/folder_server.ts';

const Bucket = 'data';
const saying = (text: string): unknown => expect.stringContaining(text);

test('if one of three disks is recovered and the others go on, the operator chooses between the histories', async () => {
  await using server = await FolderServer.create();
  const start = () => server.start(['d{1...3}']);
  const put = (Key: string) => server.client().putObject({ Bucket, Key, Body: Key });
  const keys = async () => (await server.client().listObjectsV2({ Bucket })).Contents?.map(({ Key }) => Key);
  const unmount = (name: string) =>
    rename(server.path(name), server.path(`${name}.away`)).then(() => mkdir(server.path(name)));
  const mount = (name: string) =>
    rm(server.path(name), { recursive: true }).then(() =>
      rename(server.path(`${name}.away`), server.path(name)),
    );
  await start();
  await server.client().createBucket({ Bucket });
  await put('shared');
  await server.stop();

  await Promise.all(['d1', 'd2'].map(unmount));
  const alone = await server.run(['recover', '-disks', 'd1,d2,d3', '-yes'], server.env);
  expect(alone, alone.stderr).toMatchObject({ code: 0, stdout: saying('would go on as a second store') });

  await Promise.all([mount('d1'), mount('d2'), unmount('d3')]);
  await start();
  await put('of the two');
  await server.stop();

  await mount('d3');
  await start();
  await expect
    .poll(() => keys().catch((error: unknown) => error))
    .toMatchObject({ $metadata: { httpStatusCode: 503 }, message: saying('two histories') });
  const { stdout } = await server.run(['admin', 'health']);
  const words = /'s3d (recover -disks \S+ -database \w+)'/.exec(stdout)?.[1]?.split(' ') ?? [];
  await server.stop();
  const back = await server.run([...words, '-yes'], server.env);
  expect(back, stdout + back.stderr).toMatchObject({ code: 0, stdout: saying('damaged-000001.') });
  await start();
  expect(await keys()).toEqual(['of the two', 'shared']);
});
