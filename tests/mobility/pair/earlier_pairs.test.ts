/** Tests that pairing gives nothing back that an earlier pair has revoked. */
import { expect, it } from 'vitest';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import { testActor } from '../../../iam/testing/memory_directory.ts';
import { changeIdentity } from './clients.ts';
import type { PairedSite } from './site.ts';
import { settle, signal, statusAt, twoStores } from './two_sites.ts';

const at = 'east';
const u1 = { kind: 'user', accountId: '1', name: 'u1' } as const;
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
  return { ...sites, pairOnly: sites.pair, keys, hold, pair, unpair };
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
    await expect(pair()).rejects.toThrow(/undo a revocation: user 'u1' of account 1 \(groups\//);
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

it('refuses a later backup of the earlier pair after it has taken an older one', async () => {
  const { east, hold, pair, unpair } = await withUser();
  await pair();
  const without = rowsOf(east);
  await hold(east, true);
  await pair();
  const withMembership = rowsOf(east);
  await hold(east, false);
  await pair();
  await unpair();
  await pair();
  await east.restart(without);
  await pair();
  await east.restart(withMembership);
  await expect(pair()).rejects.toThrow(/user 'u1'/);
});

it.each(['east', 'west'] as const)('passes on the deletion of a user at the restored %s', async (side) => {
  const sites = await withUser();
  const { east, west, keys, hold, pair, unpair, exchange } = sites;
  await hold(east, true);
  await pair();
  const rows = rowsOf(sites[side]);
  await hold(east, false);
  await pair();
  await unpair();
  await pair();
  await sites[side].restart(rows);
  await expect(pair()).rejects.toThrow(/user 'u1'.* replace the restored site/);
  await changeIdentity(sites[side], { at, do: 'remove', name: 'u1' }, keys);
  await exchange();
  await pair();
  for (const { sites } of [east, west]) expect(await sites.own.hasPrincipals()).toBe(false);
});

it('refuses a password that one site has replaced between two pairs', async () => {
  const { east, west, pair, unpair } = await withUser();
  const setPassword = (site: PairedSite, hash: string) =>
    site.iam.directory.change(testActor, (change) =>
      change.update(u1, () => ({ loginProfile: { hash, mustChange: false, createdMs: 1 } })),
    );
  await setPassword(east, 'leaked');
  await pair();
  await unpair();
  await setPassword(west, 'new');
  await expect(pair()).rejects.toThrow(/user 'u1' of account 1 \(loginProfile differs\)/);
});

it('repeats a new pairing before the first exchange', async () => {
  const { east, hold, pair, pairOnly, unpair } = await withUser();
  await pair();
  await unpair();
  await hold(east, true);
  await pairOnly();
  await pair();
  expect((await statusAt(east)).identities_equal).toBe(true);
});

it('refuses a site of release 0.22.0 that has taken what this one still has', async () => {
  const { east, west, pair } = await withUser();
  const [name] = (await east.sites.own.shared.identities.subject.read()).keys();
  const json = JSON.stringify({ hasEnded: false, revoked: [], forgotten: [[name, 'path']] });
  west.sites.answer = async () => ({ json });
  await expect(pair()).rejects.toThrow(/both need release 0.22.1/);
});

it('refuses a site of release 0.21, which has no record of what it has revoked in earlier pairs', async () => {
  const { west, pair } = await withUser();
  west.sites.answer = async () => ({ json: JSON.stringify({ hasEnded: false, revoked: [] }) });
  await expect(pair()).rejects.toThrow(/both need release 0.22.1/);
});
