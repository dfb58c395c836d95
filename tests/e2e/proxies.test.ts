/** Runs the recipes of docs/deploy/network.md and docs/reference/network.md. Only their ports and directories are replaced. */
import { spawn, type ChildProcess } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { signedHeaders } from '../../s3/client/signing.ts';
import { createAuthority, issueCertificate } from '../../server/certificates/authority.ts';
import { logLines } from '../harness/log_lines.ts';
import { rawRequest, readPolicy, type RawAnswer, type RawRequest } from '../harness/raw_request.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfig } from '../harness/test_config.ts';
import { installConda, installDebian } from './programs.ts';

const read = (path: string) => readFile(new URL(`../../${path}`, import.meta.url), 'utf8');
const page = (await read('docs/deploy/network.md')) + (await read('docs/reference/network.md'));
const domain = 's3.example.com';
/** Addresses of two clients. The proxy has 127.0.0.1. */
const [office, stranger] = ['127.0.0.5', '127.0.0.6'];
const credential = { ...testKeys, accountId: '', displayName: '', admin: true, policy: [] };
const patience = { timeout: 60_000 };

/** Returns the code block of the manual that begins with this comment. */
function block(comment: string): string {
  const start = page.indexOf(`\n# ${comment}\n`);
  if (start < 0) throw new Error(`the manual has no block '${comment}'`);
  return page.slice(start + 1, page.indexOf('\n```', start) + 1);
}

interface Recipe {
  readonly name: string;
  readonly files: readonly string[];
  /** What the page says to add to `[proxy]`. */
  readonly addition?: string;
  /** Text with which the recipe listens on port 443 of all addresses, and its replacement for a port of loopback. */
  readonly listen: (port: number) => readonly [string | RegExp, string];
  /** Adds what a test needs around the recipe's files, and returns the command that runs them. */
  readonly command: (directory: string) => Promise<readonly [string, ...string[]]>;
}

const recipes: readonly Recipe[] = [
  {
    name: 'nginx',
    files: ['/etc/nginx/conf.d/s3d.conf'],
    listen: (port) => ['listen 443', `listen 127.0.0.1:${port}`],
    command: async (directory) => {
      const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
        (use) => `${use}_temp_path ${use};`,
      );
      const http = `access_log off; ${temporary.join(' ')} include s3d.conf;`;
      const main = `daemon off; master_process off; pid nginx.pid; events {} http { ${http} }`;
      await writeFile(join(directory, 'nginx.conf'), main);
      return ['/usr/sbin/nginx', '-e', 'stderr', '-p', directory, '-c', 'nginx.conf'];
    },
  },
  {
    name: 'haproxy',
    files: ['/etc/haproxy/haproxy.cfg'],
    addition: 'protocol = true',
    listen: (port) => ['bind :443', `bind 127.0.0.1:${port}`],
    command: async () => ['/usr/sbin/haproxy', '-db', '-f', 'haproxy.cfg'],
  },
  {
    name: 'caddy',
    files: ['/etc/caddy/Caddyfile'],
    listen: (port) => [/:443\b/g, `:${port}`],
    command: async (directory) => {
      // Without these options Caddy would also listen on ports 80 and 2019.
      const options = '{\nadmin off\nauto_https off\ndefault_bind 127.0.0.1\n}\n';
      await writeFile(join(directory, 'main'), `${options}import Caddyfile\n`);
      return ['caddy', 'run', '--adapter', 'caddyfile', '--config', 'main'];
    },
  },
  {
    name: 'traefik',
    files: ['/etc/traefik/traefik.yml', '/etc/traefik/s3d.yml'],
    listen: (port) => ["':443'", `'127.0.0.1:${port}'`],
    command: async (directory) => {
      const offline = 'global: { checkNewVersion: false, sendAnonymousUsage: false }\n';
      await writeFile(join(directory, 'traefik.yml'), offline, { flag: 'a' });
      return [await installConda('traefik'), '--configFile=traefik.yml'];
    },
  },
];

beforeAll(() => installDebian(['nginx-light', 'haproxy', 'caddy']));

describe.each(recipes)('behind $name', (recipe) => {
  let config: TestConfig;
  let server: ServerProcess | undefined;
  let proxy: ChildProcess | undefined;
  let ca: string;
  const port = (): number => config.port + 1;

  function send(request: RawRequest, { from = office, name = domain } = {}): Promise<RawAnswer> {
    return rawRequest(
      { port: port(), ca, servername: name, localAddress: from },
      { ...request, headers: { host: `${name}:${port()}`, ...request.headers } },
    );
  }

  beforeAll(async () => {
    const top = `${block('s3d behind a proxy')}${recipe.addition ?? ''}`;
    config = await writeTestConfig({ nodes: 0, databases: 0, top });
    const { directory } = config;
    const authority = await createAuthority({ clusterId: 'proxy', nowMs: Date.now() });
    const pair = await issueCertificate(authority, { names: [domain, `*.${domain}`], nowMs: Date.now() });
    ca = authority.certificatePem;
    await writeFile(join(directory, 's3.crt'), pair.certificatePem);
    await writeFile(join(directory, 's3.key'), pair.privateKeyPem);
    for (const file of recipe.files) {
      const text = block(file)
        .replace(...recipe.listen(port()))
        .replaceAll('127.0.0.1:8443', `127.0.0.1:${config.port}`)
        .replaceAll(/\/etc\/(?:s3d\/tls|traefik)/g, directory);
      await writeFile(join(directory, basename(file)), text);
    }
    server = await ServerProcess.start({
      name: 's3d',
      args: ['-config', config.file],
      logFile: join(directory, 'log'),
    });
    const [program, ...args] = await recipe.command(directory);
    const env = { PATH: process.env['PATH'], HOME: directory };
    proxy = spawn(program, args, { cwd: directory, env, stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '';
    for (const stream of [proxy.stdout, proxy.stderr])
      stream?.on('data', (chunk) => (output += String(chunk)));
    await vi.waitFor(async () => {
      expect(await send({ target: '/' }).catch(String), output).toMatchObject({ status: 200 });
    }, patience);
    expect(await send({ method: 'PUT', target: '/photos' })).toMatchObject({ status: 200 });
  });

  afterAll(async () => {
    if (proxy?.kill('SIGKILL') === true) await once(proxy, 'exit');
    await server?.kill('SIGTERM');
    await config.remove();
  });

  test('odd keys and names of metadata arrive as they were signed', async () => {
    const keys = [
      'a//b',
      'a/../b',
      'a/./b',
      '/lead',
      'end/',
      'a b+c',
      '100%',
      '%2F',
      'a?b#c;d\\e',
      'ü/日本',
      "=&:@,$'()*~",
    ];
    const headers = { 'x-amz-meta-a_b.c': 'kept' };
    for (const key of keys) {
      const target = `/photos/${key.split('/').map(encodeURIComponent).join('/')}`;
      expect(await send({ method: 'PUT', target, headers, body: key }), key).toMatchObject({ status: 200 });
      expect(await send({ target }), key).toMatchObject({ status: 200, text: key, headers });
    }
    expect(await send({ target: '/photos/a%2F%2Fb' })).toMatchObject({ status: 200, text: 'a//b' });
    const { text } = await send({ target: '/photos?list-type=2&encoding-type=url&prefix=a%2F' });
    const listed = [...text.matchAll(/<Key>(.*?)</g)].map(([, key = '']) => decodeURIComponent(key));
    expect(listed).toEqual(['a/../b', 'a/./b', 'a//b']);
  });

  test('a large upload waits for 100 Continue and comes back whole', async () => {
    const body = randomBytes(32 * 1024 ** 2);
    const unsigned = { expect: '100-continue' };
    const put = await send({ method: 'PUT', target: '/photos/large', unsigned, body });
    expect([put.status, put.continued]).toEqual([200, true]);
    expect((await send({ target: '/photos/large' })).bytes.equals(body)).toBe(true);
  });

  test('signed headers that the proxy removes still count', async () => {
    const target = '/photos/signed';
    const [expecting, empty] = [{ expect: '100-continue' }, { 'content-length': '0' }];
    const framed = {
      'transfer-encoding': 'chunked',
      'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
      'x-amz-decoded-content-length': '4',
    };
    const statuses = [];
    for (const request of [
      { method: 'PUT', headers: empty },
      { method: 'PUT', headers: expecting, unsigned: expecting, body: 'text' },
      { method: 'PUT', headers: framed, body: '4\r\ntext\r\n0\r\n\r\n' },
      { method: 'GET', headers: empty },
      { method: 'HEAD', headers: empty },
      { method: 'DELETE', headers: empty },
    ])
      statuses.push((await send({ target, ...request })).status);
    expect(statuses).toEqual([200, 200, 200, 200, 200, 204]);
  });

  test('a request that signs the length 0 gets no body', async () => {
    const [target, signer] = ['/photos?tagging', { credential, region: testRegion, nowMs: Date.now() }];
    const body = '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>';
    const digest = { 'content-md5': createHash('md5').update(body).digest('base64') };
    const headers = { host: `${domain}:${port()}`, 'content-length': '0', ...digest };
    const { 'content-length': _length, ...signed } = signedHeaders(
      { method: 'PUT', target, headers },
      signer,
    );
    for (const framing of [{}, { 'transfer-encoding': 'chunked' }]) {
      const unsigned = { ...signed, ...framing };
      const { text } = await send({ method: 'PUT', target, isAnonymous: true, unsigned, body });
      expect(text).toContain('SignatureDoesNotMatch');
    }
  });

  test('an object with Content-Encoding is not unpacked', async () => {
    const [body, headers] = [gzipSync('packed'), { 'content-encoding': 'gzip' }];
    expect(await send({ method: 'PUT', target: '/photos/packed', headers, body })).toMatchObject({
      status: 200,
    });
    expect(await send({ target: '/photos/packed' })).toMatchObject({ headers, bytes: body });
    const accepting = { target: '/photos/packed', headers: { 'accept-encoding': 'gzip' } };
    expect(await send(accepting)).toMatchObject({ headers, bytes: body });
  });

  test('a virtual host names the bucket, and Location has the name and scheme of the client', async () => {
    const hosted = { name: `photos.${domain}` };
    const started = await send({ method: 'POST', target: '/hosted?uploads' }, hosted);
    const target = `/hosted?uploadId=${/<UploadId>(.*?)</.exec(started.text)?.[1] ?? ''}`;
    const part = await send({ method: 'PUT', target: `${target}&partNumber=1`, body: 'hosted' }, hosted);
    const parts = `<Part><PartNumber>1</PartNumber><ETag>${part.headers.etag ?? ''}</ETag></Part>`;
    const body = `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`;
    const completed = await send({ method: 'POST', target, body }, hosted);
    expect(completed.text).toContain(`<Location>https://${hosted.name}:${port()}/hosted</Location>`);
    expect(await send({ target: '/photos/hosted' })).toMatchObject({ text: 'hosted' });
  });

  test('SSE-C is accepted', async () => {
    const key = randomBytes(32);
    const headers = {
      'x-amz-server-side-encryption-customer-algorithm': 'AES256',
      'x-amz-server-side-encryption-customer-key': key.toString('base64'),
      'x-amz-server-side-encryption-customer-key-md5': createHash('md5').update(key).digest('base64'),
    };
    const request = { method: 'PUT', target: '/photos/secret', headers, body: 'x' };
    expect(await send(request)).toMatchObject({ status: 200 });
    expect(await rawRequest({ port: config.port }, request)).toMatchObject({ status: 400 });
  });

  test("policies and the log see the client, and the client's own headers change nothing", async () => {
    const condition = { IpAddress: { 'aws:SourceIp': office }, Bool: { 'aws:SecureTransport': 'true' } };
    const conditions = { office: condition, modern: { NumericEquals: { 's3:TlsVersion': '1.3' } } };
    expect(await send(readPolicy('photos', conditions))).toMatchObject({ status: 204 });
    for (const prefix of Object.keys(conditions))
      await send({ method: 'PUT', target: `/photos/${prefix}/a`, body: 'x' });
    const read = { target: '/photos/office/a', isAnonymous: true };
    const claims = {
      'x-forwarded-for': stranger,
      'x-forwarded-proto': 'http',
      'x-forwarded-host': `other.${domain}`,
    };
    const allowed = await send({ ...read, unsigned: claims });
    const denied = await send({ ...read, unsigned: { 'x-forwarded-for': office } }, { from: stranger });
    expect([allowed.status, denied.status]).toEqual([200, 403]);
    // Only the PROXY protocol tells the version of TLS.
    const modern = await send({ target: '/photos/modern/a', isAnonymous: true });
    expect(modern.status).toBe(recipe.name === 'haproxy' ? 200 : 403);

    const loggedClients = async (): Promise<unknown[]> => {
      const lines = await logLines(join(config.directory, 'log'));
      const ids = [allowed, denied].map(({ headers }) => headers['x-amz-request-id']);
      return ids.map((id) => lines.find((line) => line['requestId'] === id)?.['client']);
    };
    await expect.poll(loggedClients, patience).toEqual([office, stranger]);
  });
});
