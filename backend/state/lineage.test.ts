import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { beforeEach, describe, expect, it } from 'vitest';
import { reasonOfOutdated } from '../../s3db/backup/restore.ts';
import type { LineageMark, MarkChange } from '../../shards/shard_client.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { leftBehindRow, secondHistoryIn } from './left_behind.ts';
import { auditHaltedKey, Lineage, type MarkedStore } from './lineage.ts';

const quiet = { info: () => undefined, error: () => undefined };

/** Store that can answer slowly and apply changes late or never. */
class TestStore implements MarkedStore {
  readonly id: number;
  readonly name: string;
  readonly #disturb: () => Promise<void>;
  current: LineageMark | undefined;
  content = 0;

  constructor(id: number, disturb: () => Promise<void> = () => Promise.resolve()) {
    this.id = id;
    this.name = `store ${id}`;
    this.#disturb = disturb;
  }

  async mark(change?: MarkChange): Promise<LineageMark | undefined> {
    await this.#disturb();
    if (change !== undefined && isDeepStrictEqual(this.current, change.from)) this.current = change.to;
    const answer = this.current;
    await this.#disturb();
    return answer;
  }

  async isEmpty(): Promise<boolean> {
    return this.content === 0;
  }
}

let state: MemoryState;
let nowMs: number;

beforeEach(() => {
  state = new MemoryState();
  nowMs = 1_700_000_000_000;
});

function open(): Lineage {
  return new Lineage({ state, clock: { nowMs: () => nowMs }, randomBytes, logger: quiet });
}

function keepRows(): () => void {
  const rows = new Map(state.rows);
  return () => {
    state.rows.clear();
    for (const [key, value] of rows) state.rows.set(key, value);
  };
}

describe('Lineage', () => {
  it('raises marks only when told to, and notices each raise that the metadata lost', async () => {
    const store = new TestStore(1);
    const lineage = open();
    expect(await lineage.compare([store])).toEqual(new Map([[1, 'known']]));
    const first = store.current;
    await lineage.compare([store]);
    expect(store.current).toEqual(first);
    const putBack = keepRows();
    // Points never decrease, even if the clock is set back.
    nowMs -= 60_000;
    await lineage.compare([store], { raise: true });
    expect(store.current?.point).toBeGreaterThan(first?.point ?? 0n);
    expect(await lineage.confirms(store)).toBe(true);
    putBack();
    expect(await lineage.confirms(store)).toBe(false);
    expect(await open().compare([store], { raise: true })).toBeUndefined();
    expect(await state.exists('state', auditHaltedKey)).toBe(true);
  });

  it('takes an older copy of a store as one without a mark', async () => {
    const store = new TestStore(1);
    store.content = 1;
    const lineage = open();
    await lineage.compare([store], { admit: new Set([1]) });
    const older = store.current;
    for (let i = 0; i < 3; i += 1) await lineage.compare([store], { raise: true });
    store.current = older;
    expect(await lineage.compare([store], { raise: true })).toEqual(new Map([[1, 'unmarked']]));
    expect(await lineage.confirms(store)).toBe(false);
    expect(await lineage.compare([store], { admit: new Set([1]) })).toEqual(new Map([[1, 'known']]));
  });

  it('resumes only what was halted', async () => {
    const store = new TestStore(1);
    const lineage = open();
    await lineage.compare([store]);
    const before = new Map(state.rows);
    await lineage.resume([store]);
    expect(state.rows).toEqual(before);
  });

  it('never takes its own marks for those of others, whoever works at the same time', async () => {
    for (let round = 0; round < 60; round += 1) {
      state = new MemoryState();
      const disturb = async (): Promise<void> => {
        const [choice = 0] = randomBytes(1);
        for (let i = 0; i < choice % 7; i += 1) await new Promise(setImmediate);
        if (choice > 230) throw new Error('the answer is lost');
      };
      const stores = [1, 2].map((id) => new TestStore(id, disturb));
      const work = async (lineage: Lineage): Promise<void> => {
        for (let i = 0; i < 12; i += 1) {
          // Losing every race is not a failure of the test.
          await lineage.compare(stores, { raise: true }).catch((error: unknown) => {
            expect(String(error)).toContain('changed by others');
          });
        }
      };
      await Promise.all([work(open()), work(open()), work(open())]);
      const halted = await state.get('state', auditHaltedKey);
      expect(Buffer.from(halted ?? []).toString()).toBe('');
    }
  });
});

describe('a witness', () => {
  const isOutdated = async (): Promise<boolean> =>
    reasonOfOutdated((await state.get('state', auditHaltedKey)) ?? new Uint8Array()) !== undefined;

  /** Returns a store with a mark that the metadata has lost. */
  async function ahead(
    step: (store: TestStore) => Promise<unknown> = async () => undefined,
  ): Promise<TestStore> {
    const store = Object.assign(new TestStore(1), { isWitness: true });
    await open().compare([store]);
    const rollBack = keepRows();
    nowMs += 1000;
    await step(store);
    await open().compare([store], { raise: true });
    rollBack();
    return store;
  }

  it.each(['compare', 'examine'] as const)(
    'with a later mark makes the metadata outdated in %s',
    async (how) => {
      await open()[how]([await ahead()]);
      expect(await isOutdated()).toBe(true);
    },
  );

  it.each([
    ['before', 1000, false, undefined],
    ['after', -1, false, 'old'],
    ['after', -1, true, 'old'],
  ])(
    'with a mark from %s a recovery without it (%i ms, resumed: %s) names database %s',
    async (_, ms, isResumed, other) => {
      const store = await ahead();
      await state.set('state', auditHaltedKey, Buffer.from('restored'));
      await leftBehindRow.write(state, { nodes: [1], atMs: nowMs + ms, database: 'old' });
      if (isResumed) await open().resume([]);
      // The audit may come first, and must not replace the mark.
      await open().compare([store], { raise: true });
      await open().examine([store]);
      expect(secondHistoryIn(Buffer.from((await state.get('state', auditHaltedKey))!).toString())).toBe(
        other,
      );
    },
  );

  it('does so with a lineage that began later', async () => {
    const store = await ahead(async (one) => {
      await state.set('state', auditHaltedKey, Buffer.from('restored'));
      await open().resume([one]);
    });
    await open().examine([store]);
    expect(await isOutdated()).toBe(true);
  });

  it.each([
    ['restored 0123', false],
    ['node 1 served newer metadata than this, up to 2026', false],
    ['node 2 served other metadata than this', true],
  ])("does so under the halt '%s': %s", async (halt, expected) => {
    const store = await ahead();
    await state.set('state', auditHaltedKey, Buffer.from(halt));
    await open().examine([store]);
    expect(await isOutdated()).toBe(expected);
  });

  it("only halts deletion if its mark can't be read, or if the metadata is empty", async () => {
    const store = await ahead();
    for (const mark of [{ lineage: '0'.repeat(32), point: 0n }, store.current]) {
      store.current = mark;
      expect(await open().compare([store])).toBeUndefined();
      expect(await isOutdated()).toBe(false);
      state.rows.clear();
    }
  });
});
