import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { ApiError, Client, TransportError } from '../../../sdk/typescript/src/index.ts';
import { otherKeys, testKeys } from '../../harness/test_config.ts';
import { oddKeys, startAdminStore, type AdminStore } from './store.ts';

const bucket = 'sdk';
let store: AdminStore;
let client: Client;

beforeAll(async () => {
  store = await startAdminStore('filesystem');
  client = new Client({ ...store, ...testKeys });
  await client.createBucket({ name: bucket });
});
afterAll(async () => {
  client.close();
  await store.stop();
});

async function refusal(call: Promise<unknown>): Promise<string> {
  const error = await call.catch((thrown: unknown) => thrown);
  if (!(error instanceof ApiError)) throw new Error('expected an ApiError', { cause: error });
  return `${error.status} ${error.code}`;
}

it.each(oddKeys)('stores, lists, reads and deletes the key %j', async (key) => {
  await client.putObject({ bucket, key, body: key, tag: ['odd=a+b c', 'other='] });
  expect((await client.listObjects({ bucket, prefix: key, tag: 'odd=a+b c' })).objects).toMatchObject([
    { key },
  ]);
  expect(await (await client.getObject({ bucket, key })).bytes()).toEqual(Buffer.from(key));
  await client.deleteObject({ bucket, key });
  expect(await refusal(client.getObject({ bucket, key }))).toBe('404 NoSuchKey');
});

it('streams in both directions, with ranges and conditions', async () => {
  const body = randomBytes(3_000_000);
  const { etag } = await client.putObject({ bucket, key: 'large', body });
  const source = await client.getObject({ bucket, key: 'large' });
  const copy = { bucket, key: 'copy.css' };
  await client.putObject({ ...copy, body: source.body, content_length: source.size });
  expect(await client.headObject(copy)).toMatchObject({
    etag,
    size: body.length,
    headers: { 'content-type': 'application/octet-stream' },
  });
  const part = await client.getObject({ ...copy, range: 'bytes=-5', if_match: etag });
  expect([part.status, await part.bytes()]).toEqual([206, body.subarray(-5)]);
  expect(await refusal(client.getObject({ ...copy, if_none_match: etag }))).toBe('304 NotModified');
  // The server closes this connection unless it can discard the body in half a second, so no later call may use it.
  const refused = new Client({ ...store, ...testKeys });
  onTestFinished(() => refused.close());
  expect(await refusal(refused.putObject({ bucket: 'missing', key: 'k', body }))).toBe('404 NoSuchBucket');
  expect(await client.putObject({ bucket, key: 'empty', body: '' })).toMatchObject({ size: 0 });
});

it.each([0, 2, 5, undefined])(
  'stores nothing of a stream of 4 bytes with content_length %s',
  async (length) => {
    const body = Readable.from([Buffer.from('ab'), Buffer.from('cd')]);
    await expect(client.putObject({ bucket, key: 'wrong', body, content_length: length })).rejects.toThrow(
      'content_length',
    );
    expect(await refusal(client.headObject({ bucket, key: 'wrong' }))).toBe('404 NotFound');
  },
);

it('administers users and quotas', async () => {
  const { access_key_id } = await client.createUser({ name: 'a+b@c', account_id: '3' });
  await client.disableKey({ id: access_key_id });
  expect((await client.listUsers()).users).toMatchObject([{ keys: [{ access_key_id, disabled: true }] }]);
  expect((await client.createBucket({ name: 'third', owner: '3' })).owner).toBe('3');
  await client.setQuota({ bucket: 'third', max_objects: 0 });
  expect(await client.getQuota({ bucket: 'third' })).toMatchObject({ max_objects: 0, max_bytes: null });
  await client.deleteUser({ name: 'a+b@c' });
  expect(await client.getMetrics()).toContain('# TYPE');
});

it('acquires, renews and releases a lock', async () => {
  const name = 'job';
  const { token } = await client.acquireLock({ name, ttl_ms: 600_000 });
  expect(await refusal(client.acquireLock({ name }))).toBe('409 LockHeld');
  await client.renewLock({ name, token });
  const next = client.acquireLock({ name, wait_ms: 60_000 });
  expect(await client.releaseLock({ name, token })).toEqual({ released: true });
  expect((await next).token).toBeGreaterThan(token);
  expect(await refusal(client.renewLock({ name, token }))).toBe('409 LockLost');
});

it('changes and resets the config', async () => {
  const key = 'objects.max_object_size';
  await client.setConfig({ body: { [key]: '1GiB' } });
  expect(await refusal(client.setConfig({ body: { [key]: 'much' } }))).toBe('400 InvalidArgument');
  expect((await client.getConfig()).settings[key]).toEqual({ value: '1GiB', source: 'runtime' });
  expect((await client.setConfig({ body: { [key]: null } })).settings[key]?.source).toBe('file');
});

it('refuses unknown certificates, plain HTTP, dot segments and keys without rights', async () => {
  const { endpoint } = store;
  await expect(new Client({ endpoint, ...testKeys }).getCluster()).rejects.toThrow(/certificate/);
  expect(() => new Client({ endpoint: endpoint.replace('https', 'http'), ...testKeys })).toThrow('allowHttp');
  await expect(client.getObject({ bucket, key: '..' })).rejects.toThrow("key must not be '..'");
  expect(await refusal(new Client({ ...store, ...otherKeys }).getCluster())).toBe('401 AccessDenied');
});

async function clientOf(listener: RequestListener, timeoutMs = 600_000): Promise<Client> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return new Client({ endpoint, ...testKeys, allowHttp: true, timeoutMs });
}

it('reports a download that is cut short, a silent server and an abort', async () => {
  const cut = await clientOf(({ socket }) => socket.end('HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc'));
  await expect((await cut.getObject({ bucket, key: 'k' })).bytes()).rejects.toThrow(TransportError);
  await expect((await clientOf(() => undefined, 20)).getCluster()).rejects.toThrow('no data for 20 ms');
  const stop = new AbortController();
  await expect((await clientOf(() => stop.abort())).getCluster(stop)).rejects.toThrow('aborted');
});
