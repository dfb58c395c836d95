/** `make bench-migrate ONLY=disks`: moves the same store in from a running MinIO and from its disks, at two sizes. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fill } from '../harness/migration/fill.ts';
import { MinioOnDisks } from '../harness/migration/minio_on_disks.ts';
import { checkListings, type Folder } from '../harness/migration/model.ts';
import { ServerOnDisks } from '../harness/migration/server_on_disks.ts';
import { testRegion } from '../harness/test_config.ts';
import type { Random } from '../sim/random.ts';

interface Figures {
  readonly seconds: number;
  readonly peakMib: number;
}

/** Returns whether the disks were at least as fast at the larger size. */
export async function compareDisks(options: {
  readonly objects: number;
  readonly disks: number;
  readonly random: Random;
  readonly say: (line: string) => void;
}): Promise<boolean> {
  const { disks, random, say } = options;
  let ratio = 0;
  for (const objects of [Math.ceil(options.objects / 4), options.objects]) {
    await using minio = await MinioOnDisks.start({ disks });
    const original = await fill(minio.client, { objects, random });
    const running = await fromRunning(minio, original);
    await minio.stop();
    await using s3d = await ServerOnDisks.on(minio.paths);
    const stopped = await measure(s3d, original, () => s3d.migrate('status', '-wait'));
    ratio = running.seconds / stopped.seconds;
    say(`${objects} keys, ${disks} disks, from s3d's start to the end of the verification:`);
    for (const [name, { seconds, peakMib }] of Object.entries({
      'running MinIO': running,
      'its disks': stopped,
    }))
      say(`  from ${name}: ${seconds.toFixed(1)} s, s3d's peak memory ${peakMib} MiB`);
  }
  say(`moving from the disks is ${ratio.toFixed(2)} times as fast; the target is 1`);
  return ratio >= 1;
}

async function fromRunning(minio: MinioOnDisks, original: readonly Folder[]): Promise<Figures> {
  await using s3d = await ServerOnDisks.on(minio.paths.map((path) => `${path}-new`));
  const secret = join(s3d.directory, 'secret');
  await writeFile(secret, minio.keys.secretAccessKey, { mode: 0o600 });
  return await measure(s3d, original, async () => {
    const access = ['-region', testRegion, '-access-key', minio.keys.accessKeyId, '-secret-file', secret];
    await s3d.admin('remote', 'add', 'old', '-endpoint', minio.url, ...access);
    await s3d.migrate('start', 'old');
    await s3d.migrate('verify');
  });
}

async function measure(
  s3d: ServerOnDisks,
  original: readonly Folder[],
  move: () => Promise<unknown>,
): Promise<Figures> {
  const startMs = performance.now();
  await s3d.start();
  await move();
  const seconds = (performance.now() - startMs) / 1000;
  const status = await readFile(`/proc/${s3d.process.pid}/status`, 'utf8');
  await s3d.migrate('finish');
  await checkListings(s3d.client, original);
  return { seconds, peakMib: Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) / 1024) };
}
