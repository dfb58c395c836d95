import { readFile, writeFile } from 'node:fs/promises';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import aws4 from 'aws4';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { runS3d } from '../../harness/run_s3d.ts';
import { Cluster } from '../../harness/cluster.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfig } from '../../harness/test_config.ts';
import { urlHost } from '../../../base/http/address.ts';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';

const s3d = (...args: readonly string[]) => runInProcess(args);

/** One signed S3 request. */
async function call(
  url: URL,
  sent: { readonly method: string; readonly ca: string; readonly body?: string },
): Promise<{ status: number; body: string }> {
  const { method, ca, body = '' } = sent;
  const path = url.pathname;
  const { headers } = aws4.sign(
    { host: url.host, path, method, service: 's3', region: testRegion, body },
    testKeys,
  );
  return new Promise((resolve, reject) => {
    const outgoing = request(url, { method, ca, agent: false, headers }, (response) => {
      text(response).then((answer) => resolve({ status: response.statusCode ?? 0, body: answer }), reject);
    });
    outgoing.on('error', reject).end(body);
  });
}

describe.each([
  { host: 'localhost', driver: 'http3' },
  { host: 'localhost', driver: 'http2' },
  { host: '::1', driver: 'http3' },
  { host: '::1', driver: 'http2' },
])('a cluster whose hosts are $host, over $driver', { timeout: 400_000 }, ({ host, driver }) => {
  let config: TestConfig | undefined;
  let cluster: Cluster | undefined;
  afterEach(async () => {
    await cluster?.killAll();
    await config?.remove();
  });

  test('serves S3, and every command reaches it', async () => {
    config = await writeTestConfig({
      nodes: 2,
      databases: 1,
      rs: { data: 1, parity: 1 },
      extra: `[transport]\ndriver = "${driver}"`,
    });
    const { file, basePath, directory, port } = config;
    const written = await readFile(file, 'utf8');
    await writeFile(file, written.replaceAll('host = "127.0.0.1"', `host = "${host}"`));
    cluster = await Cluster.start(file);
    const ca = await readFile(join(basePath, 'certs/ca.pem'), 'utf8');

    const shown = urlHost(host);
    const urls = [0, 1].map((id) => cluster?.nodes.get(id)?.url);
    expect(urls).toEqual([`https://${shown}:${port}`, `https://${shown}:${port + 1}`]);
    expect(cluster.databases.get(1)?.url).toBe(`https://${shown}:${port + 21}`);
    const [first = '', second = ''] = urls;
    expect(await call(new URL('/photos', first), { method: 'PUT', ca })).toMatchObject({ status: 200 });
    // A gateway answers 503 until it has connected to enough nodes.
    const put = async (): Promise<number> =>
      (await call(new URL('/photos/a', first), { method: 'PUT', ca, body: 'hello' })).status;
    await expect.poll(put).toBe(200);
    expect(await call(new URL('/photos/a', second), { method: 'GET', ca })).toEqual({
      status: 200,
      body: 'hello',
    });

    const admin = `https://${shown}:${port + 1001}`;
    expect(await s3d('admin', 'node', 'status', '-config', file)).toMatchObject({ code: 0 });
    expect(await s3d('admin', 'node', 'status', '-config', file, '-url', admin)).toMatchObject({ code: 0 });
    expect(await s3d('admin', 'db', 'status', '-config', file)).toMatchObject({ code: 0 });
    expect(await s3d('admin', 'db', 'backup', join(directory, 'b'), '-config', file)).toMatchObject({
      code: 0,
    });
    const joining = ['join', admin, '-node', '7', '-address', `${shown}:${port + 47}`, '-region', testRegion];
    const joined = join(directory, 'joined.toml');
    const answer = await s3d(...joining, '-base-path', basePath, '-config', joined);
    expect(answer).toMatchObject({ code: 0 });
    expect(await readFile(joined, 'utf8')).toContain(`host = "${host}"\nport = ${port + 47}`);
    const added = await s3d(
      'admin',
      'node',
      'add',
      '8',
      '-address',
      `${shown}:${port + 48}`,
      '-config',
      file,
    );
    expect(added).toMatchObject({ code: 0 });
  });
});

test('a process with -shards-only holds shards for the gateways, and serves no S3', async () => {
  const config = await writeTestConfig({ nodes: 2, databases: 1, rs: { data: 1, parity: 1 } });
  const servers: ServerProcess[] = [];
  onTestFinished(async () => {
    await Promise.all(servers.map((server) => server.kill('SIGKILL')));
    await config.remove();
  });
  const start = async (name: string, flags: string): Promise<ServerProcess> => {
    const args = ['-config', config.file, ...flags.split(' ')];
    servers.push(await ServerProcess.start({ name, args, logFile: join(config.directory, `${name}.log`) }));
    return servers.at(-1)!;
  };
  expect((await runS3d(['-config', config.file, '-shards-only'])).stderr).toContain(
    'needs -node or -node-host',
  );
  await s3d('certs', '-config', config.file);
  const gateway = await start('gateway', '-node 0 -db-node 1');
  const shards = await start('shards', `-node 1 -shards-only -port ${config.port + 1}`);
  expect(shards.url).toBe(`https://127.0.0.1:${config.port + 1001}`);

  const ca = await readFile(join(config.basePath, 'certs/ca.pem'), 'utf8');
  const closed = new URL(`https://127.0.0.1:${config.port + 1}`);
  await expect(call(closed, { method: 'GET', ca })).rejects.toThrow('ECONNREFUSED');
  await call(new URL('/photos', gateway.url), { method: 'PUT', ca });
  const put = () => call(new URL('/photos/a', gateway.url), { method: 'PUT', ca, body: 'hello' });
  await expect.poll(put).toMatchObject({ status: 200 });
  const { output } = await s3d('admin', 'object', 'inspect', 'photos', 'a', '-config', config.file, '-json');
  expect(output).toContain('"node":1,"state":"ok"');
  expect(await shards.kill('SIGTERM')).toEqual({ code: 0, signal: null });
});
