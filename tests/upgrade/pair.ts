/**
 * `make upgrade-pair FROM=0.16.0` lets a pair of an earlier release come to different current versions. It then upgrades one
 * site after the other, and has a comparison mend them.
 */
import assert from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { print } from '../bench/print.ts';
import { BucketAt } from '../harness/replication/paired_clients.ts';
import { Site } from '../harness/replication/site.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { binary } from '../harness/server_process.ts';
import { earlierProgram } from './earlier_version.ts';

const old = earlierProgram(process.argv[2] ?? '');
const extra = '[lifecycle]\ndebug_day = "2s"';
await using east = await Site.open({ nodes: 0, databases: 0, extra }, old);
await using west = await Site.open({ nodes: 3, databases: 1, rs: { data: 2, parity: 1 }, extra }, old);
const [atEast, atWest] = [new BucketAt(east, 'photos'), new BucketAt(west, 'photos')];
const [expiringAtEast, expiringAtWest] = [new BucketAt(east, 'expiring'), new BucketAt(west, 'expiring')];

async function settle(): Promise<void> {
  for (const site of [east, west]) await site.admin('site', 'status', '-wait');
}

async function upgrade(site: Site): Promise<void> {
  await site.stop();
  site.command = binary;
  await site.start();
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  const endMs = Date.now() + 120_000;
  while (!(await holds())) {
    assert(Date.now() < endMs, what);
    await setTimeout(250);
  }
}

async function compare(site: Site, ...args: string[]): Promise<{ code: number | null; stdout: string }> {
  return runS3d(['admin', 'replication', 'compare', ...args, '-config', site.config.file]);
}

/** Stores a good and a bad version, and removes the bad one at east once both sites have it. Returns its ID. */
async function undelete(bucket: BucketAt, key: string, kind: 'marker' | 'version'): Promise<string> {
  await bucket.put(key, 'good');
  const bad = await (kind === 'marker' ? bucket.delete(key) : bucket.put(key, 'bad'));
  await settle();
  return bucket.delete(key, bad);
}

// Without comparisons, an earlier release records no removal.
await east.pair('east west', { there: west, flags: ['-compare', 'off'] });
await Promise.all([atEast.create(), expiringAtEast.create()]);
await undelete(atEast, 'unrecorded', 'version');
await east.pair('east west', { there: west, flags: ['-compare', '7d'] });
await settle();
await undelete(atEast, 'deleted', 'marker');
const bad = await undelete(atEast, 'spoiled', 'version');
const good = await expiringAtEast.put('expired', 'good');
const marker = await expiringAtEast.delete('expired');
await settle();
await expiringAtEast.delete('expired', marker);
await expiringAtEast.expire({ NoncurrentVersionExpiration: { NoncurrentDays: 1 } });
await until(
  'west expires the good version',
  async () => (await expiringAtWest.get('expired', good)) === 'NoSuchVersion',
);
await settle();
assert.deepEqual([await atWest.get('deleted'), await atWest.get('spoiled')], ['NoSuchKey', 'bad']);
print('the old pair says "equal", and has different current versions');

await upgrade(east);
await Promise.all([atEast.put('of east', 'mixed'), atWest.put('of west', 'mixed')]);
await west.admin('user', 'add', 'mixed', '-account', '111111111111');
await atEast.publish({ allow: ['of'] });
await undelete(atEast, 'while mixed', 'marker');
await settle();
assert.deepEqual([await atWest.getAnonymously('of%20east'), await atEast.get('of west')], [200, 'mixed']);
assert.match(await east.admin('user', 'list'), /mixed/);
await east.admin('site', 'failover');
await east.admin('site', 'failback');
await east.pair('east west', { there: west });
await settle();
print('with east upgraded, objects, users and settings travel, and a failover works');

await upgrade(west);
await until('the comparison finds the differences', async () =>
  (await compare(east, 'photos')).stdout.includes('undeleted: photos/spoiled'),
);
const found = await compare(east, 'photos');
print(found.stdout);
assert.equal(found.code, 1);
for (const key of ['deleted', 'while mixed']) assert(found.stdout.includes(`undeleted: photos/${key} `), key);
assert.match(found.stdout, /ambiguous: photos\/unrecorded/);

await east.admin('jobs', 'run', 'comparison');
await until('the scheduled comparison mends', async () => (await expiringAtWest.get('expired')) === 'good');
for (const site of [east, west]) await compare(site, 'photos', '-mend');
// The ambiguous key makes this command fail.
await runS3d(['admin', 'site', 'status', '-wait', '-config', east.config.file]);
for (const key of ['deleted', 'spoiled', 'while mixed', 'unrecorded'])
  assert.equal(await atEast.get(key), 'good', key);
for (const key of ['deleted', 'spoiled', 'while mixed']) assert.equal(await atWest.get(key), 'good', key);
assert.deepEqual([await atWest.get('spoiled', bad), await atWest.get('unrecorded')], ['bad', 'bad']);
const left = await compare(west, 'photos');
print(left.stdout);
assert.match(left.stdout, /ambiguous: photos\/unrecorded[^]*: 1 difference, 0 queued/);
assert.equal((await compare(west, 'expiring')).code, 0);
print('mended without deleting bytes; the ambiguous key is listed, and is as it was');
