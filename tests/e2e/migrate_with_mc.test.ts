/** Settings that MinIO's own client has made, and goes on editing after the move. */
import { execFile } from 'node:child_process';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Agent, request } from 'undici';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { movedByEarlierRelease } from '../../auth/policy/testing/moved_policies.ts';
import { PlainClient } from '../harness/migration/plain_client.ts';
import { startSource } from '../harness/migration/sources.ts';
import { Target } from '../harness/migration/target.ts';
import { testKeys } from '../harness/test_config.ts';
import { installConda } from './programs.ts';

const stack = new AsyncDisposableStack();
const dispatcher = new Agent({ connect: { rejectUnauthorized: false } });
const query = { policy: '' };
let urls: Record<'old' | 'new', string>;
let old: PlainClient;
let target: Target;
let mc: (line: string) => Promise<string>;

beforeAll(async () => {
  const program = await installConda('mc', 'minio-client', { ignoresPath: true });
  const source = stack.use(await startSource('minio'));
  old = stack.use(new PlainClient(source));
  target = stack.use(await Target.start('filesystem'));
  stack.defer(() => dispatcher.destroy());
  await target.addRemote(source.url);
  urls = { old: source.url, new: target.endpoint.url };
  const alias = (url: string, keys: typeof testKeys): string =>
    url.replace('//', `//${keys.accessKeyId}:${keys.secretAccessKey}@`);
  const env = {
    HOME: stack.use(await mkdtempDisposable(join(tmpdir(), 's3d-mc-'))).path,
    SSL_CERT_FILE: target.endpoint.caFile,
    MC_HOST_old: alias(urls.old, source.keys),
    MC_HOST_new: alias(urls.new, testKeys),
  };
  mc = async (line) => (await promisify(execFile)(program, line.split(' '), { env })).stdout;
}, 300_000);
afterAll(() => stack.disposeAsync());

async function makeBucket(bucket: string): Promise<void> {
  await old.ok('PUT', { bucket });
  for (const key of ['pub/a', 'in/a', 'secret']) await old.ok('PUT', { bucket, key, body: key });
}

function migrate(bucket: string): Promise<string> {
  return target.admin('migrate', 'start', 'old', '-wait', '-bucket', bucket);
}

const current = [
  'GET ',
  'GET ?prefix=pub/',
  'GET ?prefix=in/',
  'GET /pub/a',
  'GET /in/a',
  'GET /secret',
  'PUT /in/b',
  'DELETE /in/b',
];
const all = [
  ...current,
  'GET ?versions',
  'GET ?versions&prefix=pub/',
  'GET /pub/a?versionId=null',
  'DELETE /in/b?versionId=null',
];

/** Returns the requests that succeed without a key. */
async function allowed(url: string, requests = current): Promise<string[]> {
  const passed: string[] = [];
  for (const line of requests) {
    const [method = '', path = ''] = line.split(' ');
    // MinIO sometimes resets a connection that is reused between these requests.
    const { statusCode, body } = await request(url + path, { method, dispatcher, reset: true });
    await body.dump();
    if (statusCode < 300) passed.push(line);
  }
  return passed;
}

it.each([
  ['folder', ['download @/pub/'], ['none @/pub/']],
  ['whole', ['public @'], ['download @', 'none @']],
  ['several', ['download @/pub/', 'upload @/in/'], ['public @/in/', 'none @/pub/', 'none @/in/']],
])('edits a moved policy like the original: %s', async (bucket, before, after) => {
  const set = (side: string, step: string): Promise<string> =>
    mc(`anonymous set ${step.replace('@', `${side}/${bucket}`)}`);
  await makeBucket(bucket);
  for (const step of before) await set('old', step);
  await migrate(bucket);
  for (const step of after) {
    expect(await allowed(`${urls.new}/${bucket}`)).toEqual(await allowed(`${urls.old}/${bucket}`));
    for (const side of ['old', 'new']) await set(side, step);
  }
  expect(await allowed(`${urls.new}/${bucket}`, all)).toEqual([]);
});

it('closes a folder whose policy an earlier release has moved', async () => {
  await makeBucket('docs');
  await migrate('docs');
  await target.read((client) => client.ok('PUT', { bucket: 'docs', query, body: movedByEarlierRelease }));
  expect(await mc('anonymous get new/docs/pub/')).toContain('download');
  await mc('anonymous set none new/docs/pub/');
  expect(await allowed(`${urls.new}/docs`, all)).toEqual([]);
});

it("refuses mc's edit of statements that must stay limited to anonymous callers", async () => {
  const bucket = 'denying';
  await makeBucket(bucket);
  await mc('anonymous set download old/denying/pub/');
  const policy = JSON.parse(await mc('anonymous get-json old/denying')) as { Statement: object[] };
  policy.Statement.push({
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: 'arn:aws:s3:::denying/pub/x*',
  });
  await old.ok('PUT', { bucket, query, body: JSON.stringify(policy) });
  await migrate(bucket);
  await expect(mc('anonymous set none new/denying/pub/')).rejects.toThrow('aws:PrincipalType');
  expect(await allowed(`${urls.new}/${bucket}`)).toEqual(await allowed(`${urls.old}/${bucket}`));
  expect(await target.admin('migrate', 'report', '-bucket', bucket)).toContain('mc anonymous set');
});

it('carries a plain lifecycle rule beside those that only MinIO has', async () => {
  await mc('mb --with-versioning old/rules');
  for (const flags of [
    '--expire-days 3 --expire-all-object-versions',
    '--expire-days 4 --prefix tmp/',
    '--noncurrent-expire-newer 3',
  ])
    await mc(`ilm rule add ${flags} old/rules`);
  await migrate('rules');
  const run = (...args: string[]): Promise<string> => target.admin('migrate', ...args, '-bucket', 'rules');
  expect(await run('report')).toMatch(/rule 1 .*ExpiredObjectAllVersions/);
  expect(await run('report')).toMatch(/rule 3 .*NoncurrentDays/);
  await run('verify');
  await run('finish', '-lifecycle', 'start');
  expect(JSON.parse(await mc('ilm rule export new/rules'))).toMatchObject({
    Rules: [{ Expiration: { Days: 4 } }],
  });
});
