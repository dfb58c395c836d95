/** Tests that pairing gives nothing back that an earlier pair has revoked. */
import { expect, it } from 'vitest';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import { changeIdentity } from './clients.ts';
import type { PairedSite } from './site.ts';
import { settle, signal, statusAt, twoStores } from './two_sites.ts';

const at = 'east';
const rowsOf = (site: PairedSite) => new Map(site.machine.state.rows);

/** Returns two stores that aren't paired yet. East has the user `u1` and the group `g1`. */
async function withUser() {
  const sites = await twoStores();
  const keys: NewKey[] = [];
  for (const name of ['u1', 'g1'])
    await changeIdentity(sites.east, { at, do: 'create', name, says: {} }, keys);
  const hold = (site: PairedSite, holds: boolean) =>
    changeIdentity(site, { at, do: 'hold', name: 'u1', of: 'g1', holds }, keys);
  const pair = async () => {
    await sites.pair();
    await settle(sites);
  };
  const unpair = async () => {
    await sites.east.sites.unpair({ force: true, signal });
    await sites.exchange();
  };
  return { ...sites, hold, pair, unpair };
}

it.each(['before the first pair', 'in the first pair', 'between two pairs'])(
  'refuses a site that is restored to a time %s, with a membership that has ended since',
  async (when) => {
    const { east, hold, pair, unpair } = await withUser();
    if (when !== 'before the first pair') await pair();
    if (when === 'between two pairs') await unpair();
    await hold(east, true);
    const rows = rowsOf(east);
    if (when !== 'in the first pair') await pair();
    await hold(east, false);
    await pair();
    await unpair();
    await pair();
    await east.restart(rows);
    await expect(pair()).rejects.toThrow(/undo its revocation: user 'u1' of account 1 \(groups\//);
  },
);

it('takes a site that is restored to a time before new keys for the same pair', async () => {
  const { east, hold, pair, unpair } = await withUser();
  await pair();
  await unpair();
  await pair();
  const rows = rowsOf(east);
  await hold(east, true);
  await pair();
  await east.restart(rows);
  await pair();
  expect((await statusAt(east)).identities_equal).toBe(true);
});

it('passes on a membership that one site has given between two pairs', async () => {
  const { east, hold, pair, unpair } = await withUser();
  await pair();
  await unpair();
  await hold(east, true);
  await pair();
  expect((await statusAt(east)).identities_equal).toBe(true);
});

it('finds a revocation after 20,000 that both sites have', async () => {
  const { east, west, hold, pair, unpair } = await withUser();
  await hold(east, true);
  await pair();
  await unpair();
  const gone = Array.from(
    { length: 20_000 },
    (_, n) => [`tags/${n}`, { atMs: 1, stamp: 's', past: [] }] as const,
  );
  for (const { sites } of [east, west]) {
    const { ledger } = sites.own.shared.identities;
    const view = await ledger.read();
    const [name, { entry }] = [...view.entries].find(([name]) => name.startsWith('group/'))!;
    await ledger.write(view, new Map([[name, { entry: { ...entry, ...Object.fromEntries(gone) } }]]));
  }
  await hold(west, false);
  await expect(pair()).rejects.toThrow(/user 'u1'/);
});
