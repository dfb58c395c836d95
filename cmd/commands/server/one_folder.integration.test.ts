import { execFileSync } from 'node:child_process';
import { randomBytes, X509Certificate } from 'node:crypto';
import { chmod, chown, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { FolderServer, rootKey } from '../../../tests/harness/folder_server.ts';

const object = { Bucket: 'photos', Key: 'cat' };
const encrypted = { ...object, Body: 'meow', ServerSideEncryption: 'AES256' } as const;

async function read(server: FolderServer, key = rootKey): Promise<string> {
  return (await server.client(key).getObject(object)).Body!.transformToString();
}

/** Returns whether a file below the folder has the text. */
async function isStored(folder: string, text: string): Promise<boolean> {
  const files = (await readdir(folder, { recursive: true, withFileTypes: true })).filter((one) =>
    one.isFile(),
  );
  const contents = await Promise.all(files.map((file) => readFile(join(file.parentPath, file.name))));
  return contents.some((bytes) => bytes.includes(text));
}

test("starts with MinIO's line, keeps its secrets sealed, and changes its password", async () => {
  await using server = await FolderServer.create();
  const line = ['data', '--quiet', `--console-address=127.0.0.1:${server.port + 1}`];
  await mkdir(server.path('data/by-mkdir'), { recursive: true });
  server.env = {
    ...server.env,
    MINIO_DEFAULT_BUCKETS: 'photos:download,other',
    TMPDIR: server.path('data'),
    PORT: '1',
  };
  const printed = await server.start(line, { MINIO_SCANNER_SPEED: 'slow', MINIO_UPDATE: 'off' });
  expect(printed).not.toContain('MINIO_UPDATE');
  expect(printed).toMatch(/MINIO_SCANNER_SPEED has no effect: s3d has \[scrub\][^]*plain HTTP/);
  expect(printed).not.toContain(rootKey.secretAccessKey);
  const s3 = server.client(rootKey, 'eu-west-3');
  await s3.createBucket({ Bucket: 'paris' });
  expect((await server.run(['admin', 'node', 'status'])).stdout).toMatch(/^this store .* in one folder/);
  expect((await s3.getBucketLocation({ Bucket: 'paris' })).LocationConstraint ?? '').toBe('');
  await s3.putObject(encrypted);
  const url = `http://127.0.0.1:${server.port}/photos/cat`;
  expect(await (await fetch(url)).text()).toBe('meow');
  const forPage = await fetch(url, { method: 'HEAD', headers: { origin: 'https://app.example' } });
  expect(forPage.headers.get('access-control-allow-origin')).toBe('*');
  await s3.deleteBucketPolicy({ Bucket: 'photos' });

  expect((await server.run(['admin', 'bucket', 'list'])).stdout).toMatch(
    /by-mkdir[^]*other[^]*paris[^]*photos/,
  );
  expect(JSON.parse((await server.run(['env', '-json'], { PORT: '1' })).stdout)).toMatchObject({
    AWS_SECRET_ACCESS_KEY: rootKey.secretAccessKey,
    AWS_ENDPOINT_URL: `http://127.0.0.1:${server.port}`,
    S3D_ADMIN_URL: `http://127.0.0.1:${server.port + 1}`,
  });
  const elsewhere = await server.run(['admin', 'info'], {
    AWS_ENDPOINT_URL: `http://127.0.0.1:${server.port + 5}`,
  });
  expect(elsewhere.code).toBe(78);
  const next = { MINIO_ROOT_PASSWORD: 'another password', MINIO_ROOT_PASSWORD_OLD: rootKey.secretAccessKey };
  expect(await server.refused(line, next)).toMatchObject({
    code: 75,
    stderr: expect.stringMatching(/data is in use by process \d+/) as string,
  });

  const [run = ''] = await readdir(server.path('run'));
  const secretFile = server.path('run', run, 'cluster.secret');
  const [secret = ''] = /[0-9a-f]{64}/.exec(await readFile(secretFile, 'utf8')) ?? [];
  await rm(server.path('run', run), { recursive: true });
  await expect.poll(() => readdir(server.path('run', run)).catch(() => [])).toContain('process');
  await server.stop('SIGKILL');
  expect(await readdir(server.path('data'))).toEqual(['.s3d.sys', 'by-mkdir']);
  for (const text of [secret, rootKey.secretAccessKey, 'PRIVATE KEY'])
    expect(await isStored(server.path('data'), text)).toBe(false);
  expect((await server.run(['env'])).code).toBe(78);

  const wrong = await server.refused(line, { MINIO_ROOT_PASSWORD: next.MINIO_ROOT_PASSWORD });
  expect(wrong).toMatchObject({
    code: 78,
    stderr: expect.stringContaining('MINIO_ROOT_PASSWORD_OLD') as string,
  });
  await server.start(line, { ...next, MINIO_SITE_REGION: 'us-east-1' });
  const nextKey = { ...rootKey, secretAccessKey: next.MINIO_ROOT_PASSWORD };
  expect(await read(server, nextKey)).toBe('meow');
  await expect(read(server)).rejects.toThrow(/signature/);
  await expect(server.client(nextKey, 'eu-west-3').listBuckets()).rejects.toThrow(/region/);
  expect((await fetch(url)).status).toBe(403);
  await server.stop();
  expect(await readdir(server.path('run'))).toEqual([]);
});

test('without a password, it makes a key and shows it once', async () => {
  await using server = await FolderServer.create();
  const { env } = server;
  server.env = { MINIO_KMS_SECRET_KEY: `my-key:${randomBytes(32).toString('base64')}` };
  const [, accessKeyId = '', secretAccessKey = ''] =
    /access key: (.+)\n {2}secret key: (.+)/.exec(await server.start(['data'])) ?? [];
  const made = { accessKeyId, secretAccessKey };
  await server.client(made).createBucket({ Bucket: 'photos' });
  await server
    .client(made)
    .putObject({ ...encrypted, ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'my-key' });
  expect(await server.start(['data'])).not.toContain(secretAccessKey);
  expect(await read(server, made)).toBe('meow');

  const known = { ...env, MINIO_ROOT_PASSWORD: 'minioadmin', S3D_ALLOW_WELL_KNOWN_PASSWORD: 'on' };
  expect(await server.start(['data'], known)).toContain('everybody knows this password');
  expect(await read(server, { ...rootKey, secretAccessKey: 'minioadmin' })).toBe('meow');
  await expect(read(server, made)).rejects.toThrow();
  await server.stop();
  expect(await isStored(server.path('data'), secretAccessKey)).toBe(false);
  expect((await server.refused(['data'])).stderr).toContain('sealed under its password');
});

test("serves certificates in MinIO's layout by name and by address, also after a renewal", async () => {
  await using server = await FolderServer.create();
  const issue = async (folder: string, names: string): Promise<string> => {
    const [cert, key] = ['public.crt', 'private.key'].map((name) =>
      server.path('.minio/certs', folder, name),
    ) as [string, string];
    await mkdir(server.path('.minio/certs', folder), { recursive: true });
    const request =
      'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=test -passout pass:phrase'.split(' ');
    execFileSync(
      'openssl',
      [...request, '-addext', `subjectAltName=${names}`, '-out', cert, '-keyout', key],
      { stdio: 'ignore' },
    );
    await chmod(key, 0o644);
    return new X509Certificate(await readFile(cert)).fingerprint256;
  };
  const offered = (servername = ''): Promise<string> =>
    new Promise((resolve, reject) => {
      const socket = connect(
        { host: '127.0.0.1', port: server.port, servername, rejectUnauthorized: false },
        () => {
          resolve(socket.getPeerCertificate().fingerprint256);
          socket.end();
        },
      ).on('error', reject);
    });
  /** Enough connections to reach each thread. */
  const allOffered = async (): Promise<string[]> => [
    ...new Set(await Promise.all(Array.from({ length: 12 }, () => offered()))),
  ];
  const [main, other] = [await issue('.', 'IP:127.0.0.1'), await issue('other', 'DNS:other.test')];
  await writeFile(server.path('extra.toml'), 'gateways = 2');
  const printed = await server.start(['data'], {
    MINIO_CERT_PASSWD: 'phrase',
    S3D_EXTRA_CONFIG: 'extra.toml',
  });
  expect(printed).toContain('s3d ready https://');
  expect([await allOffered(), await offered('other.test')]).toEqual([[main], other]);
  expect((await server.run(['admin', 'info'])).code).toBe(0);
  expect((await server.run(['env'])).stdout).toMatch(/AWS_CA_BUNDLE=\S+public\.crt/);
  const renewed = await issue('.', 'IP:127.0.0.1');
  await expect.poll(allOffered).toEqual([renewed]);
});

test.runIf(process.getuid?.() === 0)("names the line for a volume that it can't write to", async () => {
  await using server = await FolderServer.create();
  await mkdir(server.path('data'), { mode: 0o755 });
  await chown(server.path('data'), 1234, 5678);
  // Without these capabilities, root is a user like any other.
  const { code, stderr } = await server.refused(['data'], {}, ['setpriv', '--bounding-set=-dac_override']);
  expect({ code, stderr }).toEqual({
    code: 78,
    stderr: expect.stringContaining('user: "1234:5678"') as string,
  });
});
