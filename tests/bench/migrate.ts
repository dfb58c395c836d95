/** `make bench-migrate`: moves a real store into s3d, undisturbed beside `rclone copy`, and then with clients and kills. */
import { execFile } from 'node:child_process';
import { parseArgs, promisify } from 'node:util';
import { z } from 'zod';
import { readSeed } from '../campaign/seed.ts';
import { testKeys, testRegion } from '../harness/test_config.ts';
import { fill } from '../harness/migration/fill.ts';
import { buckets, checkListings, historiesOf } from '../harness/migration/model.ts';
import { PlainClient } from '../harness/migration/plain_client.ts';
import { moveUnderFaults } from '../harness/migration/scenario.ts';
import { sourceKinds, startSource } from '../harness/migration/sources.ts';
import { Target, targetKinds } from '../harness/migration/target.ts';
import { Random } from '../sim/random.ts';
import { compareDisks } from './migrate_disks.ts';
import { measureFreeing } from './migrate_memory.ts';

/** The manual's flags for rclone, with the fastest way to list. */
const rcloneFlags = ['--metadata', '--transfers', '16', '--checkers', '16', '--fast-list'];

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: { objects: text, source: text, backend: text, only: text, seed: text },
});
const options = z
  .object({
    objects: z.coerce.number().min(300).default(50_000),
    source: z.enum(sourceKinds).default('minio'),
    backend: z.enum(targetKinds).default('filesystem'),
    only: z.enum(['speed', 'faults', 'disks', 'freeing']).optional(),
  })
  .parse(values);
const seed = readSeed(values.seed);
const random = new Random(seed);

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function timed<T>(name: string, work: () => Promise<T>): Promise<{ result: T; seconds: number }> {
  const startMs = performance.now();
  const result = await work();
  const seconds = (performance.now() - startMs) / 1000;
  say(`${name}: ${seconds.toFixed(1)} s`);
  return { result, seconds };
}

if (options.only === 'freeing') process.exit((await measureFreeing(options.objects)) ? 0 : 1);
if (options.only === 'disks') {
  const disks = options.backend === 'filesystem' ? 1 : 4;
  process.exit((await compareDisks({ objects: options.objects, disks, random, say })) ? 0 : 1);
}

say(`from ${options.source} to ${options.backend}, seed ${seed}`);
await using source = await startSource(options.source);
await using old = new PlainClient(source);
const { result: original } = await timed('filling the source', () => fill(old, { ...options, random }));
const histories = original.flatMap(historiesOf);
const bytes = histories.flat().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
say(
  `${histories.length} keys, ${histories.flat().length} versions and markers, ${Math.round(bytes / 2 ** 20)} MiB`,
);

async function timeMigration(): Promise<number> {
  await using target = await Target.start(options.backend);
  await target.addRemote(source.url);
  const { seconds } = await timed('migrate start -wait', () =>
    target.admin('migrate', 'start', 'old', '-wait'),
  );
  await timed('migrate verify', () => target.admin('migrate', 'verify'));
  await target.admin('migrate', 'finish');
  await target.attempt((client) => checkListings(client, original));
  return seconds;
}

async function timeRclone(): Promise<number> {
  await using target = await Target.start(options.backend);
  const remote = (provider: string, { url, keys }: Pick<typeof source, 'url' | 'keys'>): string =>
    `:s3,provider=${provider},endpoint="${url}",region=${testRegion},` +
    `access_key_id=${keys.accessKeyId},secret_access_key=${keys.secretAccessKey}:`;
  const from = remote(source.kind === 'minio' ? 'Minio' : 'SeaweedFS', source);
  const to = remote('Other', { ...target.endpoint, keys: testKeys });
  const args = ['copy', '--config', '/dev/null', '--ca-cert', target.endpoint.caFile, ...rcloneFlags];
  const { seconds } = await timed(`rclone copy ${rcloneFlags.join(' ')}`, () =>
    promisify(execFile)('rclone', [...args, from, to], {
      env: { PATH: process.env['PATH'], HOME: '/nonexistent' },
    }),
  );
  const copied = await target.read((client) => Promise.all(buckets.map((bucket) => client.list(bucket))));
  say(`rclone copied ${copied.flat().length} current objects, without older versions, tags and locks`);
  return seconds;
}

if (options.only !== 'faults') {
  const ours = await timeMigration();
  const ratio = (await timeRclone()) / ours;
  say(`the migration is ${ratio.toFixed(2)} times as fast as rclone; the target is 1`);
  if (ratio < 1) process.exitCode = 1;
}
if (options.only !== 'speed') {
  await using target = await Target.start(options.backend);
  const { result } = await timed('with clients and kills, and all checks', () =>
    moveUnderFaults({ source, original, target, random }),
  );
  say(
    `${result.steps} steps of clients, ${result.kills} kills: IDs, times, ETags and bytes agree, and the source is unchanged`,
  );
}
