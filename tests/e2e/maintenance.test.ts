import { randomBytes } from 'node:crypto';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  UploadPartCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { Upload } from '@aws-sdk/lib-storage';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { Cluster } from '../harness/cluster.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { damageBytes } from '../harness/stored_bytes.ts';
import { otherKeys, writeTestConfig, type TestConfig } from '../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';

const Bucket = 'kept';
const patience = { timeout: 120_000, interval: 200 };

let config: TestConfig;
let s3: S3Client;

const admin = (...words: string[]) => runInProcess(['admin', ...words, '-config', config.file]);
const put = (Key: string, Body: Buffer | string) => s3.send(new PutObjectCommand({ Bucket, Key, Body }));

/** Runs a command with -json, and returns the objects that it prints. */
async function json(...words: string[]): Promise<Record<string, unknown>[]> {
  const { stdout } = await admin(...words, '-json');
  return stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>);
}

describe('a cluster', () => {
  let cluster: Cluster;
  const content = randomBytes(400_000);
  const through = (id: number) => ['-url', `https://127.0.0.1:${cluster.gatewayPort(id) + 1000}`];
  const inspect = async (key: string) => (await json('object', 'inspect', Bucket, key))[0];

  beforeAll(async () => {
    config = await writeTestConfig({
      nodes: 3,
      databases: 1,
      rs: { data: 2, parity: 1 },
      extra: '[objects]\ninline = "4KiB"\n[gc]\nepoch = "8s"',
    });
    cluster = await Cluster.start(config.file);
    // The buckets belong to another account than the administrator.
    s3 = awsSdk({
      url: cluster.nodes.get(0)?.url ?? '',
      caFile: cluster.caFile,
      keys: otherKeys,
      attempts: attemptsUnderFaults,
    });
    await s3.send(new CreateBucketCommand({ Bucket }));
    await put('a b/../+%ü', content);
    await put('small', 'text');
  });
  afterAll(async () => {
    await cluster.stop('SIGKILL');
    await config.remove();
  });

  it('shows itself on one screen', async () => {
    await expect
      .poll(async () => (await admin('info')).stdout, patience)
      .toMatch(/2 data \+ 1 parity shards\n[^]*nodes +3 of 3 up\ndatabases +1 of 1 up, database 1 leads\n/);
    await expect
      .poll(() => json('info'), patience)
      .toMatchObject([{ usage: { bytes: 400_004, versions: 2 } }]);
  });

  it('finds a damaged shard by a scrub and by inspection, and rebuilds it', async () => {
    const key = 'a b/../+%ü';
    expect(await inspect(key)).toMatchObject({ state: 'ok', may_lose: 1, size: 400_000 });
    expect((await admin('object', 'inspect', Bucket, key)).stdout).toMatch(
      /ok {2}host 127\.0\.0\.1\n[^]*\n1 node.* may fail now/,
    );
    expect(await inspect('small')).toMatchObject({
      state: 'ok',
      may_lose: null,
      parts: [{ storage: 'inline' }],
    });
    await admin('scrub', 'status', '-wait');
    // The first shard begins with the first bytes of the object.
    const { parts } = (await inspect(key)) as { parts: [{ shards: [{ node: number }] }] };
    const holder = parts[0].shards[0].node;
    const log = join(config.basePath, 'shards', `node-${holder}`, 'log');
    const other = String((holder + 1) % 3);
    await expect.poll(() => json('node', 'ok-to-stop', other), patience).toMatchObject([{ ok: true }]);
    expect(await admin('jobs', 'pause', 'repair', '-all')).toMatchObject({ code: 0 });
    const copies = await damageBytes(log, content.subarray(0, 32));
    expect(await json('object', 'inspect', Bucket, key, '-quick')).toMatchObject([{ state: 'unchecked' }]);
    const found = await admin('object', 'inspect', Bucket, key);
    expect(found.stdout).toMatch(
      new RegExp(`node ${holder} {2}damaged[^]*short of shards; it may lose 0 more`),
    );
    expect(found.code).toBe(1);
    // The node takes some seconds to queue the repair.
    expect(await json('node', 'ok-to-stop', other)).toMatchObject([{ ok: false }]);
    await admin('jobs', 'resume', 'repair', '-all');

    expect(await json('scrub', 'start', '-wait', ...through(2))).toMatchObject([
      { nodes: [0, 1, 2].map((id) => ({ state: 'idle', damaged_ranges: id === holder ? copies : 0 })) },
    ]);
    await expect.poll(() => inspect(key), patience).toMatchObject({ state: 'ok' });
  });

  it('keeps scrubbing paused on a node that starts with an empty disk, which heal fills', async () => {
    expect((await admin('scrub', 'rate', '1MiB/s')).stdout).toBe('each node scrubs at most 1MiB/s\n');
    expect(await admin('scrub', 'rate', 'fast', '-json')).toMatchObject({ code: 65 });
    await admin('scrub', 'pause');
    await cluster.nodes.get(2)?.kill('SIGKILL');
    expect((await admin('object', 'inspect', Bucket, 'a b/../+%ü')).stdout).toContain('node 2  unreachable');
    await rm(join(config.basePath, 'shards', 'node-2'), { recursive: true });
    await cluster.startNode(2);
    await expect
      .poll(() => json('scrub', 'status', ...through(2)), patience)
      .toMatchObject([
        {
          bytes_per_s: 1024 ** 2,
          nodes: [{ state: 'paused' }, { state: 'paused' }, { state: 'paused', started: null }],
        },
      ]);
    expect((await admin('scrub', 'status', '-wait')).stderr).toContain('scrubbing is paused');

    // Repair goes on while rebalancing is stopped.
    await admin('rebalance', 'stop');
    await expect.poll(async () => (await admin('info')).stdout, patience).toContain('3 of 3 up');
    const beforeMs = Date.now();
    const [healed] = await json('heal', 'start', '-wait');
    expect(healed).toMatchObject({
      active: false,
      repair: { objects: 0 },
      protection: { may_fail: { nodes: 1, hosts: 0 }, less_protected_objects: 0 },
    });
    expect(Date.parse(String(healed?.['last_comparison']))).toBeGreaterThanOrEqual(beforeMs);
    expect(await inspect('a b/../+%ü')).toMatchObject({ state: 'ok', may_lose: 1 });
    const { Body } = await s3.send(new GetObjectCommand({ Bucket, Key: 'a b/../+%ü' }));
    expect(content.equals((await Body?.transformToByteArray()) ?? new Uint8Array())).toBe(true);
    await admin('scrub', 'resume');
    expect((await admin('scrub', 'status', '-wait')).stdout).toMatch(/\n2 +idle/);
  });

  it('says that a removal waits while rebalancing is stopped', async () => {
    await admin('rebalance', 'stop');
    await admin('node', 'add', '3', '-address', `127.0.0.1:${config.port + 43}`);
    expect((await admin('node', 'remove', '3')).stderr).toContain('rebalancing is stopped');
    expect(await json('rebalance', 'status', '-wait')).toMatchObject([{ error: 'refused' }]);
    await expect
      .poll(async () => (await admin('node', 'status', ...through(1))).stdout, patience)
      .toMatch(/removing[^]*rebalancing is stopped/);
    expect((await admin('rebalance', 'start', '-wait')).stdout).toBe('every object is where it belongs\n');
    await expect.poll(async () => (await admin('node', 'status')).stdout, patience).toContain('removed');
  });

  it('inspects the parts of an old version, without its key', async () => {
    await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
    const secret = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: randomBytes(32).toString('base64') };
    const params = { Bucket, Key: 'parts', Body: randomBytes(6_000_000), ...secret };
    const { VersionId = '' } = await new Upload({ client: s3, params }).done();
    await s3.send(new DeleteObjectCommand({ Bucket, Key: 'parts' }));
    expect(await inspect('parts')).toMatchObject({ error: 'not_found' });
    expect(await json('object', 'inspect', Bucket, 'parts', '-version-id', VersionId)).toMatchObject([
      { state: 'ok', parts: [1, 2].map((number) => ({ number, encrypted: true, may_lose: 1 })) },
    ]);
  });
});

describe('the filesystem backend', () => {
  let server: ServerProcess;
  const begin = async (Key: string) =>
    (await s3.send(new CreateMultipartUploadCommand({ Bucket, Key }))).UploadId;

  beforeAll(async () => {
    config = await writeTestConfig({
      nodes: 0,
      databases: 0,
      extra: '[[buckets]]\nname = "files"\npathname = "files"',
    });
    await mkdir(join(config.basePath, 'files', 'folder'), { recursive: true });
    await writeFile(join(config.basePath, 'files', 'folder', 'file'), 'plain');
    server = await ServerProcess.start({
      name: 'filesystem',
      args: ['-config', config.file],
      logFile: join(config.directory, 'log'),
    });
    s3 = awsSdk({ url: server.url, caFile: join(config.basePath, 'certs', 'ca.pem'), keys: otherKeys });
    await s3.send(new CreateBucketCommand({ Bucket }));
  });
  afterAll(async () => {
    await server.kill('SIGKILL');
    await config.remove();
  });

  it.each([
    ['heal start', 'nothing to heal it from'],
    ['rebalance stop', 'nothing to rebalance'],
    ['object inspect files folder/file', 'serves a directory'],
  ])('refuses %s', async (words, reason) => {
    expect(await json(...words.split(' '))).toEqual([
      { error: 'refused', message: expect.stringContaining(reason) as string },
    ]);
  });

  it('counts buckets and folders', async () => {
    await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
    for (const key of ['a', 'b/1', 'b/1', 'b/c/2', 'c', 'd/gone']) await put(key, 'four');
    await s3.send(new DeleteObjectCommand({ Bucket, Key: 'd/gone' }));
    expect(await json('bucket', 'du', Bucket)).toMatchObject([
      { prefix: 'b/', objects: 2, bytes: 8, old_versions: 1 },
      { prefix: 'd/', objects: 0, old_bytes: 4, delete_markers: 1 },
      { prefix: '', objects: 2 },
      { total: { objects: 4, bytes: 16, old_versions: 2, old_bytes: 8 } },
    ]);
    expect(await json('bucket', 'du', Bucket, '-page-size', '1')).toEqual(await json('bucket', 'du', Bucket));
    expect(await json('bucket', 'du', 'files')).toMatchObject([
      { prefix: 'folder/' },
      { total: { bytes: 5 } },
    ]);
    expect(await json('bucket', 'du', Bucket, 'b/')).toMatchObject([
      { prefix: 'b/c/' },
      { prefix: 'b/' },
      { total: { objects: 2 } },
    ]);
    expect(await json('bucket', 'list')).toMatchObject([
      {
        buckets: [
          { name: 'files', usage: null },
          { name: Bucket, owner: '222222222222', usage: { bytes: 24, versions: 6 } },
        ],
      },
    ]);
    expect((await admin('bucket', 'info', Bucket)).stdout).toMatch(/versioning +Enabled/);
    expect((await admin('info')).stdout).toMatch(/backend +filesystem\n/);
    for (const name of ['absent', '..', ''])
      expect(await json('bucket', 'du', name)).toMatchObject([{ error: 'not_found' }]);
  });

  it('aborts only uploads that are idle for long enough', async () => {
    await Promise.all(Array.from({ length: 101 }, () => begin('old/same')));
    const UploadId = await begin('other');
    await s3.send(new UploadPartCommand({ Bucket, Key: 'other', UploadId, PartNumber: 1, Body: 'part' }));
    const total = async (...words: string[]) => (await json('uploads', ...words)).at(-1);
    expect(await total('clean')).toMatchObject({ error: 'usage' });
    expect(await total('clean', '-older-than', '0s')).toMatchObject({ error: 'usage' });
    expect(await total('clean', '-older-than', '1h')).toMatchObject({ total: { uploads: 0 } });
    await expect
      .poll(() => total('clean', '-older-than', '1s', '-dry-run'), patience)
      .toMatchObject({ total: { uploads: 102, bytes: 4 } });
    expect(await total('clean', Bucket, '-older-than', '1s', '-prefix', 'old/')).toMatchObject({
      total: { uploads: 101 },
    });
    expect(await json('uploads', 'list')).toMatchObject([
      { bucket: Bucket, upload_id: UploadId, parts: 1 },
      { total: { uploads: 1 } },
    ]);
  });

  it('finds a damaged file', async () => {
    const content = randomBytes(200_000);
    await put('large', content);
    expect(await json('object', 'inspect', Bucket, 'large')).toMatchObject([
      { state: 'ok', parts: [{ storage: 'file' }] },
    ]);
    await damageBytes(join(config.basePath, 'fs'), content.subarray(50_000, 50_032));
    expect(await json('object', 'inspect', Bucket, 'large')).toMatchObject([{ state: 'damaged' }]);
  });
});
