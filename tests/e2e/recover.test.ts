import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Health } from '../../admin/cluster/api.ts';
import { isShortRun } from '../../base/testing/short_run.ts';
import { Load } from '../campaign/losses/load.ts';
import { canMountDisks, Disk } from '../harness/disks.ts';
import { InitStore } from '../harness/init_store.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { Random } from '../sim/random.ts';

/** What was acknowledged this long before a loss must survive it. */
const promisedMs = 5000;
const stores = [{ count: 4, parity: 2 }, ...(isShortRun ? [] : [{ count: 12, parity: 4 }])];

describe.skipIf(!canMountDisks)('s3d recover on real disks, under load (needs root)', () => {
  test.each(stores)(
    '$count disks lose all replicas, and then $parity disks with the system disk',
    async ({ count, parity }) => {
      const directory = await mkdtemp(join(tmpdir(), 's3d-recover-'));
      const store = new InitStore({ directory, logDirectory: directory }, { hosts: 1, disks: count });
      const host = store.hosts[0]!;
      const disks = await Promise.all(host.disks.map((path) => Disk.mount(path)));
      const load = new Load(store, new Random(count));
      onTestFinished(async () => {
        await load.stop();
        await store.close();
        await Promise.all(disks.map((disk) => disk.close()));
        await rm(directory, { recursive: true });
      });
      const health = async () =>
        JSON.parse(
          (await store.caller(host, 'admin').call({ method: 'GET', path: '/health' })).body.toString(),
        ) as Health;
      const untilArchived = () =>
        expect
          .poll(async () => (await health()).archives, { interval: 300 })
          .toMatchObject([{ state: 'current' }]);
      const untilReplicas = (wanted: number) =>
        expect
          .poll(
            async () =>
              (await health()).replication?.filter(({ role }) => role === 'leader' || role === 'follower'),
            { interval: 300 },
          )
          .toHaveLength(wanted);

      async function survive(lose: () => Promise<unknown>): Promise<string> {
        await untilArchived();
        load.start();
        await expect.poll(() => load.counts.stored).toBeGreaterThan(load.counts.stored + 20);
        await expect.poll(() => performance.now()).toBeGreaterThan(performance.now() + promisedMs);
        const safeUntilMs = performance.now() - promisedMs;
        await Promise.all([load.stop(), store.killAll()]);
        await Promise.all(disks.map((disk) => disk.cutPower()));
        await lose();
        const { code, stdout: printed, stderr } = await store.recover(host, '-yes');
        expect(code, stderr).toBe(0);
        await store.start();
        expect(await load.verify({ safeUntilMs, printed }), printed + stderr).toEqual([]);
        return printed;
      }

      await store.init();
      await store.start();
      await load.setUp();
      const replicas = (await health()).replication!.length;
      const removeReplicas = () =>
        Promise.all(host.disks.map((path) => rm(join(path, 'db'), { recursive: true, force: true })));
      expect(await survive(removeReplicas)).toContain('from the archive on the disks');
      await untilReplicas(replicas);

      // The first disks have the replicas. One of them stays mounted and answers with errors.
      const lost = disks.slice(0, parity);
      const printed = await survive(() =>
        Promise.all([
          store.loseSystemDisk(host),
          ...lost.map((disk, at) => (at === 0 ? disk.fail() : disk.vanish())),
        ]),
      );
      expect(printed).toContain('the missing disks may hold a newer state');
      expect(await readdir(lost[1]!.path)).toEqual([]);
      await untilReplicas(Math.min(replicas, count - parity));

      for (const disk of lost) {
        await disk.replace();
        await s3dOutput(['disk', 'replace', disk.path], { cwd: host.folder });
      }
      await untilReplicas(replicas);
      await untilArchived();
      await load.storeEachKind();
      expect(await load.verify()).toEqual([]);
    },
  );
});
