import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { alice, anyone, put, refusal, region } from '../../tests/contract/requests.ts';
import { LockClock } from './lock_clock.ts';
import { openFixture, type Fixture } from './testing/fixture.ts';

describe('LockClock', () => {
  it('goes with the wall clock, never backwards, and not further than time has really passed', () => {
    let wallMs = 1000;
    let monotonicMs = 0;
    const clock = new LockClock({
      wall: () => wallMs,
      monotonic: () => monotonicMs,
      store: () => undefined,
    });
    const at = (wall: number, monotonic: number): number => {
      wallMs = wall;
      monotonicMs = monotonic;
      return clock.nowMs();
    };
    expect(at(1500, 500)).toBe(1500);
    expect(at(900_000, 600)).toBe(1600);
    expect(at(1200, 700)).toBe(1600);
    expect(at(1800, 1000)).toBe(1800);
  });

  it("follows a wall clock that was corrected after the start, once the store's time agrees", () => {
    let [wallMs, storeMs] = [1000, 1000];
    const clock = new LockClock({ wall: () => wallMs, monotonic: () => 0, store: () => storeMs });
    wallMs = 864_000_000;
    expect(clock.nowMs()).toBe(1000);
    storeMs = wallMs - 5000;
    expect(clock.nowMs()).toBe(storeMs);
  });

  it('is never ahead of the time of the store', () => {
    const known = [undefined, 1000];
    const clock = new LockClock({ wall: () => 900_000, monotonic: () => 0, store: () => known.shift() });
    expect(clock.nowMs()).toBe(900_000);
    expect(clock.nowMs()).toBe(1000);
  });
});

describe('a retention', () => {
  const withLock = new Map([
    ['versioning', 'Enabled'],
    ['object-lock', '{}'],
  ] as const);
  let wallMs = Date.UTC(2026, 0, 1);
  let monotonicMs = 0;
  let storeMs = 0;
  let fixture: Fixture;
  beforeEach(async () => {
    fixture = await openFixture({ clock: () => wallMs, monotonicClock: () => monotonicMs });
    storeMs = wallMs;
    fixture.state.timeMs = () => storeMs;
  });
  afterEach(() => fixture.close());

  it('ends at its time, but not because a clock is set ahead', async () => {
    const { engine } = fixture;
    const where = { bucket: 'locked', key: 'k', authorize: anyone };
    await engine.createBucket({ bucket: 'locked', owner: alice, region, settings: withLock });
    const lock = { retention: { mode: 'COMPLIANCE', untilMs: wallMs + 60_000 } } as const;
    const { versionId = '' } = await put(engine, where, 'x', { lock });
    wallMs += 3_600_000;
    await refusal(engine.deleteObject({ ...where, versionId }), 'AccessDenied');
    monotonicMs += 59_999;
    await refusal(engine.deleteObject({ ...where, versionId }), 'AccessDenied');
    monotonicMs += 1;
    // The same holds if the clock was wrong when the gateway started.
    await refusal(engine.deleteObject({ ...where, versionId }), 'AccessDenied');
    storeMs += 60_000;
    await engine.deleteObject({ ...where, versionId });
  });

  it('is refused for a past date also while the time of the store is behind', async () => {
    const { engine } = fixture;
    const where = { bucket: 'locked', key: 'k', authorize: anyone };
    await engine.createBucket({ bucket: 'locked', owner: alice, region, settings: withLock });
    await put(engine, where, 'x');
    storeMs -= 86_400_000;
    const retention = { mode: 'COMPLIANCE', untilMs: wallMs - 1 } as const;
    await refusal(put(engine, where, 'x', { lock: { retention } }), 'InvalidArgument');
    await refusal(engine.updateObject({ ...where, retention }), 'InvalidArgument');
  });

  it('by default begins when the version is made, whatever the clock of the gateway shows', async () => {
    const settings = new Map([
      ['versioning', 'Enabled'],
      ['object-lock', '{"defaultRetention":{"mode":"GOVERNANCE","unit":"Days","count":1}}'],
    ] as const);
    wallMs = 0;
    const { engine } = fixture;
    await engine.createBucket({ bucket: 'locked', owner: alice, region, settings });
    const where = { bucket: 'locked', key: 'k', authorize: anyone };
    const { versionId = '' } = await put(engine, where, 'x');
    wallMs = storeMs + 1000;
    storeMs += 1000;
    const other = await fixture.another();
    await refusal(other.deleteObject({ ...where, versionId }), 'AccessDenied');
  });
});
