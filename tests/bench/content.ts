/**
 * Measures the server's CPU time for GETs of 4 MiB with `[integrity] verify_objects`, with the cache, and with neither,
 * beside the CPU time of the checksums alone: `node tests/bench/content.ts`
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Checksums } from '../../backend/content/checksums/checksums.ts';
import { cpuMsOf } from '../../base/testing/cpu_time.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig } from '../harness/test_config.ts';
import { drive, type Load } from './load.ts';
import { cpuSeconds } from './process_cpu.ts';

const objectMiB = 4;
const objects = 8;
const requests = 250;
const rounds = 2;
const modes = {
  neither: ['integrity.verify_objects=false', 'cache.size=0'],
  verified: ['integrity.verify_objects=true', 'cache.size=0'],
  cached: ['integrity.verify_objects=true', 'cache.size=64MiB'],
};

function print(name: string, msPerMiB: number): void {
  process.stdout.write(`${name.padEnd(28)} ${msPerMiB.toFixed(2)} ms of CPU time per MiB\n`);
}

async function measure(backend: 'filesystem' | 'distributed'): Promise<void> {
  const config = await writeTestConfig(
    backend === 'filesystem' ? { nodes: 0, databases: 0 } : { nodes: 5, databases: 1 },
  );
  const args = ['-backend', backend, '-config', config.file];
  const server = await ServerProcess.start({ name: backend, args, logFile: join(config.directory, 'log') });
  try {
    const target = { urls: [server.url], ca: await readFile(join(config.basePath, 'certs', 'ca.pem')) };
    const gets: Load = {
      method: 'GET',
      path: (i) => `/bench/${i % objects}`,
      inFlight: 4,
      durationMs: Infinity,
      maxRequests: requests,
    };
    const run = async (load: Partial<Load> = {}) =>
      assert.equal((await drive(target, { ...gets, ...load })).failed, 0);
    await run({ method: 'PUT', path: () => '/bench', maxRequests: 1 });
    await run({ method: 'PUT', bodyBytes: objectMiB << 20, maxRequests: objects });
    await run();
    for (let round = 0; round < rounds; round++) {
      for (const [mode, values] of Object.entries(modes)) {
        assert.equal((await runS3d(['admin', 'config', 'set', ...values, '-config', config.file])).code, 0);
        await run({ maxRequests: 3 * objects });
        const before = await cpuSeconds([server.pid]);
        await run();
        print(
          `GET ${backend}, ${mode}`,
          (((await cpuSeconds([server.pid])) - before) * 1000) / (requests * objectMiB),
        );
      }
    }
  } finally {
    await server.kill('SIGTERM');
    await config.remove();
  }
}

const checksums = await Checksums.load();
const mebibyte = Buffer.alloc(1 << 20, 'content');
for (const algorithm of ['CRC32', 'CRC32C', 'CRC64NVME', 'SHA256'] as const) {
  const summer = checksums.create(algorithm);
  const cpuMs = await cpuMsOf(() => {
    for (let i = 0; i < 1000; i++) summer.update(mebibyte);
  });
  print(algorithm, cpuMs / 1000);
}
await measure('filesystem');
await measure('distributed');
