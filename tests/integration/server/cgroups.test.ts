import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { canMakeCgroups, Cgroup, type CgroupLimits } from '../../harness/cgroup.ts';
import { fakeCores } from '../../harness/fake_cores.ts';
import { s3dOutput } from '../../harness/run_s3d.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testGateways, testKeys, testRegion, writeTestConfig } from '../../harness/test_config.ts';

const mib = 2 ** 20;

/** Prepares a store with default threads on 64 cores, in groups that are given from the outermost to its own. */
async function storeIn(outermost: CgroupLimits, ...inner: CgroupLimits[]) {
  const config = await writeTestConfig({ nodes: 0, databases: 0 });
  onTestFinished(() => config.remove());
  await writeFile(config.file, (await readFile(config.file, 'utf8')).replace(testGateways, ''));
  let group: Cgroup | undefined;
  for (const limits of [outermost, ...inner]) {
    const made = await (group?.child(limits) ?? Cgroup.create(limits));
    onTestFinished(() => made.close());
    group = made;
  }
  const env = { ...(await fakeCores(64, config.directory)), MALLOC_ARENA_MAX: '' };
  return { config, prefix: group!.prefix, env };
}

describe.skipIf(!canMakeCgroups)('in real cgroups (needs root)', () => {
  test.each([
    { name: '512 MiB', above: {}, own: { memoryBytes: 512 * mib }, budgetMiB: 512 },
    { name: '1 GiB on the group above', above: { memoryBytes: 1024 * mib }, own: {}, budgetMiB: 1024 },
  ])(
    'with $name, a store plans with that and seldom collects its whole heap',
    async ({ above, own, budgetMiB }) => {
      const { config, ...launcher } = await storeIn(above, own);
      const logFile = join(config.directory, 'log');
      const server = await ServerProcess.start({
        name: 's3d',
        args: ['-config', config.file],
        logFile,
        ...launcher,
      });
      onTestFinished(async () => {
        await server.kill('SIGKILL');
      });
      const ca = await readFile(join(config.basePath, 'certs/ca.pem'), 'utf8');
      const access = { host: '127.0.0.1', ca, region: testRegion, ...testKeys };
      const s3 = new S3Caller({ ...access, port: config.port });
      await s3.call({ method: 'PUT', path: '/data' });
      for (let round = 0; round < 50; round += 1) {
        const body = randomBytes(16 * 1024);
        await s3.call({ method: 'PUT', path: '/data/key', body });
        expect((await s3.call({ method: 'GET', path: '/data/key' })).body.equals(body)).toBe(true);
      }
      const admin = new S3Caller({ ...access, port: config.port + 1000 });
      const metrics = (await admin.call({ method: 'GET', path: '/metrics' })).body.toString();
      expect(metrics).toContain(`s3d_memory_budget_bytes ${budgetMiB * mib}\n`);
      expect(metrics).toContain('gc_duration_seconds_count{kind=');
      expect(Number(/gc_duration_seconds_count\{kind="major".* (\d+)/.exec(metrics)?.[1] ?? 0)).toBeLessThan(
        15,
      );
    },
  );

  test.each([
    { above: { memoryBytes: 3072 * mib, cores: 4.5 }, seen: { cores: 4, limitMiB: 3072, arenas: '4' } },
    { above: { memoryBytes: 2048 * mib, cores: 0.9 }, seen: { cores: 1, limitMiB: 2048, arenas: '1' } },
    { above: { memoryBytes: 1024 * mib }, seen: { limitMiB: 1024, arenas: '1' } },
  ])('the plan, V8 and glibc follow $above two groups above', async ({ above, seen }) => {
    const { config, prefix, env } = await storeIn(above, {}, { memoryBytes: 8192 * mib });
    const probe = join(config.directory, 'probe.mjs');
    await writeFile(
      probe,
      `import { getHeapStatistics } from 'node:v8';
      import { thisMachine } from '${new URL('../../../server/config/machine.ts', import.meta.url).href}';
      const { cores, limitBytes } = thisMachine();
      const heapShare = getHeapStatistics().heap_size_limit / limitBytes;
      console.log(JSON.stringify({ cores, limitMiB: limitBytes / ${mib}, heapShare, arenas: process.env.MALLOC_ARENA_MAX }));
      process.exit();`,
    );
    const output = await s3dOutput(['version'], {
      prefix,
      env: { ...env, NODE_OPTIONS: `--import=${probe}` },
    });
    expect(JSON.parse(output)).toMatchObject({ ...seen, heapShare: expect.closeTo(0.5, 1) as number });
  });
});
