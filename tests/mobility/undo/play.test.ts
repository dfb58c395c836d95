import { expect, it } from 'vitest';
import { owner } from '../../../backend/engine/testing/encrypted_objects.ts';
import { OtherStore } from '../other_store.ts';
import { twoSites } from '../pair/two_sites.ts';
import { Site } from '../site.ts';
import { bucket } from '../store.ts';
import { World } from '../world.ts';
import { CodedSite } from './coded_site.ts';
import { Play, type Stage } from './play.ts';

const first = (Number(process.env['S3D_TEST_SEED'] ?? 1) - 1) * 1000;
const count = Number(process.env['S3D_UNDO_SEEDS'] ?? 40);
const seeds = (length: number): number[] => Array.from({ length }, (_, at) => first + at + 1);
const setupOf = (seed: number) =>
  ({ seed, west: 's3d', cold: 'minio', versioning: 'Never', stepMs: 1 }) as const;

async function play(stage: Stage, seed: number): Promise<void> {
  const game = new Play(stage, seed);
  // The jobs' own timers don't keep a process alive.
  using _ = setInterval(() => undefined, 60_000);
  await game.run(70).catch((error: unknown) => {
    throw new Error(`${String(error)}\nafter these steps:\n${game.log.join('\n')}`, { cause: error });
  });
}

it.each(seeds(count))(
  'a store with tiers, keys, backups and crashes keeps its promises, seed %i',
  async (seed) => {
    const world = new World({ ...setupOf(seed), hasLock: seed % 5 === 0, keepForBackupBytes: Infinity });
    await using site = await Site.open(world);
    const cold = new OtherStore(world, 'minio');
    await site.point('cold', world.listen(cold));
    await site.engine.tiers.add({ name: 'COLD', remote: 'cold', bucket, prefix: 'tier' });
    let isRecalled = false;
    const chores = {
      'rotate keys': () => site.replaceKey().then(() => site.run('keys')),
      tiers: () => site.run('tiers'),
      recall: () =>
        site.engine.tiers.setRecalled('COLD', (isRecalled = !isRecalled)).then(() => site.run('tiers')),
    };
    const backUp = async () => {
      const backup = await site.backup();
      return () => site.restore(backup);
    };
    await play({ world, site, chores, backUp, hasTier: true }, seed);
    expect(await site.engine.tiers.list()).toMatchObject([{ versions: 0 }]);
  },
);

it.each(seeds(count / 2))('a store that changes its code keeps them too, seed %i', async (seed) => {
  const world = new World({ ...setupOf(seed), hasLock: false, keepForBackupBytes: 0 });
  await using site = await CodedSite.open(world);
  const recode = () => site.recode();
  // Recoding takes several steps, so it is drawn more often than a change of the code.
  const chores = {
    'change code': () => site.changeCode(),
    recode,
    'recode more': recode,
    'recode again': recode,
    'recode on': recode,
  };
  await play({ world, site, chores, contents: site.contents, check: () => site.check() }, seed);
});

it.each(seeds(count / 4))('a site of a pair keeps them too, seed %i', async (seed) => {
  const { world, east, west, sync } = await twoSites();
  await east.engine.createBucket({ bucket, owner, region: 'us-east-1' });
  const etags = async ({ engine }: typeof east) => {
    const request = { bucket, prefix: '', maxKeys: 100, authorize: () => undefined };
    const page = await engine.listObjects(request).catch(() => undefined);
    return (page?.objects ?? []).map(({ key, etag }) => `${key} ${etag}`);
  };
  const chores = {
    sync: async () => {
      for (let round = 0; round < 3; round++) {
        world.nowMs += 60_000;
        await sync();
      }
      if (!east.machine.hasCrashed) expect(await etags(west)).toEqual(await etags(east));
    },
  };
  await play({ world, site: east, chores }, seed);
});
