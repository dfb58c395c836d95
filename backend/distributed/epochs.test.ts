import { randomBytes } from 'node:crypto';

import { encode } from 'cborg';
import { describe, expect, it } from 'vitest';

import { UnavailableError } from '../../s3db/errors.ts';
import { EpochWatch } from './audit/epoch_watch.ts';
import { decodeEpochRow, epochKey, epochPrefix, Epochs } from './epochs.ts';
import type { EpochsOptions } from './epochs.ts';
import { encodeMembers, membersKey } from './members/members.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { MemoryState } from '../testing/memory_state.ts';

const minute = 60_000;

function open(options: Partial<EpochsOptions> = {}): {
  readonly epochs: Epochs;
  readonly state: MemoryState;
  readonly clock: ManualClock;
  readonly warnings: string[];
} {
  const state = new MemoryState();
  const clock = new ManualClock();
  const warnings: string[] = [];
  const log = (_: unknown, message: string): void => {
    warnings.push(message);
  };
  const epochs = Epochs.open({
    state,
    clock,
    randomBytes,
    holder: 'gateway-1',
    logger: { debug: log, info: log, warn: log, error: log },
    ...options,
  });
  return { epochs, state, clock, warnings };
}

async function rows(state: MemoryState): Promise<bigint[]> {
  const page = await state.scan({ table: 'state', prefix: epochPrefix, limit: 100 });
  return page.items.map((item) => Buffer.from(item.key).readBigUInt64BE(epochPrefix.length));
}

async function setMembers(state: MemoryState, version: number): Promise<void> {
  await state.set('state', membersKey, encodeMembers({ version, members: [] }));
}

/** Lets another process change the members just after this one has read them. */
function changeAfterNextRead(state: MemoryState, version: number): void {
  const get = state.get.bind(state);
  state.get = async (...args) => {
    const row = await get(...args);
    state.get = get;
    await setMembers(state, version);
    return row;
  };
}

describe('while the disks sleep', () => {
  function openAsleep(options: Partial<EpochsOptions> = {}) {
    const parts = open(options);
    const sleep = { isAsleep: true, wake: () => undefined };
    Object.assign(parts.state, { sleep });
    const watch = new EpochWatch({ ...parts, logger: quietLogger }, () => undefined);
    const pass = async (minutes: number): Promise<void> => {
      for (let left = minutes; left > 0; left--) {
        await parts.clock.advance(minute);
        await watch.expire();
      }
    };
    return { ...parts, sleep, pass };
  }

  it('an unused epoch stays as it is, and the first write after hours gets a new one', async () => {
    const { epochs, state, sleep, pass, warnings } = openAsleep();
    const first = await epochs.acquire();
    first.release();
    const row = await state.get('state', epochKey(first.epoch));
    await pass(300);
    expect(await state.get('state', epochKey(first.epoch))).toEqual(row);
    sleep.isAsleep = false;
    const next = await epochs.acquire();
    await pass(2);
    expect(next.epoch).not.toBe(first.epoch);
    expect([await rows(state), warnings]).toEqual([[next.epoch], []]);
  });

  it('the epoch of a running write is renewed', async () => {
    const { epochs, state, pass } = openAsleep();
    const { epoch } = await epochs.acquire();
    const row = await state.get('state', epochKey(epoch));
    await pass(11);
    expect(await state.get('state', epochKey(epoch))).not.toEqual(row);
  });

  it('the epochs of older members and of a dead process still end', async () => {
    let version = 1;
    const { epochs, state, clock, pass } = openAsleep({ membersVersion: () => version });
    await setMembers(state, version);
    (await epochs.acquire()).release();
    await state.set('state', epochKey(7n), encode([2, 'dead', clock.nowMs() - 1, 30 * minute, 1, 0]));
    version = 2;
    await pass(50);
    expect(await rows(state)).toEqual([]);
  });
});

describe('Epochs', () => {
  it('begins one with the first write, and all writes of the hour share it', async () => {
    const { epochs, state, clock } = open();
    expect(await rows(state)).toEqual([]);
    const uses = await Promise.all([epochs.acquire(), epochs.acquire(), epochs.acquire()]);
    await clock.advance(50 * minute);
    const [first] = uses;
    expect((await epochs.acquire()).epoch).toBe(first.epoch);
    expect(new Set(uses.map((use) => use.epoch)).size).toBe(1);
    expect(await rows(state)).toEqual([first.epoch]);
    expect(first.condition).toEqual({ table: 'state', key: epochKey(first.epoch), exists: true });
    expect(first.epoch).toBeLessThan(1n << 63n);
    const row = decodeEpochRow((await state.get('state', epochKey(first.epoch)))!);
    expect(row).toMatchObject({ holder: 'gateway-1', startedMs: clock.startMs });
    await epochs.close();
  });

  it('rolls hourly, and removes the old one only some time after its last upload', async () => {
    const { epochs, state, clock } = open();
    const slow = await epochs.acquire();
    const quick = await epochs.acquire();
    quick.release();
    quick.release();
    await clock.advance(61 * minute);
    const next = await epochs.acquire();
    expect(next.epoch).toBeGreaterThan(slow.epoch);
    next.release();
    await clock.advance(5 * 60 * minute);
    expect(await rows(state)).toContain(slow.epoch);
    slow.release();
    await clock.advance(minute / 2);
    expect(await rows(state)).toContain(slow.epoch);
    await clock.advance(2 * minute);
    expect(await rows(state)).not.toContain(slow.epoch);
    await epochs.close();
    expect(await rows(state)).toEqual([]);
  });

  it('changes its row more often than its lease is long, as long as it is held', async () => {
    const { epochs, state, clock } = open();
    const use = await epochs.acquire();
    let last = Buffer.alloc(0);
    for (let i = 0; i < 30; i += 1) {
      await clock.advance(15 * minute);
      const value = Buffer.from((await state.get('state', epochKey(use.epoch)))!);
      expect(decodeEpochRow(value).leaseMs).toBe(30 * minute);
      expect(value.equals(last)).toBe(false);
      last = value;
    }
    await epochs.close();
    expect(await rows(state)).toEqual([use.epoch]);
  });

  it('begins another when an audit took it away, or when its lease could not be renewed', async () => {
    const { epochs, state, clock, warnings } = open();
    const first = await epochs.acquire();
    await state.delete('state', epochKey(first.epoch));
    await clock.advance(11 * minute);
    expect(warnings).toContain('an epoch was taken away');
    const second = await epochs.acquire();
    expect(second.epoch).not.toBe(first.epoch);
    expect(await rows(state)).toEqual([second.epoch]);
    state.failure = new UnavailableError('no leader');
    await clock.advance(40 * minute);
    await expect(epochs.acquire()).rejects.toThrow('no leader');
    state.failure = undefined;
    expect((await epochs.acquire()).epoch).not.toBe(second.epoch);
    await epochs.close();
  });

  it('never takes a number that another process has', async () => {
    const state = new MemoryState();
    const clock = new ManualClock();
    let n = 0;
    const one = open({ state, clock, randomBytes: () => Buffer.of(0, 0, 1) });
    const two = open({ state, clock, randomBytes: () => Buffer.of(0, 0, (n += 1)) });
    const first = await one.epochs.acquire();
    const second = await two.epochs.acquire();
    expect(second.epoch).toBe(first.epoch + 1n);
    const three = open({ state, clock, randomBytes: () => Buffer.of(0, 0, 1) });
    await expect(three.epochs.acquire()).rejects.toThrow(UnavailableError);
  });

  it('begins another with a newer set of members, and keeps the old one for uploads under way', async () => {
    let membersVersion = 1;
    const { epochs, state, clock } = open({ membersVersion: () => membersVersion });
    await setMembers(state, 1);
    const versions = async (): Promise<number[]> => {
      const page = await state.scan({ table: 'state', prefix: epochPrefix, limit: 100 });
      return page.items.map((item) => decodeEpochRow(item.value).membersVersion).sort();
    };
    const slow = await epochs.acquire();
    membersVersion = 2;
    await setMembers(state, 2);
    const next = await epochs.acquire();
    expect(next.epoch).not.toBe(slow.epoch);
    expect(await versions()).toEqual([1, 2]);
    await clock.advance(90 * minute);
    expect(await versions()).toContain(1);
    slow.release();
    await clock.advance(3 * minute);
    expect(await versions()).not.toContain(1);
    await epochs.close();
  });

  it('begins one only for the members as they are in the metadata', async () => {
    const state = new MemoryState();
    await setMembers(state, 2);
    let membersVersion = 1;
    let refreshes = 0;
    const { epochs } = open({
      state,
      membersVersion: () => membersVersion,
      refreshMembers: async () => {
        refreshes += 1;
        membersVersion = refreshes + 1;
        // Another change that this process doesn't know yet when it writes the epoch's row.
        if (refreshes === 1) changeAfterNextRead(state, 3);
      },
    });
    const use = await epochs.acquire();
    expect(refreshes).toBe(2);
    const row = decodeEpochRow((await state.get('state', epochKey(use.epoch)))!);
    expect(row.membersVersion).toBe(3);
    await epochs.close();
  });

  it('begins one although many disks join one after the other', async () => {
    const state = new MemoryState();
    await setMembers(state, 2);
    let membersVersion = 1;
    const { epochs } = open({
      state,
      membersVersion: () => membersVersion,
      refreshMembers: async () => {
        membersVersion += 1;
        if (membersVersion < 50) changeAfterNextRead(state, membersVersion + 1);
      },
    });
    const use = await epochs.acquire();
    expect(decodeEpochRow((await state.get('state', epochKey(use.epoch)))!).membersVersion).toBe(50);
    await epochs.close();
  });

  it('begins none while the members can not be read', async () => {
    const state = new MemoryState();
    const { epochs } = open({ state, membersVersion: () => 1, refreshMembers: async () => undefined });
    await expect(epochs.acquire()).rejects.toThrow(UnavailableError);
    await setMembers(state, 2);
    await expect(epochs.acquire()).rejects.toThrow(UnavailableError);
    expect(await rows(state)).toEqual([]);
    await epochs.close();
  });

  it('begins another when its row is gone, once a write was refused', async () => {
    const { epochs, state, clock } = open();
    const first = await epochs.acquire();
    first.release();
    // A restore of the database replaces all rows.
    await state.delete('state', epochKey(first.epoch));
    expect((await epochs.acquire()).epoch).toBe(first.epoch);
    epochs.doubt();
    const second = await epochs.acquire();
    expect(second.epoch).not.toBe(first.epoch);
    expect(await rows(state)).toEqual([second.epoch]);
    epochs.doubt();
    await clock.advance(1000);
    expect((await epochs.acquire()).epoch).toBe(second.epoch);
    await epochs.close();
  });

  it('reads rows of the first version', () => {
    const row = decodeEpochRow(encode([1, 'gateway-1', 5, 6]));
    expect(row).toEqual({ holder: 'gateway-1', startedMs: 5, leaseMs: 30 * minute, membersVersion: 0 });
  });

  it('refuses writes once it is closed', async () => {
    const { epochs } = open();
    await epochs.close();
    await epochs.close();
    await expect(epochs.acquire()).rejects.toThrow(UnavailableError);
  });
});
