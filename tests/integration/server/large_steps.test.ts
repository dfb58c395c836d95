/** Counts the steps of a large upload. Unlike its speed, they don't depend on the machine. */
import { hash, randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import aws4 from 'aws4';
import { Agent, request } from 'undici';
import { expect, onTestFinished, test } from 'vitest';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig } from '../../harness/test_config.ts';

const content = randomBytes(4 * 1024 * 1024);
const plain = { headers: { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' }, body: content };
const empty = { ...plain, body: Buffer.alloc(0) };
const clients = 8;
const frames = Array.from({ length: 64 }, (_, i) => [
  '10000\r\n',
  content.subarray(i * 65_536, (i + 1) * 65_536),
  '\r\n',
]);
const trailer = `0\r\nx-amz-checksum-sha1:${hash('sha1', content, 'base64')}\r\n\r\n`;
const framed = {
  headers: {
    'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
    'content-encoding': 'aws-chunked',
    'x-amz-decoded-content-length': String(content.length),
    'x-amz-trailer': 'x-amz-checksum-sha1',
  },
  body: Buffer.concat([...frames.flat(), trailer].map((part) => Buffer.from(part))),
};

test.each([
  // Five commits of shards and one of the metadata take about 700 promises for an object of any size.
  { backend: 'distributed', nodes: 5, databases: 1, most: 1100 },
  { backend: 'filesystem', nodes: 0, databases: 0, most: 600 },
])(
  'a PUT of 4 MiB takes at most 6 body chunks and $most promises on the $backend backend',
  async ({ backend, most, ...parts }) => {
    const config = await writeTestConfig({ ...parts, top: 'gateways = 1' });
    onTestFinished(() => config.remove());
    const server = await ServerProcess.start({
      name: 's3d',
      args: ['-backend', backend, '-config', config.file],
      logFile: join(config.directory, 'log'),
      env: { NODE_OPTIONS: `--import ${import.meta.resolve('../../harness/count_steps.ts')}` },
    });
    onTestFinished(async () => expect((await server.kill('SIGTERM')).code).toBe(0));
    const dispatcher = new Agent({
      connect: { ca: await readFile(join(config.basePath, 'certs', 'ca.pem')) },
    });
    onTestFinished(() => dispatcher.destroy());
    const put = async (path: string, { headers, body }: { headers: object; body: Buffer }) => {
      const target = {
        host: `127.0.0.1:${config.port}`,
        service: 's3',
        region: testRegion,
        method: 'PUT',
        path,
      };
      const signed = aws4.sign({ ...target, headers: { ...headers } }, testKeys).headers as Record<
        string,
        string
      >;
      const answer = await request(`${server.url}${path}`, {
        method: 'PUT',
        headers: signed,
        body,
        dispatcher,
      });
      expect([answer.statusCode, await answer.body.text()]).toEqual([200, '']);
      return answer.headers;
    };
    await put('/photos', empty);

    let count = 0;
    const totals = async (upload: typeof plain) => {
      const { etag, 'x-steps': steps } = await put(`/photos/${count++}`, upload);
      expect(etag).toBe(`"${hash('md5', upload.body.length === 0 ? '' : content)}"`);
      return JSON.parse(String(steps)) as Record<'chunks' | 'promises', number>;
    };
    /** Eight clients at once, as in the benchmark, share syncs and batches. */
    const stepsOf = async (upload: typeof plain) => {
      const [before, startMs] = [await totals(empty), performance.now()];
      await Promise.all(
        Array.from({ length: clients }, async () => [await totals(upload), await totals(upload)]),
      );
      const elapsedMs = performance.now() - startMs;
      const after = await totals(empty);
      // Background jobs make about 3,000 promises a second, so on a busy machine they would decide the result.
      await sleep(elapsedMs);
      const background = (await totals(empty)).promises - after.promises;
      const [chunks, promises] = [
        after.chunks - before.chunks,
        after.promises - before.promises - background,
      ];
      return { chunks: chunks / (2 * clients), promises: promises / (2 * clients) };
    };
    const upTo = (limit: number) =>
      expect.toSatisfy((steps: number) => steps > 0 && steps <= limit) as unknown;
    // A pause of a client and the time until the thread for MD5 runs can only add steps.
    for (const upload of [plain, framed])
      await expect.poll(() => stepsOf(upload)).toEqual({ chunks: upTo(6), promises: upTo(most) });
  },
);
