import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import {
  CreateBucketCommand,
  HeadBucketCommand,
  ListBucketsCommand,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { binary, ServerProcess } from '../../harness/server_process.ts';
import {
  otherKeys,
  testKeys,
  testRegion,
  writeTestConfig,
  type TestConfig,
} from '../../harness/test_config.ts';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { OtlpReceiver } from '../../../server/process/tracing/testing/otlp_receiver.ts';
import { jsonLines, listening } from '../../../cmd/commands/diagnostics/testing/running_command.ts';

describe('a filesystem store whose collector hangs', { timeout: 240_000 }, () => {
  let receiver: OtlpReceiver;
  let config: TestConfig;
  let server: ServerProcess;
  let s3: S3Client;
  const planted: string[] = [];

  const secret = (): string => {
    const text = randomBytes(12).toString('hex');
    planted.push(text);
    return text;
  };
  const argv = (line: string): string[] => ['admin', ...line.split(' '), '-config', config.file];
  const admin = (line: string) => runInProcess(argv(line));
  const buckets = async () => (await s3.send(new ListBucketsCommand())).Buckets?.map(({ Name }) => Name);

  beforeAll(async () => {
    receiver = await OtlpReceiver.start();
    receiver.hangs = true;
    const at = receiver.address;
    const masterKey = randomBytes(32).toString('hex');
    planted.push(masterKey);
    config = await writeTestConfig({
      nodes: 0,
      databases: 0,
      top: 'tls = false',
      extra: `
        [logging]
        requests = "bodies"
        [admin]
        metrics_token_file = "../token"
        [encryption]
        key_command = ["env", "TOKEN=${secret()}", "echo", "${masterKey}"]
        at_rest = false
        [cache]
        redis_url = "redis://${secret()}:${secret()}@${at}/0"
        [discovery]
        access_key_id = "${secret()}"
        secret_access_key = "${secret()}"
        [archive]
        target = "http://${at}/${secret()}"
        access_key_id = "${secret()}"
        secret_access_key = "${secret()}"
        [tracing]
        endpoint = "http://${at}/${secret()}?key=${secret()}"
        authorization = "Bearer ${secret()}"
        sample_ratio = 1
        [[notifications]]
        name = "hook"
        type = "webhook"
        url = "http://${at}/${secret()}?token=${secret()}"
        authorization = "Bearer ${secret()}"
        [[notifications]]
        name = "bus"
        type = "nats"
        servers = ["nats://${secret()}:${secret()}@${at}", "${secret()}@${at}"]
        subject = "events"
        token = "${secret()}"
        [[notifications]]
        name = "broker"
        type = "kafka"
        servers = ["tls://${at}"]
        topic = "events"
        username = "s3d"
        password = "${secret()}"
        client_cert = "-----BEGIN CERTIFICATE-----"
        client_key = "-----BEGIN ${secret()}"`,
    });
    await writeFile(join(config.directory, 'token'), secret(), { mode: 0o600 });
    server = await ServerProcess.start({
      name: 'server',
      args: ['-config', config.file, '-log-level', 'debug'],
      env: { PLANTED: secret() },
      logFile: join(config.directory, 'log'),
    });
    s3 = new S3Client({
      endpoint: server.url,
      region: testRegion,
      forcePathStyle: true,
      credentials: testKeys,
      maxAttempts: 1,
    });
    await s3.send(new CreateBucketCommand({ Bucket: 'photos' }));
  }, 240_000);

  afterAll(async () => {
    s3.destroy();
    await server.kill('SIGKILL');
    receiver.close();
    await config.remove();
  });

  test('health finds nothing, and trace ends after its time', async () => {
    await expect
      .poll(() => admin('health'))
      .toMatchObject({
        code: 0,
        stdout: expect.stringMatching(/^ok: /) as string,
      });
    expect(await admin('trace -duration 100ms -slower-than 1h -all')).toMatchObject({
      code: 0,
      stdout: '',
    });
  });

  test('speedtest reports bytes that a proxy has changed, and cleans up', async () => {
    const proxy = createServer((incoming, outgoing) => {
      const { method, url: path, headers } = incoming;
      const forwarded = request(server.url, { method, path, headers }, (answer) => {
        void buffer(answer).then((body) => {
          if (method === 'GET' && path?.endsWith('/object-2') === true)
            body.writeUInt8(~body.readUInt8(5000) & 255, 5000);
          outgoing.writeHead(answer.statusCode ?? 0, answer.headers).end(body);
        });
      });
      incoming.pipe(forwarded);
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    const { code, stdout } = await admin(
      `speedtest -json -size 8KiB -max-bytes 32KiB -duration 1m -url ${url}`,
    );
    proxy.close().closeAllConnections();
    expect({ code, ...JSON.parse(stdout) }).toMatchObject({
      code: 1,
      message: 'GET of object-2 returned other bytes than PUT had stored',
    });
    expect(await buckets()).toEqual(['photos']);
  });

  test('speedtest deletes its bucket after Ctrl-C', async () => {
    const uploads = await listening(argv('trace -operation PutObject -count 5'));
    const child = spawn(binary, argv('speedtest -size 1KiB -duration 2m'), { stdio: 'ignore' });
    await uploads.code;
    child.kill('SIGINT');
    expect(await once(child, 'exit')).toEqual([130, null]);
    expect(await buckets()).toEqual(['photos']);
  });

  test('the bundle of diagnose has no secret, and replaces no file', async () => {
    await s3.send(
      new PutObjectCommand({ Bucket: 'photos', Key: 'a', Body: secret(), Metadata: { note: secret() } }),
    );
    // A secret that gets into the log by whatever way must not get further.
    await s3.send(new PutObjectCommand({ Bucket: 'photos', Key: `leaked/${planted[1] ?? ''}`, Body: 'x' }));
    const file = join(config.directory, 'bundle.tar.gz');
    expect((await admin(`diagnose ${file}`)).code).toBe(0);
    const tar = async (...args: string[]): Promise<string> =>
      (await promisify(execFile)('tar', args, { maxBuffer: 1e8 })).stdout;
    expect((await tar('-tzf', file)).match(/[^/\n]+$/gm)).toEqual([
      'summary.json',
      'config.json',
      'system.json',
      'status.json',
      'metrics.txt',
      'log.jsonl',
    ]);
    const text = await tar('-xzOf', file);
    for (const shown of [
      '"name": "hook"',
      `redis://${receiver.address}`,
      process.versions.node,
      's3d_',
      'leaked/[withheld]',
    ]) {
      expect(text.includes(shown), shown).toBe(true);
    }
    const clusterSecret = (await readFile(join(config.basePath, 'cluster.secret'), 'utf8')).trim();
    const others = [testKeys.secretAccessKey, otherKeys.secretAccessKey, clusterSecret, 'PRIVATE KEY'];
    expect([...planted, ...others].filter((one) => text.includes(one))).toEqual([]);
    expect((await stat(file)).mode & 0o777).toBe(0o600);
    expect(await admin(`diagnose ${file}`)).toMatchObject({
      code: 78,
      stderr: expect.stringContaining('exists already') as string,
    });
  });

  test('the collector that hangs is logged, and delays no request and no stop', async () => {
    await expect.poll(async () => (await admin('logs -level warn')).stdout).toContain('spans are dropped');
    // The uploads of a speedtest may have pushed its own 404 out of the recent log.
    await expect(s3.send(new HeadBucketCommand({ Bucket: 'missing' }))).rejects.toThrow();
    const statuses = jsonLines((await admin('logs -json -lines 10000')).stdout).map(({ status }) =>
      Number(status ?? 0),
    );
    expect(Math.max(...statuses)).toBe(404);
    await buckets();
    expect(await server.kill('SIGTERM')).toMatchObject({ code: 0 });
  });
});
