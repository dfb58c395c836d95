import { expect, it, vi } from 'vitest';
import {
  archivePrefix,
  ArchiveRefusedError,
  ArchiveUnavailableError,
} from '../../../s3db/backup/archive/archive_store.ts';
import { isEssential } from '../../../s3db/database.ts';
import { UnknownOutcomeError } from '../../../s3db/errors.ts';
import { epochPrefix } from '../epochs.ts';
import { rebalanceRow } from '../rebalance/rebalance_row.ts';
import { sampleRepairs } from '../repair/repair_sample.ts';
import { withAbsentShards } from '../repair/unqueued_repairs.ts';
import { foundOn, openArchive, textsOf } from '../testing/archive_cluster.ts';
import { repairs, shardCount } from '../testing/cluster.ts';
import { run } from '../testing/repair_cluster.ts';
import { addToRepair, repairRows } from '../transfer/repair_rows.ts';
import { isArchiveKey } from '../../state/archive_ids.ts';
import { readFileRows } from './archive_rows.ts';

const [one, two] = [Buffer.from('one'), Buffer.from('two')];

it('stores, replaces and deletes files, in batches that a full database accepts', async () => {
  const { cluster, archive } = await openArchive();
  const store = archive.history('h');
  await archive.history('other').put('a', one);
  const batch = vi.spyOn(cluster.state, 'batch');
  await store.put('a', one);
  await archive.history('h').put('a', two);
  expect(await store.get('a')).toEqual(two);
  expect(await store.files()).toMatchObject([{ name: 'a', sizeBytes: 3 }]);
  expect(shardCount(cluster)).toBe(8);
  await store.delete('a');
  await store.delete('a');
  expect(await store.get('a')).toBeUndefined();
  expect(await foundOn(cluster.nodes)).toEqual({ other: { a: 'one' } });
  for (const [sent] of batch.mock.calls) {
    expect(isEssential(sent)).toBe(true);
    expect(sent.operations.every(({ table, key }) => isArchiveKey(table, key))).toBe(true);
  }
  await expect(store.put('a'.repeat(101), one)).rejects.toThrow(ArchiveRefusedError);
});

it('never mixes the shards of two writers of one name', async () => {
  const { cluster, archive } = await openArchive();
  await Promise.all([one, two].map((bytes) => archive.history('h').put('a', bytes)));
  expect(shardCount(cluster)).toBe(8);
  const store = archive.history('h');
  expect(await foundOn(cluster.nodes)).toEqual({ h: await textsOf(store) });
  await store.delete('a');
  expect(shardCount(cluster)).toBe(0);
});

it('records no file whose epoch has ended, and then begins a new epoch', async () => {
  const { cluster, archive } = await openArchive();
  const store = archive.history('h');
  await store.put('a', one);
  for await (const key of cluster.state.listKeys('state', epochPrefix))
    await cluster.state.delete('state', key);
  await expect(store.put('b', one)).rejects.toThrow(ArchiveUnavailableError);
  await store.put('c', two);
  expect(await foundOn(cluster.nodes)).toEqual({ h: { a: 'one', c: 'two' } });
});

it('keeps the shards if the outcome of the batch is unknown, and shows files without a row', async () => {
  const { cluster, archive } = await openArchive();
  const store = archive.history('h');
  await store.put('a', one);
  vi.spyOn(cluster.state, 'batch').mockRejectedValueOnce(new UnknownOutcomeError('no answer'));
  await expect(store.put('b', two)).rejects.toThrow(ArchiveUnavailableError);
  expect(await textsOf((await store.unrecorded()).store)).toEqual({ b: 'two' });
});

it('says that a file is weak, queues it before the objects, and counts it as none', async () => {
  const { cluster, archive } = await openArchive();
  const store = archive.history('h');
  cluster.node(0).current = 'down';
  await cluster.write(5);
  await store.put('a', one);
  expect(await store.protection()).toMatchObject({ spare: 1, isWhole: false, lost: [] });
  const queue = await Array.fromAsync(repairRows.scan(cluster.state));
  expect(queue.map(({ key }) => isArchiveKey('state', key))).toEqual([
    true,
    false,
    false,
    false,
    false,
    false,
  ]);
  expect(await sampleRepairs(cluster.state)).toHaveLength(5);
  expect(await withAbsentShards(cluster, { known: [], down: [0] })).toHaveLength(5);
  await store.delete('a');
  expect(await repairs(cluster.state)).toHaveLength(5);
});

it('counts no shard that is damaged, missing or on a silent node', async () => {
  const { cluster, archive } = await openArchive();
  const store = archive.history('h');
  await store.put('a', one);
  expect(await store.protection()).toMatchObject({ spare: 2, isWhole: true });
  for (const { locator, placement } of await readFileRows(cluster.state, archivePrefix))
    await addToRepair(cluster.state, { locator, index: placement.indexOf(0) });
  cluster.node(1).shards.clear();
  vi.spyOn(cluster.node(2), 'scan').mockRejectedValue(new Error('gone'));
  expect(await store.protection()).toMatchObject({ spare: -1, lost: ['a'] });
});

it('is rebuilt and moved like other content', async () => {
  const { cluster, archive } = await openArchive({ data: 2, parity: 2 }, 6);
  const store = archive.history('h');
  const texts = { small: 'one', large: 'abcdefg'.repeat(100_000) };
  for (const [name, text] of Object.entries(texts)) await store.put(name, Buffer.from(text));
  const empty = cluster.nodes.filter(({ shards }) => shards.size === 0);
  const leaving = cluster.nodes.filter(({ shards }) => shards.size > 0).slice(0, 2);
  leaving[0]?.shards.clear();
  for (const { id } of leaving) await cluster.remove(id);
  const rebalancer = cluster.rebalancer();
  for (let turn = 0; turn < 5; turn++) await rebalancer.turn(run);
  expect(await foundOn(empty)).toEqual({ h: texts });
  expect(await textsOf(store)).toEqual(texts);
  expect(await store.protection()).toMatchObject({ isWhole: true });
});

it("doesn't inflate the estimate of a rebalancing", async () => {
  const { cluster, archive } = await openArchive({ data: 1, parity: 0 }, 2);
  const store = archive.history('h');
  for (let i = 0; i < 600; i++) await store.put(String(i), one);
  await cluster.remove(cluster.nodes.findIndex(({ shards }) => shards.size > 0));
  const batch = vi.spyOn(cluster.state, 'batch');
  await cluster.rebalancer().turn(run);
  const estimates = batch.mock.calls
    .flatMap(([{ operations }]) => operations.filter((operation) => operation.type === 'put'))
    .filter(({ key }) => Buffer.compare(key, rebalanceRow.key) === 0)
    .map(({ value }) => rebalanceRow.decode(value).ahead?.objects ?? 0);
  expect(Math.max(...estimates)).toBeGreaterThan(0);
  expect(Math.max(...estimates)).toBeLessThanOrEqual(600);
});

it('heals a wrong shard that a read has met', async () => {
  const { cluster, archive } = await openArchive();
  const store = archive.history('h');
  await store.put('a', one);
  for (const { blocks } of cluster.node(0).shards.values()) blocks[0]?.fill(0);
  expect(await store.get('a')).toEqual(one);
  await expect.poll(() => foundOn(cluster.nodes.slice(0, 2))).toEqual({ h: { a: 'one' } });
});
