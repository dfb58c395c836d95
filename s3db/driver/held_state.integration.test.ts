import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { LevelStore } from '../../base/level/level_store.ts';
import { copyAtOneMoment } from '../../tests/sim/stored/directory_copy.ts';
import { Log } from '../../wal/log.ts';
import type { Batch, Condition } from '../database.ts';
import { DriverCluster } from '../testing/driver_cluster.ts';
import type { Retention } from './log_retention.ts';
import { WalRaftStorage } from './raft_storage.ts';

const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));
const put = (key: string, value = key, conditions: Condition[] = []): Batch => ({
  conditions,
  operations: [{ type: 'put', table: 't', key: bytes(key), value: bytes(value) }],
});
const remove = (key: string): Batch => ({
  conditions: [],
  operations: [{ type: 'delete', table: 't', key: bytes(key) }],
});

/** A single replica whose time stands still, so that no timer writes its state. */
async function start(retention?: Retention) {
  const cluster = await DriverCluster.start(1, { seeks: true, ...(retention && { retention }) });
  onTestFinished(() => cluster.close());
  await cluster.read(1n, 'none');
  const resume = cluster.stopTime(1n);
  const batches = vi.spyOn(LevelStore.prototype, 'batch');
  onTestFinished(() => batches.mockRestore());
  /** Starts the replica again from what its files are now. */
  const kill = async () => {
    const [path, copy] = [join(cluster.directory, '1'), join(cluster.directory, 'copy')];
    copyAtOneMoment(path, copy);
    await cluster.stopReplica(1n);
    await rm(path, { recursive: true });
    await rename(copy, path);
    resume();
    await cluster.startReplica(1n);
    await cluster.leader();
  };
  return { cluster, batches, resume, kill };
}

describe('a replica on a hard disk', () => {
  it('writes its state once for many entries, which reads and conditions see at once', async () => {
    const { cluster, batches, resume } = await start();
    for (const key of ['a', 'b', 'c']) await cluster.write(1n, put(key));
    await cluster.write(1n, remove('b'));
    const absent = (key: string): Condition[] => [{ table: 't', key: bytes(key), exists: false }];
    expect(await cluster.write(1n, put('a', 'again', absent('a')))).toMatchObject({
      kind: 'conditionFailed',
    });
    expect(await cluster.write(1n, put('d', 'd', absent('b')))).toMatchObject({ kind: 'applied' });
    expect([await cluster.read(1n, 'a'), await cluster.read(1n, 'b')]).toEqual(['a', undefined]);
    expect(batches).not.toHaveBeenCalled();
    resume();
    await expect.poll(() => batches.mock.calls.length, { timeout: 20_000 }).toBe(1);
  });

  it('writes its state soon after the last entry, and rarely while entries keep coming', async () => {
    const { cluster } = await start();
    const flushes = vi.spyOn(cluster.get(1n).state, 'flush');
    const tick = cluster.ticks.get(1n)!;
    for (let at = 0; at < 50; at++) {
      await cluster.write(1n, put('a'));
      await cluster.read(1n, 'a');
      tick();
    }
    expect(flushes).toHaveBeenCalledTimes(1);
    for (let at = 0; at < 9; at++) tick();
    expect(flushes).toHaveBeenCalledTimes(2);
  });

  it('writes what it holds before a scan or a condition on those rows, and before a backup', async () => {
    const { cluster, batches } = await start();
    const { state } = cluster.get(1n);
    const scan = async (prefix: string) => {
      await cluster.read(1n, 'none');
      return (await state.scan({ table: 't', prefix: bytes(prefix), limit: 9 })).items.length;
    };
    await cluster.write(1n, put('a/1'));
    expect([await scan('b/'), batches.mock.calls.length, await scan('a/')]).toEqual([0, 0, 1]);
    const empty: Condition[] = [{ table: 't', prefix: bytes('a/'), empty: true }];
    await cluster.write(1n, remove('a/1'));
    expect(await cluster.write(1n, put('a/2', '', empty))).toMatchObject({ kind: 'applied' });
    expect(await cluster.write(1n, put('a/3', '', empty))).toMatchObject({ kind: 'conditionFailed' });
    await cluster.write(1n, put('z'));
    await cluster.read(1n, 'z');
    const backup = await state.openBackup();
    expect(await Array.fromAsync(backup.rows()).finally(() => backup.close())).toHaveLength(2);
  });

  it('knows after a kill that its last entry was committed, without another sync', async () => {
    const { cluster, batches } = await start();
    await cluster.write(1n, put('a'));
    const { driver, storage } = cluster.get(1n);
    const { syncs } = storage.size();
    await cluster.write(1n, put('b'));
    const storedCommit = async () => {
      const copy = join(cluster.directory, 'copy');
      await rm(copy, { recursive: true, force: true });
      copyAtOneMoment(join(cluster.directory, '1', 'log'), copy);
      const opened = await WalRaftStorage.open(await Log.open({ directory: copy }));
      await opened.storage.close();
      return opened.recovered.hardState.commit;
    };
    await expect.poll(storedCommit).toBe(driver.status().lastIndex);
    expect([storage.size().syncs - syncs, batches.mock.calls.length]).toEqual([1, 0]);
  });

  it.each([
    ['with its whole log', undefined],
    ['after its log was compacted', { entries: 4, bytes: 2 ** 20 }],
  ])('has every acknowledged write when it is killed %s', async (_, retention) => {
    const { cluster, kill } = await start(retention);
    const keys = Array.from({ length: 40 }, (__, at) => `k${at}`);
    for (const key of keys) await cluster.write(1n, put(key, key.padEnd(10_000)));
    await kill();
    for (const key of keys) expect((await cluster.read(1n, key))?.trim()).toBe(key);
  });
});
