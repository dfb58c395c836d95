import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { PowerLoss } from '../../base/files/testing/power_loss.ts';
import { loadIdentity, saveIdentity } from './replica_identity.ts';
import { notedDamage, noteDamage, removeOutlived, setAside, setStateAside } from './set_aside.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3db-aside-'));
});
afterEach(() => rm(directory, { recursive: true }));

const asides = async (): Promise<string[]> =>
  (await readdir(directory)).filter((name) => name.startsWith('damaged')).toSorted();

async function setAsideWith(content: string): Promise<void> {
  await mkdir(join(directory, 'log'), { recursive: true });
  await writeFile(join(directory, 'log', 'entries'), content);
  await setAside(directory, 1, await noteDamage(directory, 'a test', 0));
}

test('what a voter had stays until a replica in its place is a voter', async () => {
  await loadIdentity(directory, 1);
  for (const content of ['first', 'second', 'third']) {
    await setAsideWith(content);
    await removeOutlived(directory);
  }
  expect(await asides()).toEqual(['damaged-000002', 'damaged-000003']);
  // Each new replica is damaged again before the others have filled it.
  await setAsideWith('of a voter');
  for (let i = 0; i < 5; i++) await setAsideWith('not filled yet');
  expect((await asides()).length).toBeLessThanOrEqual(4);
  expect(await readFile(join(directory, 'damaged-000004', 'log', 'entries'), 'utf8')).toBe('of a voter');
  await removeOutlived(directory);
  expect(await asides()).toHaveLength(2);
});

describe('a crash', () => {
  const cluster = { id: 'c'.repeat(32), founders: [{ slot: 1, replicaId: 5n }], former: [] };
  let replica: string;
  let loss: PowerLoss;
  let left: string[];
  /** Copies the replica as a power loss and as the end of the process would leave it now. */
  const copy = async (): Promise<void> => {
    const to = [`unpowered-${left.length}`, `killed-${left.length}`].map((name) => join(directory, name));
    const [unpowered = '', killed = ''] = to;
    await loss.copy(unpowered);
    await cp(replica, killed, { recursive: true });
    left.push(unpowered, killed);
  };

  beforeEach(async () => {
    left = [];
    replica = join(directory, 'replica');
    await saveIdentity(replica, { ...(await loadIdentity(replica, 1)), cluster });
    for (const part of ['log', 'state-000001']) {
      await mkdir(join(replica, part));
      await writeFile(join(replica, part, 'rows'), part);
    }
  });
  afterEach(() => loss.stop());

  test('at any moment of a quarantine takes nothing of the old replica', async () => {
    const old = await readFile(join(replica, 'identity.json'), 'utf8');
    const damage = await noteDamage(replica, 'a test', 0);
    loss = await PowerLoss.watch(replica);
    loss.afterSync = copy;
    await setAside(replica, 1, damage);
    await copy();
    loss.stop();
    // Once the quarantine has ended, the next start has nothing left to do.
    for (const found of left.slice(-2)) expect(await notedDamage(found)).toBeUndefined();
    for (const found of left) {
      const noted = await notedDamage(found);
      if (noted !== undefined) await setAside(found, 1, noted);
      const aside = join(found, 'damaged-000001');
      expect(await readFile(join(aside, 'log', 'rows'), 'utf8')).toBe('log');
      expect(await readFile(join(aside, 'identity.json'), 'utf8')).toBe(old);
      expect(await readdir(aside)).toContain('damaged.json');
      expect(await loadIdentity(found, 1)).toMatchObject({
        setAside: 1,
        joinsOnly: { clusterId: cluster.id },
      });
    }
  });

  test('does not bring back a damaged state, and leaves it in quarantine', async () => {
    loss = await PowerLoss.watch(replica);
    await setStateAside(replica);
    await copy();
    const [found = ''] = left;
    expect((await readdir(found)).toSorted()).toEqual(['damaged-000001', 'identity.json', 'log']);
    expect(await readFile(join(found, 'damaged-000001', 'state-000001', 'rows'), 'utf8')).toBe(
      'state-000001',
    );
  });
});
