/**
 * `make upgrade-check FROM=REVISION` follows docs/operate/upgrade.md with real processes: it upgrades a cluster of an earlier
 * version under load, rolls it back, and restores the backup from before the upgrade.
 */
import assert from 'node:assert/strict';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { inspect, parseArgs } from 'node:util';
import { sha256, text } from '../compatibility/contents.ts';
import { findBlocks } from '../docs/markdown.ts';
import { earlierProgram } from './earlier_version.ts';
import { members, MixedCluster, type Member, type Version } from './mixed_cluster.ts';
import { StoredThings } from './stored_things.ts';
import { loadBucket, VerifiedLoad } from './verified_load.ts';

const { values } = parseArgs({
  options: { from: { type: 'string', default: '' }, transport: { type: 'string', default: 'auto' } },
});
const blocks = findBlocks(await readFile(new URL('../../docs/operate/upgrade.md', import.meta.url), 'utf8'));
const [backup, waitUntilWhole, restore] = ['db backup', 'until ', 'db restore'].map(documented) as [
  string,
  string,
  string,
];
const finish = documented('heal start');
const [first, second] = members as [Member, Member];
const last = members.at(-1) ?? first;

const program = earlierProgram(values.from);
const cluster = await MixedCluster.create(program, values.transport);
const load = new VerifiedLoad(cluster);
const stored: StoredThings[] = [];
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.once(signal, () => void cluster.killAll().then(() => process.exit(1)));

try {
  report(`the old version is ${program}`);
  await startOld();
  await cluster.through(first, (client) => client.send({ method: 'PUT', bucket: loadBucket }));
  await store('before-');
  await cluster.shell('old', backup);
  await roll('new');
  await cluster.shell('new', finish);
  await store('after-');
  await useNewFeatures();
  await roll('old');
  report(`load: ${JSON.stringify(load.counts)}`);
  await restoreBackup();
  await cluster.killAll();
  await cluster.config.remove();
  report('upgrade, rollback and restore work');
} catch (error) {
  await cluster.killAll();
  report(inspect(error));
  report(`FAILED; logs and data are in ${cluster.config.directory}`);
  // The load may still be waiting for an answer.
  process.exit(1);
}

function documented(words: string): string {
  const block = blocks.find(({ language, text: commands }) => language === 'sh' && commands.includes(words));
  assert.ok(block !== undefined, `docs/operate/upgrade.md has no commands with '${words}'`);
  return block.text;
}

function report(line: string): void {
  process.stdout.write(`${String(Math.round(process.uptime())).padStart(4)} s  ${line}\n`);
}

/** Only the databases start together, because earlier versions can give up a first start on a very busy machine. */
async function startOld(): Promise<void> {
  await Promise.all(
    members.filter(({ db }) => db !== undefined).map((member) => cluster.start(member, 'old')),
  );
  for (const member of members.filter(({ db }) => db === undefined)) await cluster.start(member, 'old');
  await cluster.shell('new', waitUntilWhole);
}

async function store(prefix: string): Promise<void> {
  stored.push(await StoredThings.write(cluster, { gateway: first, prefix }));
  report(`stored one of everything in the buckets ${prefix}*`);
}

/** Restarts all processes with a version. Both directions have the same order, so each process meets both mixtures. */
async function roll(version: Version): Promise<void> {
  for (const member of members) {
    await load.during(async () => {
      await cluster.stop(member);
      await cluster.start(member, version);
      await cluster.shell('new', waitUntilWhole);
    });
    report(`${member.name} runs the ${version} version`);
    if (member !== second) continue;
    // Now db 1 has one version and db 3 the other. Each must be able to lead.
    for (const db of [1, 3]) {
      await load.during(() => cluster.shell('new', `until s3d admin db transfer ${db}; do sleep 2; done`));
    }
    if (version === 'old') await tryNewForm();
    else await store('mixed-');
    await checkStored();
  }
  await checkStored();
}

/** Compares everything through one gateway of each version that runs. */
async function checkStored(all: readonly StoredThings[] = stored): Promise<void> {
  for (const version of ['old', 'new'] as const) {
    const gateway = cluster.gateways(version).at(-1);
    if (gateway === undefined) continue;
    await cluster.through(gateway, (client) => StoredThings.check(client, all));
    report(`everything is as it was stored, through ${gateway.name} (${version})`);
  }
}

/** Uses features that write to the metadata or the shards, and that an earlier version may lack. */
async function useNewFeatures(): Promise<void> {
  await load.during(async () => {
    await cluster.shell(
      'new',
      `s3d admin config set objects.chunk_size=64KiB
       s3d admin lock run upgrade -- true
       s3d admin db archive archive -once
       s3d admin db snapshot`,
    );
    const headers = { 'x-s3d-tag-filter': 'n=1' };
    await cluster.through(first, (client) => client.send({ method: 'GET', bucket: loadBucket, headers }));
  });
  report('used runtime settings, a lock, the archive and the tag index');
}

/**
 * Stores an object with LZ4 through the last process, which still runs the new version. The old version may refuse to
 * read it, but must never return wrong bytes.
 */
async function tryNewForm(): Promise<void> {
  const object = { bucket: 'lz4', key: 'compressed' };
  const body = text('compressed', 300_000);
  const file = join(cluster.config.directory, 'lz4.toml');
  const rule = `[[compression.rules]]\nbucket = "${object.bucket}"\nalgorithm = "lz4"`;
  await writeFile(file, `${await readFile(cluster.config.file, 'utf8')}\n${rule}\n`, { mode: 0o600 });
  await cluster.stop(last);
  await cluster.start(last, 'new', file);
  await cluster.shell('new', waitUntilWhole);
  await cluster.through(last, async (client) => {
    await client.send({ method: 'PUT', bucket: object.bucket });
    await client.send({ method: 'PUT', ...object, body });
  });
  await cluster.through(first, async (client) => {
    const answer = await client.call({ method: 'GET', ...object }).catch((error: unknown) => String(error));
    if (typeof answer !== 'string' && answer.status === 200) assert.equal(sha256(answer.body), sha256(body));
    report(
      `the old version answers a read of an LZ4 object with: ${typeof answer === 'string' ? answer : answer.status}`,
    );
    await client.send({ method: 'DELETE', ...object });
  });
}

async function restoreBackup(): Promise<void> {
  await cluster.through(first, (client) =>
    client.send({ method: 'DELETE', bucket: 'before-plain', key: 'stripes' }),
  );
  await Promise.all(members.map((member) => cluster.stop(member)));
  await rename(join(cluster.config.basePath, 'db'), join(cluster.config.basePath, 'db.away'));
  const databases = members.flatMap(({ db }) => (db === undefined ? [] : [{ name: `db-${db}`, db }]));
  await Promise.all(databases.map((member) => cluster.start(member, 'old')));
  await cluster.shell('old', restore);
  await Promise.all(databases.map((member) => cluster.stop(member)));
  await startOld();
  report('restored the backup from before the upgrade');
  await checkStored(stored.slice(0, 1));
  await cluster.shell('old', 's3d admin audit resume');
}
