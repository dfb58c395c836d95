import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { ArchiveUnavailableError } from '../../s3db/backup/archive/archive_store.ts';
import { BucketStore } from './bucket_store.ts';

/** Returns a store whose requests get these answers, one each. */
async function storeWith(answers: RequestListener[]): Promise<BucketStore> {
  const server = createServer((request, response) => answers.shift()?.(request, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/bucket/db`);
  return new BucketStore(url, { region: 'r', accessKeyId: 'AK', secretAccessKey: 'secret', ca: undefined });
}

function answer(status: number, body: string | Buffer = ''): RequestListener {
  return (_, response) => response.writeHead(status).end(body);
}

const hangUp: RequestListener = (request) => request.socket.destroy();

test('a file comes back byte for byte, also after a server error and if it looks like an error', async () => {
  const file = Buffer.from('\xff<Error>', 'latin1');
  const store = await storeWith([answer(507), answer(200, file), answer(404)]);
  expect(await store.get('base')).toEqual(file);
  expect(await store.get('other')).toBeUndefined();
});

test.each([
  ['answered 403 AccessDenied', [answer(403, '<Error><Code>AccessDenied</Code>')]],
  ['answered 503 without an error code', [hangUp, answer(500), answer(503)]],
  ["can't be reached: socket hang up", [answer(500), hangUp, hangUp]],
])('the last failure is reported: %s', async (message, answers) => {
  const store = await storeWith(answers);
  await expect(store.get('base')).rejects.toEqual(
    new ArchiveUnavailableError(`${store.location} ${message}`),
  );
  expect(answers).toEqual([]);
});
