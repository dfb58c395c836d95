import { randomBytes } from 'node:crypto';
import { encode } from 'cborg';
import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { Lease } from './lease.ts';

const key = Buffer.from('repair-lease');
const leaseMs = 900;

function setUp(): { readonly state: MemoryState; readonly clock: ManualClock; readonly make: MakeLease } {
  const state = new MemoryState();
  const clock = new ManualClock();
  const logger = { info: () => undefined };
  const make = (holder: string, isAlone = false): Lease =>
    new Lease({ state, clock, key, leaseMs, holder, isAlone, logger, randomBytes });
  return { state, clock, make };
}

type MakeLease = (holder: string, isAlone?: boolean) => Lease;

describe('Lease', () => {
  it('lets the work of one holder end before that of the next begins, also if it fails', async () => {
    const { make } = setUp();
    const { signal } = new AbortController();
    const [begun, ended] = [Promise.withResolvers<string>(), Promise.withResolvers<string>()];
    const first = make('a').during(() => {
      begun.resolve('a');
      return ended.promise;
    }, signal);
    await begun.promise;
    await expect(make('b').during(async () => 'b', AbortSignal.abort())).rejects.toThrow('aborted');
    ended.reject(new Error('failed'));
    await expect(first).rejects.toThrow('failed');
    expect(await make('b').during(async () => 'b', AbortSignal.abort())).toBe('b');
  });

  it('is kept without a write while the disks sleep, and renewed afterwards', async () => {
    const { state, clock, make } = setUp();
    const sleep = { isAsleep: true, wake: () => undefined };
    Object.assign(state, { sleep });
    const lease = make('a');
    await lease.keep();
    const row = await state.get('state', key);
    await clock.advance(100 * leaseMs);
    expect([await lease.keep(), await state.get('state', key)]).toEqual([true, row]);
    sleep.isAsleep = false;
    await clock.advance(leaseMs);
    expect(await lease.keep()).toBe(true);
    expect(await state.get('state', key)).not.toEqual(row);
  });

  it('has one holder, and passes on when that one renews it no more', async () => {
    const { clock, make } = setUp();
    const [a, b] = [make('a'), make('b')];
    expect([await a.keep(), await b.keep(), await a.keep()]).toEqual([true, false, true]);
    await clock.advance(600);
    expect([await a.keep(), await b.keep()]).toEqual([true, false]);
    await clock.advance(600);
    expect(await b.keep()).toBe(false);
    await clock.advance(400);
    expect(await b.keep()).toBe(true);
    expect(await a.keep()).toBe(false);
    await b.release();
    expect(await a.keep()).toBe(true);
  });

  it('writes no renewal while its holder is alone', async () => {
    const { state, clock, make } = setUp();
    const lease = make('a', true);
    await lease.keep();
    const row = await state.get('state', key);
    await clock.advance(10 * leaseMs);
    expect(await lease.keep()).toBe(true);
    expect(await state.get('state', key)).toEqual(row);
  });

  it('settles on one holder if two were thought to be alone', async () => {
    const { clock, make } = setUp();
    const [a, b] = [make('a', true), make('b', true)];
    const rounds = [];
    for (let round = 0; round < 20; round++) {
      rounds.push([await a.keep(), await b.keep()].join());
      await clock.advance(leaseMs / 2);
    }
    expect(new Set(rounds.slice(10))).toEqual(new Set(['true,false']));
  });

  it('stays with a holder whose loops renew it at the same time', async () => {
    const lease = setUp().make('a');
    expect(await Promise.all([lease.keep(), lease.keep()])).toEqual([true, true]);
  });

  it('waits out a row of a format that it does not know', async () => {
    const { state, clock, make } = setUp();
    const lease = make('a');
    // Old format of the object engine: a version, then a CBOR map.
    await state.set(
      'state',
      key,
      Buffer.concat([Buffer.of(1), encode({ holder: randomBytes(16), renewals: 7 })]),
    );
    expect(await lease.keep()).toBe(false);
    await clock.advance(leaseMs - 1);
    expect(await lease.keep()).toBe(false);
    await clock.advance(1);
    expect(await lease.keep()).toBe(true);
  });

  it('takes back its own row at once where it lost sight of it', async () => {
    const { state, clock, make } = setUp();
    const lease = make('a');
    await lease.keep();
    const batch = state.batch.bind(state);
    state.batch = async (changes) => {
      await batch(changes);
      throw new Error('the answer was lost');
    };
    await clock.advance(leaseMs / 2);
    await expect(lease.keep()).rejects.toThrow('the answer was lost');
    state.batch = batch;
    expect(await lease.keep()).toBe(true);
  });
});
