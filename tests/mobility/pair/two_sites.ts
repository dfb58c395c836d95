/** A pair for tests that run its jobs themselves. */
import { onTestFinished } from 'vitest';
import type { SitePair } from '../../../admin/sites/api.ts';
import { Lineage } from '../../../backend/state/lineage.ts';
import { quietLogger as logger } from '../../../base/testing/quiet_logger.ts';
import { readPairStatus } from '../../../control/sites/status.ts';
import { World } from '../world.ts';
import { adminOf, PairedSite } from './site.ts';

export const { signal } = new AbortController();
export const key = adminOf('1');

/** Returns two stores that aren't paired yet. */
export async function twoStores() {
  const world = new World({ seed: 1 });
  const [east, west] = [await PairedSite.open(world), await PairedSite.open(world)];
  for (const site of [east, west]) onTestFinished(() => site[Symbol.asyncDispose]());
  const places = { name: 'west', endpoint: west.endpoint, own_name: 'east', own_endpoint: east.endpoint };
  const pair = (terms: { delete_versions?: boolean } = {}) =>
    east.sites.pair(
      { ...places, ...terms, access_key_id: key.accessKeyId, secret_access_key: key.secretAccessKey },
      signal,
    );
  /** It takes less than the 10 seconds after which a site stores its life again. */
  const exchange = async (): Promise<void> => {
    for (const site of [east, west, east, west]) {
      world.nowMs += 300;
      await site.sites.exchange.round(signal);
    }
  };
  const sync = async (): Promise<void> => {
    for (let round = 0; round < 2; round++) {
      await exchange();
      for (const site of [east, west]) await site.replicator.runNow();
    }
    await exchange();
  };
  const resume = ({ machine: { state } }: PairedSite) =>
    new Lineage({ state, clock: { nowMs: world.clock }, randomBytes: world.randomBytes, logger }).resume([]);
  return { world, east, west, pair, exchange, sync, resume };
}

export async function twoSites() {
  const stores = await twoStores();
  await stores.pair();
  await stores.sync();
  return stores;
}

export async function statusAt({ sites }: PairedSite): Promise<SitePair> {
  return (await readPairStatus(sites.own, signal))!;
}

export const has = async (site: PairedSite, path: string) =>
  (await site.send(`GET ${path}`, { key })).status === 200;

export async function settle({ world, sync }: TwoSites): Promise<void> {
  for (let round = 0; round < 5; round++) {
    world.nowMs += 1_000_000;
    await sync();
  }
}

export type TwoSites = Awaited<ReturnType<typeof twoSites>>;
