/**
 * `make bench-growth`: fills a store of one folder, adds three disks, and waits until its files have become shards. It prints the
 * server's largest memory in each step, for each number of objects. `--minutes` ends the last step early.
 */
import { randomBytes } from 'node:crypto';
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { openFilesystemBackend } from '../../index.ts';
import type { CodeStatus } from '../../sdk/typescript/src/index.ts';
import { askAdmin } from '../harness/cluster_status.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig } from '../harness/test_config.ts';
import { drive, type Load } from './load.ts';
import { print } from './print.ts';
import { cpuSeconds } from './process_cpu.ts';
import { anonymousMemoryMiB } from './process_memory.ts';

const { values } = parseArgs({
  options: {
    objects: { type: 'string', default: '1e5,1e6' },
    minutes: { type: 'string', default: '240' },
  },
});
const limitMs = Number(values.minutes) * 60_000;
const sampleMs = 250;
/** Number of objects that are read at the end. */
const reads = 2000;

for (const objects of values.objects.split(',').map(Number)) await measure(objects);

async function measure(objects: number): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  // Without `inline`, even the smallest object is a file. The short delay lets the files be freed during the run.
  const config = await writeTestConfig({ nodes: 0, databases: 0, extra: '[gc]\ndelay = "1m"' });
  cleanup.defer(() => config.remove());
  const caFile = join(config.basePath, 'certs', 'ca.pem');
  const start = (): ServerProcess => {
    const logFile = join(config.directory, 'server.log');
    const server = ServerProcess.spawn({ name: 's3d', args: ['-config', config.file], logFile });
    cleanup.defer(async () => {
      await server.kill('SIGKILL');
    });
    return server;
  };
  const send = async (url: string, load: Pick<Load, 'method' | 'path' | 'maxRequests'>): Promise<void> => {
    const { failed } = await drive(
      { urls: [url], ca: await readFile(caFile) },
      { ...load, inFlight: 8, durationMs: Infinity },
    );
    if (failed > 0) throw new Error(`${failed} requests have failed`);
  };

  const folder = start();
  await send(await urlOf(folder), { method: 'PUT', path: () => '/bench', maxRequests: 1 });
  await folder.kill('SIGTERM');
  await fill(config.basePath, objects);
  const disks = ['b', 'c', 'd'].map((name) => join(config.directory, name));
  for (const disk of disks) await mkdir(disk);
  await s3dOutput(['disk', 'add', ...disks, '-system-disk', '-config', config.file]);

  const grown = start();
  await watch(grown, () =>
    urlOf(grown).then(() => `${objects} objects, the start that converts the metadata`),
  );
  const url = await urlOf(grown);
  await watch(grown, async () => {
    const endMs = performance.now() + limitMs;
    for (;;) {
      await sleep(5000);
      const { recode } = (await askAdmin({ url, caFile }, { path: '/code' })).body as CodeStatus;
      if (recode?.state === 'done' || performance.now() > endMs)
        return `${objects} objects, ${recode?.versions} of them turned into shards`;
    }
  });
  const path = (i: number): string => `/bench/${Math.floor((i * objects) / reads)}`;
  await send(url, { method: 'GET', path, maxRequests: reads });
}

/** Stores the objects through the library, which takes much less time than requests do. */
async function fill(basePath: string, objects: number): Promise<void> {
  const backend = await openFilesystemBackend({ basePath, region: 'eu-central-1', logger: quietLogger });
  const content = randomBytes(100);
  const owner = { id: '111111111111', displayName: 'main' };
  let next = 0;
  const store = async (): Promise<void> => {
    while (next < objects)
      await backend.putObject({
        ...{ bucket: 'bench', key: String(next++), owner, authorize: () => undefined },
        metadata: { system: {}, user: {} },
        body: { stream: Readable.from([content]), sizeBytes: content.length },
      });
  };
  try {
    await Promise.all(Array.from({ length: 64 }, store));
  } finally {
    await backend.close();
  }
}

async function urlOf(server: ServerProcess): Promise<string> {
  while (server.running) {
    const url = /s3d ready.*?(https:\S+)/.exec(server.stdout.join('\n'))?.[1];
    if (url !== undefined) return url;
    await sleep(sampleMs);
  }
  throw new Error('the server has ended');
}

/** Prints the name that a step returns, with the largest memory in each quarter of its time. */
async function watch({ pid }: ServerProcess, step: () => Promise<string>): Promise<void> {
  const before = { ms: performance.now(), cpu: await cpuSeconds([pid]) };
  const samples: number[] = [];
  const work = step();
  do samples.push(await anonymousMemoryMiB(pid));
  while ((await Promise.race([work, sleep(sampleMs)])) === undefined);
  const quarters = Map.groupBy(samples, (_, at) => Math.floor((4 * at) / samples.length));
  const peaks = [...quarters.values()].map((some) => Math.round(Math.max(...some)));
  const seconds = (performance.now() - before.ms) / 1000;
  const cpu = (await cpuSeconds([pid])) - before.cpu;
  print(`${await work}: ${peaks.join(', ')} MiB; ${seconds.toFixed(0)} s, ${cpu.toFixed(0)} s of CPU time`);
}
