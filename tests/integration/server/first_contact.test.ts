import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { proxyHeader } from '../../../base/testing/proxy_header.ts';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { rawRequest, type RawRequest } from '../../harness/raw_request.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig, type TestConfig } from '../../harness/test_config.ts';

const accept = 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8';
const proxy = '127.0.0.2';

describe.each([
  { gateways: 1, hosts: [] },
  { gateways: 2, hosts: ['admin.test', 'mapped.test:2'] },
])('$gateways gateways, admin hosts $hosts', ({ gateways, hosts }) => {
  let config: TestConfig;
  let server: ServerProcess;
  let ca: Buffer;
  let s3: number;
  let admin: number;

  const visit = (port: number, sent: Partial<RawRequest> = {}) =>
    rawRequest(
      { port, ca, servername: '' },
      { target: '/', isAnonymous: true, ...sent, headers: { accept, ...sent.headers } },
    );

  beforeAll(async () => {
    config = await writeTestConfig({
      nodes: 0,
      databases: 0,
      top: `gateways = ${gateways}\ndomain = "s3.test"`,
      extra: `[admin]\nhosts = ${JSON.stringify(hosts)}\n[website]\ndomain = "web.test"\n[proxy]\ntrusted = ["${proxy}"]\nprotocol = true`,
    });
    server = await ServerProcess.start({
      name: 's3d',
      args: ['-config', config.file],
      logFile: join(config.directory, 'log'),
    });
    ca = await readFile(join(config.basePath, 'certs/ca.pem'));
    [s3, admin] = [config.port, config.port + 1000];
  });
  afterAll(async () => {
    await server.kill('SIGKILL');
    await config.remove();
  });

  test('both ports lead a browser to the console', async () => {
    const to = (location: string) => ({ status: 302, headers: { location, 'cache-control': 'no-store' } });
    expect(await visit(admin, { headers: { host: 'other.test' } })).toMatchObject(to('/console/'));
    for (const name of ['127.0.0.1', 'localhost', '[::1]'])
      expect(await visit(s3, { headers: { host: `${name}:${s3}` } })).toMatchObject(
        to(`https://${name}:${admin}/console/`),
      );
  });

  test('behind a proxy, a tunnel or a mapped port, only a configured name is used', async () => {
    for (const [headers, name] of [
      [{ host: 's3.test' }, hosts[0]],
      [{ host: `other.test:${s3}` }, hosts[0]],
      [{ 'x-forwarded-host': 'other.test' }, hosts[0]],
      [{ host: 'mapped.test:1' }, hosts[1]],
    ] as const) {
      const answer = await visit(s3, { headers });
      expect(answer.headers.location).toBe(name && `https://${name}/console/`);
      if (name === undefined) expect(answer.text).toContain(`/console/ on port ${admin}`);
    }
  });

  test.each(['localhost@other.test', 'other.test/', 'other.test\\', '<other>', 'other.test,localhost'])(
    'the host %s is not repeated',
    async (name) => {
      const answer = await visit(s3, { headers: { host: `${name}:${s3}` } });
      expect(answer.headers.location).toBeUndefined();
      expect(answer.text).not.toContain('other');
    },
  );

  test('other requests are for S3, websites and the status page', async () => {
    expect((await visit(s3, { isAnonymous: false })).text).toContain('<ListAllMyBucketsResult');
    expect((await visit(admin, { isAnonymous: false })).status).toBe(200);
    for (const host of ['none.s3.test', 'none.web.test'])
      expect((await visit(s3, { headers: { host: `${host}:${s3}` } })).status).toBe(404);
    for (const sent of [
      { headers: { accept: '*/*' } },
      { headers: { accept: 'text/html; q=0' } },
      { headers: { authorization: 'wrong' } },
      { target: '/?status' },
      { method: 'DELETE' },
    ]) {
      expect((await visit(s3, sent)).headers['content-type']).toBe('application/xml');
      expect((await visit(admin, sent)).headers['www-authenticate']).toContain('Basic');
    }
  });

  test.each(['info', 'logs'])(
    "s3d admin %s can't reach a TLS port by http://, and says why",
    async (command) => {
      const { stderr } = await runInProcess([
        'admin',
        command,
        '-config',
        config.file,
        '-url',
        `http://127.0.0.1:${admin}`,
      ]);
      expect(stderr).toContain("can't be reached: it expects https://");
    },
  );

  test.each(['127.0.0.1', proxy])('plain HTTP from %s gets one sentence', async (localAddress) => {
    const header = localAddress === proxy ? [proxyHeader([192, 0, 2, 7])] : [];
    const send = async (port: number, method: string) => {
      const socket = connect({ host: '127.0.0.1', port, localAddress });
      await once(socket, 'connect');
      socket.write(Buffer.concat([...header, Buffer.from(`${method} / HTTP/1.1\r\nHost: a\r\n\r\n`)]));
      return socket;
    };
    for (const port of [s3, admin]) {
      // A client that is gone before the answer does no harm.
      for (let time = 0; time < 20; time++) (await send(port, 'GET')).resetAndDestroy();
      // Connections that arrive together are passed between the threads.
      const methods = ['GET', 'PUT', 'POST', 'DELETE', 'GET', 'GET', 'GET', 'GET'];
      for (const answer of await Promise.all(methods.map(async (method) => text(await send(port, method)))))
        expect(answer).toMatch(/^HTTP\/1.1 400 .*\r\n\r\nThis port of s3d expects TLS: use https:/s);
      expect((await visit(port, { isAnonymous: false })).status).toBe(200);
    }
  });
});
