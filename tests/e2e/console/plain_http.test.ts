import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { expect, test } from 'vitest';
import { FolderServer, rootKey } from '../../harness/folder_server.ts';
import { drop, openBrowser, signIn } from './browser.ts';

test('the console of s3d server works over plain HTTP, from another machine and through a mapped port', async () => {
  await using server = await FolderServer.create();
  await server.start(['data', '--console-address', `127.0.0.1:${server.port + 1}`], {
    MINIO_DEFAULT_BUCKETS: 'photos',
  });
  const mapped = createServer(
    (socket) => void pipeline(socket, connect(server.port + 1, '127.0.0.1'), socket, () => undefined),
  );
  await once(mapped.listen(server.port + 2, '127.0.0.1'), 'listening');
  // Browsers trust loopback as they do HTTPS, so the page needs another name.
  const { page, problems } = await openBrowser(server.folder, [
    '--host-resolver-rules=MAP nas.test 127.0.0.1',
    '--no-proxy-server',
  ]);
  try {
    await page.goto(`http://nas.test:${server.port + 2}/`);
    expect(await page.evaluate('isSecureContext')).toBe(false);
    await signIn(page, rootKey);
    await page.getByRole('link', { name: 'photos' }).first().click();
    await page.getByText('Nothing here yet').waitFor();
    const content = randomBytes(9 * 1024 ** 2);
    await writeFile(server.path('cat'), content);
    await drop(page, [server.path('cat')]);
    const s3 = server.client();
    await expect
      .poll(async () => (await s3.listObjectsV2({ Bucket: 'photos' })).KeyCount, { timeout: 60_000 })
      .toBe(1);
    const { Body } = await s3.getObject({ Bucket: 'photos', Key: 'cat' });
    expect(content.equals(await Body!.transformToByteArray())).toBe(true);
    expect(problems).toEqual([]);
  } finally {
    await page.context().close();
    mapped.close();
  }
});
