import { randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { diskArchiveRow } from '../../state/archive_rows.ts';
import { auditReportRow } from '../../state/audit_report.ts';
import { auditHaltedKey, Lineage } from '../../state/lineage.ts';
import { reportArchive } from '../../testing/fake_archiver.ts';
import { NodeLineage } from '../audit/node_lineage.ts';
import { OrphanAudit } from '../audit/orphan_audit.ts';
import { epochPrefix } from '../epochs.ts';
import { foundOn, openArchive } from '../testing/archive_cluster.ts';
import { put, shardCount } from '../testing/cluster.ts';
import { run, type RepairCluster } from '../testing/repair_cluster.ts';
import { readFileRows } from './archive_rows.ts';
import type { DiskArchive } from './disk_archive.ts';
import { historyPrefix } from './file_id.ts';

const bytes = Buffer.from('x');
let cluster: RepairCluster;
let archive: DiskArchive;
let lineage: NodeLineage;

beforeEach(async () => {
  ({ cluster, archive } = await openArchive());
  lineage = new NodeLineage({ ...cluster.ports, lineage: new Lineage({ ...cluster.ports, randomBytes }) });
  await audit();
  for (const history of ['old', 'new']) await archive.history(history).put('a', bytes);
  await reportArchive(cluster.state, { history: 'new' });
});

function audit(approved = false): ReturnType<OrphanAudit['audit']> {
  const options = { ...cluster.ports, lineage, shardsPerSecond: Infinity, everyMs: 86_400_000 };
  return new OrphanAudit(options).audit({ ...run, approved });
}

/** Sweeps, and returns the histories that are left on the nodes. */
async function sweep(current?: string): Promise<string[]> {
  await archive.sweep({ current });
  return Object.keys(await foundOn(cluster.nodes)).sort();
}

async function deleteRows(table: 'state' | 'objects', prefix: Uint8Array): Promise<void> {
  for await (const key of cluster.state.listKeys(table, prefix)) await cluster.state.delete(table, key);
}

async function loseShards(history: string): Promise<void> {
  for (const { locator } of await readFileRows(cluster.state, historyPrefix(history)))
    await cluster.store.remove(locator);
}

const halt = (): Promise<void> => cluster.state.set('state', auditHaltedKey, Buffer.from('restored'));

describe('a former history', () => {
  it('goes when the new one is complete', async () => {
    expect(await sweep('new')).toEqual(['new']);
    expect(await archive.history('old').list()).toEqual([]);
  });

  it.each<[string, () => unknown]>([
    ['the new one has no base', () => reportArchive(cluster.state, { history: 'new', state: 'starting' })],
    ['another process has begun a third', () => reportArchive(cluster.state, { history: 'third' })],
    ['the new one has lost a file', () => loseShards('new')],
    ['deletion is halted', halt],
    [
      'a node has served other metadata',
      () => (cluster.node(0).lineage = { lineage: 'f'.repeat(32), point: 1n }),
    ],
    ['no audit has ended', () => cluster.state.delete('state', auditReportRow.key)],
  ])('stays while %s', async (_, prepare) => {
    await prepare();
    expect(await sweep('new')).toContain('old');
    expect(await archive.history('old').list()).toEqual(['a']);
  });

  it('stays under an empty database until the operator gives up the objects too', async () => {
    await cluster.write(3);
    cluster.state.rows.clear();
    expect(await sweep()).toEqual(['new', 'old']);
    await new Lineage({ ...cluster.ports, randomBytes }).resume(lineage.stores());
    await audit();
    expect(await sweep()).toEqual(['new', 'old']);
    await audit(true);
    expect(await sweep()).toEqual([]);
  });

  it('loses the rows of files that are gone, even while deletion is halted', async () => {
    await halt();
    for (const history of ['old', 'new']) await loseShards(history);
    await sweep();
    expect(await archive.history('old').list()).toEqual([]);
    expect(await archive.history('new').list()).toEqual(['a']);
  });
});

it('deletes all only if the metadata says that the archive is off', async () => {
  expect(await sweep()).toEqual(['new', 'old']);
  await cluster.state.delete('state', diskArchiveRow.key);
  expect(await sweep()).toEqual([]);
});

it('deletes shards without a row only when their epoch has ended', async () => {
  vi.spyOn(cluster.state, 'batch').mockImplementation(async () => undefined);
  await archive.history('new').put('b', bytes);
  vi.restoreAllMocks();
  await sweep('new');
  expect(shardCount(cluster)).toBe(8);
  await deleteRows('state', epochPrefix);
  await sweep('new');
  expect(await foundOn(cluster.nodes)).toEqual({ new: { a: 'x' } });
});

it('lets the current history delete its files while deletion is halted', async () => {
  await halt();
  await archive.history('new').delete('a');
  expect(shardCount(cluster)).toBe(4);
});

describe('the orphan audit', () => {
  it('leaves the archive alone, even with an approval', async () => {
    await deleteRows('objects', historyPrefix('old'));
    await deleteRows('state', epochPrefix);
    expect(await audit(true)).toMatchObject({ shards: 0, orphans: 0 });
    expect(shardCount(cluster)).toBe(8);
  });

  it("doesn't count the archive's shards in its 1%", async () => {
    const store = archive.history('new');
    for (let i = 0; i < 100; i++) await store.put(String(i), bytes);
    await put(cluster.store, bytes);
    await deleteRows('state', epochPrefix);
    await deleteRows('state', Buffer.from('audit-progress'));
    expect(await audit()).toMatchObject({ shards: 4, orphans: 4, deleted: 0 });
  });
});
